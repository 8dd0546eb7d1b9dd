// Tests waiting clients during a node's graceful shutdown, and acquires at a node that is not ready yet.
import t from 'tap'
import { assert } from '../../../../src/base/assert.ts'
import { outcomeOf, Script, someLock } from '../world/script.ts'

t.test('S8 a stopping node reports no queue position, because it withdraws the attempts of its waiters', async (t) => {
  const script = new Script().bootstrap()
  const node = script.follower
  const { token } = script.hold(script.leader, { ttlMs: 600_000 })
  const { session } = script.openSession(script.leader, 100_000)
  const withSession = script.acquire(node, { requestId: script.requestId(), session })
  const without = script.acquire(node, { requestId: script.requestId() })
  script.advance(100)
  node.stop()
  script.until(() => !node.isUp, 'it ends', 3000)
  script.advance(100)
  t.equal(outcomeOf(withSession), 'unknown')
  t.equal(outcomeOf(without), 'unknown')
  t.equal(script.holder(), token)
})

t.test(
  'H13 a session whose call was ended by a stopping node, and is never retried, does not keep the lock',
  async (t) => {
    const script = new Script().bootstrap()
    const node = script.follower
    const { token } = script.hold(script.leader, { ttlMs: 600_000 })
    const { session } = script.openSession(script.leader, 600_000)
    const call = script.acquire(node, { requestId: script.requestId(), session })
    script.advance(100)
    node.stop()
    script.until(() => call.reply !== null, 'it is answered')
    t.equal(outcomeOf(call), 'unknown')
    script.until(() => !node.isUp, 'it ends', 3000)
    // The client never retries the request.
    script.release(script.leader, { lock: someLock, token })
    script.advance(200)
    t.not(script.holder(), null, 'the place was kept, so it is its turn')
    script.until(() => script.holder() === null, 'unclaimed for 30 s', 35_000)
    t.equal(script.world.lockChecks.lifetimes.sessions.get(session)?.ended, null)
  },
)

t.test('H95 an unclaimed grant that is revoked ends at the deadline that its session had then', async (t) => {
  const script = new Script().bootstrap()
  const { leader, follower } = script
  const { token } = script.hold(leader, { ttlMs: 600_000 })
  const opening = { requestId: script.requestId(), ttlMs: 10_000, name: 'waiter', metadata: null, supportsRevoke: true }
  const opened = script.ask(leader, (submittedAt) => ({ kind: 'openSession', ...opening, submittedAt }))
  assert(opened.kind === 'outcome' && opened.result.kind === 'sessionOpened', 'the session is opened')
  const { session } = opened.result
  script.acquire(follower, { requestId: script.requestId(), session })
  script.advance(100)
  follower.stop()
  script.until(() => !follower.isUp, 'it ends', 3000)
  script.release(leader, { lock: someLock, token })
  script.ask(leader, { kind: 'revokeLock', lock: someLock, token: null, reason: null, mayRevokeAnySession: false })
  script.renew(leader, session, 600_000)
  script.advance(5000)
  t.not(script.holder(), null)
  script.advance(6000)
  t.equal(script.holder(), null)
  t.equal(script.world.lockChecks.lifetimes.sessions.get(session)?.ended, null)
})

t.test('a stopping leader transfers leadership first, so the cluster is only briefly without a leader', async (t) => {
  const script = new Script().bootstrap()
  const old = script.leader
  old.stop()
  const since = script.now
  script.until(
    () => script.world.machines.some((machine) => machine !== old && machine.node?.replica?.leader === machine.id),
    'another leads',
  )
  t.ok(script.now - since < 200, `after ${script.now - since} ms`)
  script.until(() => !old.isUp, 'it ends', 3000)
  t.ok(script.hold(script.leader))
})

t.test('a node under load, with a slow disk and no member to transfer leadership to, still stops', async (t) => {
  const script = new Script({ writeMs: [5, 40] }).bootstrap()
  const node = script.leader
  for (const other of script.followers) other.crash(true)
  const call = Array.from({ length: 20 }, () => script.acquire(node, { requestId: script.requestId() }))
  script.advance(30)
  node.stop()
  const since = script.now
  script.until(() => !node.isUp, 'it ends')
  t.ok(script.now - since < 4000, `after ${script.now - since} ms`)
  script.advance(100)
  t.equal(call.filter(({ reply }) => reply === null).length, 0, 'everybody was answered')
  for (const machine of script.world.machines) machine.start()
  script.until(() => script.world.leader !== null && script.isSettled, 'all are back')
})

t.test('new calls at a stopping node are rejected as if there were no leader', async (t) => {
  const script = new Script().bootstrap()
  const node = script.leader
  // No follower can take over, so the shutdown takes some time.
  for (const other of script.followers) other.process?.pauseUntil(script.now + 5000)
  node.stop()
  script.advance(10)
  const call = script.acquire(node, { requestId: script.requestId() })
  script.until(() => call.reply !== null, 'an answer', 1000)
  t.equal(outcomeOf(call), 'no_leader')
})

t.test('a node that is catching up holds acquires back until it is ready', async (t) => {
  const script = new Script({ appendBytesMax: 300 }).bootstrap()
  const node = script.follower
  script.isolate(node)
  for (let count = 0; count < 600; count++) script.release(script.leader, script.hold(script.leader))
  script.heal()
  const fitness = () => node.node?.replica?.fitness
  script.until(
    () => fitness()?.canStartRequests === false && node.node?.replica?.leader !== null,
    'it knows a leader and lags',
  )
  t.match(fitness()?.whyNoRequests(), /catching up/)
  const call = script.acquire(node, { requestId: script.requestId(), waitMs: 0 })
  const release = script.send(node, { kind: 'closeSession', session: script.openSession(script.leader, 5000).session })
  let wasReady = false
  const isAsked = () => script.committed('acquire').some(({ commandId }) => commandId.node === node.id)
  script.until(() => {
    wasReady ||= fitness()?.canStartRequests === true
    assert(wasReady || !isAsked(), 'an acquire left a node that is not ready')
    return call.reply !== null && release.reply !== null
  }, 'both are answered')
  t.equal(outcomeOf(call), 'granted')
  t.equal(outcomeOf(release), 'done')
})

t.test('a node that is not ready within 3 s rejects acquires as if there were no leader', async (t) => {
  const script = new Script().bootstrap()
  const node = script.follower
  // The node learns the commit index, but cannot apply entries that are not on its own disk.
  node.disk.stall()
  for (let count = 0; count < 600; count++) script.release(script.leader, script.hold(script.leader))
  t.match(script.replicaOf(node).fitness.whyNoRequests(), /catching up/)
  const call = script.acquire(node, { requestId: script.requestId() })
  script.until(() => call.reply !== null, 'an answer')
  t.equal(outcomeOf(call), 'no_leader')
  t.ok(call.repliedAt - call.sentAt > 2990 && call.repliedAt - call.sentAt < 3200)
  t.equal(script.committed('acquire').filter(({ commandId }) => commandId.node === node.id).length, 0)
})
