// How a world differs from what its seed draws, as plain data. A seed and its plan give the same run on a command line
// and in a test.
import type { Events } from './events.ts'
import type { Only, Scenario } from './scenario.ts'

export interface Plan {
  readonly only?: Only | null
  readonly change?: Partial<Scenario>
  /** All faults, and all jobs of clients. */
  readonly events?: Events
  /** Every number draws other delays for frames, writes and turns; 0 gives those of the seed. */
  readonly noise?: number
}

/** The command that plays it and prints everything that happens. */
export function commandOf(seed: number | string, { only, ...plan }: Plan): string {
  const worlds = { disk: '--faults disk ', members: '--faults members ', calm: '--calm ', any: '' }[only ?? 'any']
  const text = JSON.stringify(plan)
  const name = /\s/.test(String(seed)) ? `'${seed}'` : seed
  return `npm run sim -- ${worlds}--seed ${name}${text === '{}' ? '' : ` --plan '${text}'`}`
}
