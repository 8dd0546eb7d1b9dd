// The process in which a search runs against a mutant. Its arguments are the search, the first seed and the limit of CPU seconds.
// It ends at the first violation or at that limit, and prints its last seed as JSON.
import { searches } from '../sim/timed/searches.ts'
import type { SearchName } from '../sim/timed/searches.ts'

export interface SearchResult {
  readonly seed: number
  /** The CPU time of this process, including its start. */
  readonly cpuSeconds: number
  readonly violation: string | null
}

const [name, from, limit] = process.argv.slice(2)
const runSeed = await searches[name as SearchName]({ shrinks: false })
for (let seed = Number(from); ; seed++) {
  const violation = await runSeed(seed)
  const { user, system } = process.cpuUsage()
  const result: SearchResult = { seed, cpuSeconds: (user + system) / 1e6, violation }
  if (violation === null && result.cpuSeconds < Number(limit)) continue
  console.log(JSON.stringify(result))
  break
}
