// The backoff formula, the retry loop, and the reporting of background failures.
import { once } from 'node:events'
import t from 'tap'
import { backoffMs, retry } from '../../../../src/client/runtime/backoff.ts'
import { report } from '../../../../src/client/runtime/report.ts'

t.test('the delay doubles up to its maximum, however many retries there were', async (t) => {
  const delays = [0, 1, 2, 3, 5000].map((retries) => backoffMs({ firstMs: 100, maxMs: 500 }, retries))
  t.same(delays, [100, 200, 400, 500, 500])
  t.equal(backoffMs({ firstMs: 100, maxMs: 500 }, 1, 0.25), 50)
  t.equal(backoffMs({ firstMs: 0, maxMs: 500 }, 5000), 0)
})

t.test('retry backs off between failures, and rejects with the first error that is not retried', async (t) => {
  const delays: number[] = []
  const setTimer = (delayMs: number, fire: () => void) => {
    delays.push(delayMs)
    queueMicrotask(fire)
    return { cancel: () => {} }
  }
  let calls = 0
  const policy = {
    backoff: { firstMs: 10, maxMs: 100 },
    signal: undefined,
    shouldRetry: (_: unknown, n: number) => n < 3,
  }
  const failing = () => Promise.reject(new Error(`failure ${++calls}`))
  await t.rejects(retry({ setTimer, random: () => 0.5 }, policy, failing), { message: 'failure 3' })
  t.same(delays, [5, 10])
})

t.test('a failure becomes a warning if there is no callback, or the callback fails', async (t) => {
  const broken = new Error('the logger is down')
  const throwing = () => {
    throw broken
  }
  for (const callback of [undefined, throwing, () => Promise.reject(broken)]) {
    const warned = once(process, 'warning')
    report('the job failed', new Error('no database'), callback)
    const [warning] = await warned
    t.match(warning.message, `the job failed: Error: ${callback ? 'the logger is down' : 'no database'}`)
  }
})
