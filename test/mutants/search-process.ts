// The process in which a search runs against a mutant. Its arguments are the search, the first seed and the limit of CPU seconds.
// It ends at the first violation or at that limit, and prints its last seed as JSON.
import { asError } from '../../src/base/assert.ts'
import { shortenWarmUp } from '../sim/engine/compiler.ts'
import { rethrowHarnessError } from '../support/harness-error.ts'

export type SearchName = keyof typeof searches

export interface SearchResult {
  readonly seed: number
  /** The CPU time of this process, including its start. */
  readonly cpuSeconds: number
  readonly violation: string | null
}

/** Each search loads only its own code, and returns a function that gives the violation of a seed. */
const searches = {
  async core() {
    const { runCoreSeed } = await import('../sim/core/run.ts')
    return (seed: number): string | null => runCoreSeed(seed).violation
  },
  async table() {
    const { runTableSeed } = await import('../lockfsm/search.ts')
    return runTableSeed
  },
  async redis() {
    const { runRedisSeed } = await import('../sim/redis/run.ts')
    return async (seed: number): Promise<string | null> => {
      try {
        await runRedisSeed(seed)
        return null
      } catch (error) {
        rethrowHarnessError(error, `seed ${seed}`)
        return asError(asError(error).cause).message
      }
    }
  },
  async nodes() {
    const { runToFailure } = await import('../sim/runner/run.ts')
    return (seed: number): string | null => runToFailure(seed, { only: 'dense' })?.reason ?? null
  },
}

shortenWarmUp()
const [name, from, limit] = process.argv.slice(2)
const runSeed = await searches[name as SearchName]()
for (let seed = Number(from); ; seed++) {
  const violation = await runSeed(seed)
  const { user, system } = process.cpuUsage()
  const result: SearchResult = { seed, cpuSeconds: (user + system) / 1e6, violation }
  if (violation === null && result.cpuSeconds < Number(limit)) continue
  console.log(JSON.stringify(result))
  break
}
