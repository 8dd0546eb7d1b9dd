import t from 'tap'
import { sleep } from '../../../src/cli/commands/top.ts'

t.test('a sleep may last longer than a timer of Node.js', async (t) => {
  const dayMs = 86_400_000
  const timers: number[] = []
  await sleep(60 * dayMs, new AbortController().signal, async (ms) => void timers.push(ms))
  t.ok(Math.max(...timers) < 2 ** 31)
  t.equal(
    timers.reduce((sum, ms) => sum + ms),
    60 * dayMs,
  )
})

t.test('a signal ends a sleep', async (t) => {
  const waking = new AbortController()
  const slept = sleep(Infinity, waking.signal)
  waking.abort()
  await slept
  t.pass('it is over')
})
