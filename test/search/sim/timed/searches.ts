// The searches for safety bugs behind one interface, for the timed search and for the measurement with mutants. Each search loads
// only its own code.
import { asError } from '../../../../src/base/assert.ts'
import { rethrowHarnessError } from '../../../support/harness-error.ts'

/** Returns the violation of a seed, or null if there is none. Throws if the search itself fails. */
export type SeedRunner = (seed: number) => Promise<string | null>

interface SearchOptions {
  readonly shrinks: boolean
  readonly log?: (line: string) => void
}

/** The name of a search is also its flag. */
export type SearchName = keyof typeof searches

export const searches = {
  async core() {
    const { runCoreSeed } = await import('../core/run.ts')
    return async (seed) => runCoreSeed(seed).violation
  },
  async table({ shrinks }) {
    const { runTableSeed } = await import('../../../modules/lockfsm/search.ts')
    return (seed) => runTableSeed(seed, { shrinks })
  },
  async dense() {
    const { runToFailure } = await import('../runner/run.ts')
    return async (seed) => runToFailure(seed, { only: 'dense' })?.reason ?? null
  },
  async calls() {
    const { runCallsSeed } = await import('../calls/run.ts')
    const { SharedServers } = await import('../calls/servers.ts')
    const servers = new SharedServers()
    return (seed) => violationOf(seed, runCallsSeed(seed, servers))
  },
  async redis() {
    const { runRedisSeed } = await import('../redis/run.ts')
    return (seed) => violationOf(seed, runRedisSeed(seed))
  },
  async access({ log }) {
    const { runAccessSeed } = await import('../access/run.ts')
    return (seed) => violationOf(seed, runAccessSeed(seed, log))
  },
  async limits({ log }) {
    const { runLimitsSeed } = await import('../limits/run.ts')
    return (seed) => violationOf(seed, runLimitsSeed(seed, log))
  },
} satisfies Record<string, (options: SearchOptions) => Promise<SeedRunner>>

/** Describes a violation, with the command that repeats it. */
export function describeViolation(search: SearchName, seed: number, violation: string): string {
  return `seed ${seed} of --${search}: ${violation}\n  npm run sim -- --${search} --seed ${seed}`
}

async function violationOf(seed: number, run: Promise<unknown>): Promise<string | null> {
  try {
    await run
    return null
  } catch (error) {
    rethrowHarnessError(error, `seed ${seed}`)
    const { name, message, stack = message } = asError(asError(error).cause ?? error)
    // A check explains itself, but the message of a crash says little without its origin.
    return name === 'AssertionFailure' ? message : stack
  }
}
