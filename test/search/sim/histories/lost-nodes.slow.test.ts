// Tests which attempts are removed from waiting requests when the leader loses contact with a node (H12).
import t from 'tap'
import { asLockName } from '../../../../src/base/ids.ts'
import { outcomeOf, someLock } from '../world/script.ts'
import { fixture } from './fixture.ts'

t.test("B104 a former leader's nodeLost removes no attempts once that node is back", async (t) => {
  const { script, a, b, c } = fixture()
  script.hold(c, { ttlMs: 600_000 })
  const early = script.acquire(b, { requestId: script.requestId(), waitMs: 200_000 })
  script.advance(50)
  script.isolate(b)
  script.advance(9_400)
  // From here on a's entries reach no other member. It leads for one more second, long enough to propose nodeLost for
  // b.
  script.world.network.cut(a.id, c.id)
  script.until(() => script.replicaOf(a).pendingCommands === 1, 'a says that b is lost')
  script.isolate(a)
  script.world.network.heal(b.id, c.id)
  script.world.network.heal(c.id, b.id)
  script.until(() => script.world.leader !== null && script.world.leader !== a, 'b or c leads')
  script.advance(60_000)
  const late = script.acquire(b, { requestId: script.requestId(), waitMs: 200_000 })
  script.advance(1000)
  script.heal()
  script.advance(6_000)
  script.hold(a, { lock: asLockName('another') })
  t.equal(script.replicaOf(a).pendingCommands, 0, 'the nodeLost was passed over')
  t.same([outcomeOf(early), outcomeOf(late)], ['waiting', 'waiting'], 'b was there all the time')
  t.equal(script.world.lockChecks.state.waiting, 2, 'the queue places are kept')
})

t.test('B104 a leader that was paused before it could commit nodeLost removes no later attempts', async (t) => {
  const { script, a, b, c } = fixture()
  script.hold(c, { ttlMs: 600_000 })
  script.isolate(b, [a])
  script.until(() => script.replicaOf(a).pendingCommands === 1, 'a says that b is lost')
  a.process?.pauseUntil(script.now + 60_000)
  script.heal()
  script.until(() => script.world.leader !== null && script.world.leader !== a, 'b or c leads')
  const waiting = script.acquire(b, { requestId: script.requestId(), waitMs: 200_000 })
  script.advance(65_000)
  const said = script
    .committed('nodeLost')
    .filter(({ command }) => command.kind === 'nodeLost' && command.node === b.id)
  t.equal(said.length, 0, 'a has lost leadership before it said anything')
  t.equal(outcomeOf(waiting), 'waiting', 'b is there')
  t.equal(script.world.lockChecks.state.waiting, 1, 'the queue place is kept')
})

t.test('H12 attempts that a lost node adds afterwards are removed, too', async (t) => {
  const { script, a, b, c } = fixture()
  const { token } = script.hold(c, { ttlMs: 600_000 })
  const { session } = script.openSession(c, 80_000_000)
  // All of b's frames arrive 15 s late. That includes its heartbeat responses, whose age counts from the heartbeat.
  script.world.network.slow(b.id, a.id, 15_000)
  script.until(() => script.committed('nodeLost').length === 1, 'b is lost')
  const call = script.acquire(b, { requestId: script.requestId(), session, waitMs: 80_000_000, pollMs: 200_000 })
  script.advance(100)
  call.hangUp()
  script.until(() => script.committed('acquire').length === 2, 'the attempt is taken in')
  t.equal(script.world.lockChecks.state.waiting, 1)
  t.equal(script.committed('withdraw').length, 0, 'b cannot have withdrawn it yet')
  script.until(() => script.committed('nodeLost').length === 2, 'b is lost still')
  script.release(a, { lock: someLock, token })
  script.advance(100)
  t.not(script.holder(), null, 'granted, although nobody attends it')
  script.until(() => script.holder() === null, 'it is given back', 40_000)
})
