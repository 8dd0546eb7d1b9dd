// A plan overrides parts of what a seed draws. It is plain data, so a seed and its plan give the same run on the
// command line and in a test.
import type { Events } from './events.ts'
import type { Profile } from './scenario.ts'
import type { Scenario } from './parameters.ts'

export interface Plan {
  readonly only?: Profile | null
  readonly change?: Partial<Scenario>
  /** The only faults and client jobs that happen. */
  readonly events?: Events
  /** Selects different random delays for frames, writes and turns. 0 gives the seed's own delays. */
  readonly noise?: number
}

/** The command that replays the seed and plan with a full log. */
export function commandOf(seed: number | string, { only, ...plan }: Plan): string {
  const worlds = { disk: '--faults disk ', members: '--faults members ', calm: '--calm ', dense: '--dense ', any: '' }[
    only ?? 'any'
  ]
  const text = JSON.stringify(plan)
  const name = /\s/.test(String(seed)) ? `'${seed}'` : seed
  return `npm run sim -- ${worlds}--seed ${name}${text === '{}' ? '' : ` --plan '${text}'`}`
}
