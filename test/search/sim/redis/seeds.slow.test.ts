// The seeds of the Redis simulation that run in CI.
import t from 'tap'
import { runCount } from '../../../support/run-count.ts'
import { runRedisSeed } from './run.ts'

t.setTimeout(600_000)

t.test(
  'S4 S5 Redis clients never share a lock, no released key comes back, and no stall leaves a key stuck',
  async (t) => {
    const runs = []
    for (let seed = 1; seed <= runCount(15); seed++) runs.push(await runRedisSeed(seed))
    for (const event of ['grants', 'timeouts', 'closes', 'checkedReplies'] as const)
      t.ok(
        runs.some((counts) => counts[event] > 0),
        `there were ${event}`,
      )
  },
)
