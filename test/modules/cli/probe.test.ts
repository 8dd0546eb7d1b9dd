import t from 'tap'
import { probe } from '../../../src/cli/common/probe.ts'
import { ExchangeError } from '../../../src/client/internal.ts'

/** Probes with a timeout of one second. The first requests time out after these times, and the next one succeeds. */
function probeWith(...timedOutAfterMs: number[]) {
  let monotonicMs = 0
  const exchange = async () => {
    const ms = timedOutAfterMs.shift()
    if (ms === undefined) return { status: 200, body: {}, cluster: null, leader: null, retryAfterMs: null }
    monotonicMs += ms
    throw new ExchangeError('silent', 'no response', { mayBeDone: true })
  }
  const clock = { now: () => ({ monotonicMs, sinceBootMs: null }) }
  return probe({ clock, exchange }, { endpoint: 'http://n1', path: '/v1/cluster', timeoutMs: 1000 })
}

t.test('a node that does not respond in time is not asked again', async (t) => {
  await t.rejects(probeWith(1010), { message: 'no response' })
})

t.test('a node is asked once more if the CLI was paused past the timeout', async (t) => {
  t.equal((await probeWith(3000)).status, 200)
  await t.rejects(probeWith(3000, 3000), { message: 'no response' })
})

t.test('a node is asked once more if it had closed an idle connection', async (t) => {
  const failures = [new ExchangeError('lost', 'closed', { mayBeDone: true, wasStale: true })]
  const exchange = async () => {
    const failure = failures.shift()
    if (failure !== undefined) throw failure
    return { status: 200, body: {}, cluster: null, leader: null, retryAfterMs: null }
  }
  const clock = { now: () => ({ monotonicMs: 0, sinceBootMs: null }) }
  t.match(await probe({ clock, exchange }, { endpoint: 'http://n1', path: '/', timeoutMs: 1000 }), { status: 200 })
})
