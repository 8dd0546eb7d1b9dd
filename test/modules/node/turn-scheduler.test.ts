// The timer that starts a turn when no input arrives.
import t from 'tap'
import { TurnScheduler } from '../../../src/node/turn-scheduler.ts'
import { ManualHost } from '../../support/node/manual-host.ts'

/** Gives input at this interval for three seconds to a node that wants a turn at least every 250 ms. */
function withInputEvery(intervalMs: number) {
  const host = new ManualHost()
  host.defer = (run) => run()
  const timers = t.capture(host, 'setTimer', ManualHost.prototype.setTimer)
  const turns: number[] = []
  const scheduler = new TurnScheduler(host, (now) => (turns.push(now), now + 250))
  for (let passedMs = 0; passedMs < 3000; passedMs += intervalMs) {
    host.pass(intervalMs)
    scheduler.wake()
  }
  return { host, turns, timers: timers().length }
}

t.test('a quiet follower takes turns only for its heartbeats, and by the timer once they stop', async (t) => {
  const { host, turns } = withInputEvery(75)
  t.equal(turns.length, 40)
  host.pass(250)
  t.equal(turns.length, 41)
})

t.test('a busy node seldom sets a timer', async (t) => {
  t.equal(withInputEvery(1).timers, 24)
})
