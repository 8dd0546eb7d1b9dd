// The timer with which a node detects its own pauses. The simulator's histories test the verdicts.
import t from 'tap'
import { asNodeId } from '../../../../src/base/ids.ts'
import { Health } from '../../../../src/node/health/health.ts'
import type { HealthDeps } from '../../../../src/node/health/health.ts'
import { ManualHost } from '../../../support/node/manual-host.ts'

/** A follower that has taken a turn for every heartbeat during five seconds. */
function quietFollower() {
  const host = new ManualHost()
  let wakeups = 0
  const setTimer = host.setTimer.bind(host)
  host.setTimer = (delayMs, fire) => setTimer(delayMs, () => (wakeups++, fire()))
  const members = ['n1', 'n2', 'n3'].map(asNodeId)
  const reportedMs: number[] = []
  const health = new Health({
    self: asNodeId('n1'),
    host,
    core: {
      raft: { self: 'n1', members, voters: members, role: { kind: 'follower', leader: null }, leaderOfTerm: null },
      disk: { recentWriteMs: () => 0 },
    } as unknown as HealthDeps['core'],
    fitness: { hasCaughtUp: true, canLead: true, successor: () => null, fasterSuccessor: () => null },
    isConnected: () => true,
    send: (to, { localMs }) => void (to === 'n2' && reportedMs.push(localMs)),
    stalled: () => {},
    sampled: () => {},
  })
  const heartbeats = (count: number): void => {
    for (let left = count; left > 0; left--) {
      host.pass(75)
      health.turn(host.time)
    }
  }
  heartbeats(67)
  wakeups = 0
  reportedMs.length = 0
  return { host, health, heartbeats, wakeups: () => wakeups, reportedMs }
}

t.test('while heartbeats arrive, a node takes its samples without a wakeup of their own', async (t) => {
  const { heartbeats, wakeups, reportedMs } = quietFollower()
  heartbeats(40)
  t.same(reportedMs, [0, 0, 0, 0, 0, 0])
  t.equal(wakeups(), 0)
})

t.test('a busy node takes its samples by the timer, whose delay shows short pauses', async (t) => {
  const { host, health, wakeups, reportedMs } = quietFollower()
  for (let turn = 0; turn < 300; turn++) {
    host.pass(10)
    health.turn(host.time)
  }
  t.same([reportedMs.length, wakeups()], [6, 6])
})

t.test('repeated pauses are measured, even if each falls between two samples', async (t) => {
  const { host, health, heartbeats, reportedMs } = quietFollower()
  for (let pause = 0; pause < 6; pause++) {
    host.time += 275
    host.fireDue()
    health.turn(host.time)
    heartbeats(3)
  }
  t.equal(reportedMs.length, 6)
  t.ok(Math.min(...reportedMs.slice(1)) >= 175, `from the second pause on: ${reportedMs.join(', ')} ms`)
})
