// Tests requests, retries and cancellations end to end (H10-H21), with clients, three nodes, and a network that delays
// frames. X is the client that makes the request under test.
import t from 'tap'
import { asLockName } from '../../../../src/base/ids.ts'
import type { Token } from '../../../../src/base/ids.ts'
import { outcomeOf, grantOf, someLock } from '../world/script.ts'
import { fixture } from './fixture.ts'
import type { Fixture } from './fixture.ts'

/** Grants the lock to another client, so that X must wait. */
function occupied({ script, a }: Fixture): Token {
  return script.hold(a, { ttlMs: 600_000 }).token
}

const lock = someLock

t.test('H10 a late withdrawal does not end the wait of a retry', async (t) => {
  const s = fixture()
  const { script, a, b, c } = s
  const token = occupied(s)
  const requestId = script.requestId()
  const first = script.acquire(b, { requestId })
  script.advance(50)
  // b learns that its client is gone, but its withdrawal is held up by the partition.
  script.world.network.cut(b.id, a.id)
  first.hangUp()
  script.advance(50)
  const retry = script.acquire(c, { requestId })
  script.advance(50)
  script.heal()
  script.until(() => script.committed('withdraw').length >= 1, 'the withdrawal is applied')
  script.advance(5000)
  t.equal(outcomeOf(retry), 'waiting')
  script.release(a, { lock, token })
  script.until(() => retry.reply !== null, 'it is its turn')
  t.equal(outcomeOf(retry), 'granted')
})

t.test('H10 a late withdrawal does not release the lock that a retry has obtained', async (t) => {
  const s = fixture()
  const { script, a, b, c } = s
  const token = occupied(s)
  const requestId = script.requestId()
  const first = script.acquire(b, { requestId })
  script.advance(50)
  script.world.network.cut(b.id, a.id)
  first.hangUp()
  const retry = script.acquire(c, { requestId })
  script.advance(50)
  script.release(a, { lock, token })
  script.until(() => retry.reply !== null, 'it is its turn')
  const granted = grantOf(retry)
  script.heal()
  script.until(() => script.committed('withdraw').length >= 1, 'the withdrawal is applied')
  script.advance(10_000)
  t.equal(script.holder(), granted.token)
})

t.test('H11 a late copy whose client is gone does not end the grant of the retry that overtook it', async (t) => {
  const { script, a, b, c } = fixture()
  const requestId = script.requestId()
  script.world.network.cut(b.id, a.id)
  const straggler = script.acquire(b, { requestId })
  script.advance(50)
  straggler.hangUp()
  const granted = script.hold(c, { requestId })
  script.heal()
  script.until(() => script.committed('withdraw').length >= 1, 'the straggler was applied and is withdrawn')
  script.advance(10_000)
  t.equal(script.holder(), granted.token)
})

t.test('H12 an attempt that was removed from its request does not receive the grant', async (t) => {
  const s = fixture()
  const { script, a, b, c } = s
  const token = occupied(s)
  const { session } = script.openSession(c, 100_000)
  const requestId = script.requestId()
  const waiting = script.acquire(b, { requestId, session, pollMs: 60_000 })
  const alone = script.acquire(b, { requestId: script.requestId() })
  script.advance(50)
  script.isolate(b, [a])
  script.until(() => script.committed('nodeLost').length === 1, 'b is lost to the leader')
  // The first request is granted only now, when it has no attempts left.
  script.release(a, { lock, token })
  script.advance(200)
  t.not(script.holder(), null, 'it was granted')
  t.same([outcomeOf(waiting), outcomeOf(alone)], ['waiting', 'waiting'])
  script.heal()
  script.until(() => waiting.reply !== null && alone.reply !== null, 'b has caught up')
  t.equal(outcomeOf(waiting), 'detached', 'the client is told to retry')
  t.equal(outcomeOf(alone), 'detached', 'outcome_unknown: this attempt will not learn what becomes of the request')
  const repeat = script.hold(c, { requestId, session })
  t.equal(repeat.token, script.holder(), 'a repeat within 30 s fetches it')
})

t.test(
  'H12 a ninth retry of a granted request keeps the lock, though the first eight calls disconnected',
  async (t) => {
    const { script, a } = fixture()
    const request = { requestId: script.requestId(), ttlMs: 8000 }
    const calls = Array.from({ length: 8 }, () => script.acquire(a, request))
    script.advance(2)
    for (const call of calls) call.hangUp()
    const last = script.acquire(a, request)
    script.until(() => last.reply !== null, 'the last is answered')
    t.equal(outcomeOf(last), 'granted')
    script.advance(7000)
    t.not(script.holder(), null, 'nobody took it away')
  },
)

t.test('H12 a lost node is announced after 10 s, once per absence', async (t) => {
  const { script, a, b } = fixture()
  script.isolate(b)
  const since = script.now
  script.until(() => script.committed('nodeLost').length === 1, 'b is lost')
  const after = script.now - since
  t.ok(after > 9900 && after < 11_000, `after ${after} ms`)
  script.advance(30_000)
  t.equal(script.committed('nodeLost').length, 1)
  script.heal()
  script.until(() => script.isSettled && b.node?.peers.isConnected(a.id) === true, 'b is back')
  script.advance(200)
  script.isolate(b, [a])
  script.advance(12_000)
  t.equal(script.committed('nodeLost').length, 2, 'and again for the next absence')
})

t.test('H13 an attempt whose outcome was reported as unknown does not keep the grant that it gets later', async (t) => {
  const s = fixture()
  const { script, a, b, c } = s
  const token = occupied(s)
  const { session } = script.openSession(c, 200_000)
  const call = script.acquire(b, { requestId: script.requestId(), session, waitMs: 3000, pollMs: 1000 })
  script.advance(50)
  script.isolate(b, [a])
  script.release(a, { lock, token })
  script.until(() => call.reply !== null, 'b gives up')
  t.equal(outcomeOf(call), 'unknown')
  t.not(script.holder(), null, 'it was granted meanwhile')
  script.heal()
  script.until(() => script.committed('withdraw').length >= 1, 'b sees it and withdraws')
  const since = script.now
  script.until(() => script.holder() === null, 'it is given back', 40_000)
  t.ok(script.now - since > 29_000, 'after 30 s in which a repeat could have fetched it')
})

t.test(
  'H14 a grant is released if its client disconnected at that moment, although its session stays open',
  async (t) => {
    const s = fixture()
    const { script, a, b, c } = s
    const token = occupied(s)
    const { session } = script.openSession(c, 200_000)
    const call = script.acquire(b, { requestId: script.requestId(), session })
    script.advance(50)
    script.send(a, { kind: 'release', lock, token, session: null })
    call.hangUp()
    script.until(() => script.committed('withdraw').length >= 1, 'the attempt is withdrawn')
    t.not(script.holder(), null)
    script.until(() => script.holder() === null, 'it is given back', 40_000)
    t.equal(script.world.lockChecks.lifetimes.sessions.get(session)?.ended, null)
  },
)

t.test('H14 without a session, an abandoned wait ends after 2 s, and an abandoned grant is released', async (t) => {
  const s = fixture()
  const { script, a, b } = s
  const token = occupied(s)
  const call = script.acquire(b, { requestId: script.requestId() })
  script.advance(50)
  call.hangUp()
  script.advance(3000)
  t.equal(script.world.lockChecks.state.waiting, 0)
  script.release(a, { lock, token })
  script.advance(100)
  t.equal(script.holder(), null)
})

t.test("H15 a copy that arrives after its request's tombstone expired creates no orphaned grant", async (t) => {
  const { script, a, b, c } = fixture()
  // Another client's session keeps cluster time moving.
  script.openSession(c, 3_600_000)
  const requestId = script.requestId()
  // b's frames arrive 75 s late. A partition would not work: a silent link is closed, and its frames never arrive.
  script.world.network.slow(b.id, a.id, 75_000)
  script.advance(80_000)
  const copy = script.acquire(b, { requestId })
  script.advance(100)
  copy.hangUp()
  const granted = script.hold(c, { requestId })
  script.release(c, granted)
  script.advance(70_000)
  t.equal(script.committed('acquire').length, 1)
  script.until(() => script.committed('acquire').length === 2, 'the copy has arrived')
  script.advance(2000)
  t.equal(script.holder(), null)
  t.equal(script.world.lockChecks.lifetimes.grants.size, 1, 'one grant, ever')
})

t.test('H15 calls that a node accepted while it lagged far behind fail and are never granted', async (t) => {
  const { script, a, b, c } = fixture()
  script.openSession(c, 3_600_000)
  // b receives all frames 25 s late, while its own frames arrive promptly.
  script.world.network.slow(a.id, b.id, 25_000)
  script.advance(40_000)
  const call = script.acquire(b, { requestId: script.requestId(), waitMs: 0 })
  script.until(() => call.reply !== null, 'an answer', 60_000)
  t.match(outcomeOf(call), /unknown|noLeader/)
  script.advance(10_000)
  t.equal(script.world.lockChecks.lifetimes.grants.size, 0)
})

t.test('H16 the announcement of a restarted node is never too old', async (t) => {
  const s = fixture()
  const { script, a, b, c } = s
  occupied(s)
  const { session } = script.openSession(c, 3_600_000)
  script.advance(60_000)
  script.acquire(b, { requestId: script.requestId(), session })
  script.advance(50)
  const attended = () =>
    [...script.world.lockChecks.state.sessions.values()].some(({ requests }) =>
      [...requests.values()].some(({ attempts }) => attempts.length > 0),
    )
  t.ok(attended())
  b.crash(false)
  b.start()
  script.until(() => script.isSettled, 'b is back')
  t.notOk(attended(), 'the attempts of its earlier run have left')
  t.equal(script.leader, a)
})

t.test('H17 a wait ends by a log entry, not by a local timer', async (t) => {
  const s = fixture()
  const { script, a, b, c } = s
  const token = occupied(s)
  const { session } = script.openSession(c, 100_000)
  const refusedLater = script.acquire(b, { requestId: script.requestId(), waitMs: 1000 })
  const stillLater = script.acquire(b, { requestId: script.requestId(), session, waitMs: 60_000, pollMs: 1000 })
  script.advance(900)
  script.isolate(b, [a])
  // By now each request has timed out or been granted, and b cannot know which.
  script.release(a, { lock, token })
  script.advance(3000)
  t.same([outcomeOf(refusedLater), outcomeOf(stillLater)], ['waiting', 'waiting'])
  script.heal()
  script.until(() => refusedLater.reply !== null && stillLater.reply !== null, 'b has caught up')
  t.equal(outcomeOf(refusedLater), 'granted', 'the release arrived in time')
  t.equal(outcomeOf(stillLater), 'stillWaiting')
})

t.test('H18 a command whose resend was rejected may have taken effect when it was first sent', async (t) => {
  const { script, a, b } = fixture()
  // The leader appends the first copy but cannot commit it, and loses leadership. The second copy is rejected.
  script.isolate(
    a,
    [...script.followers].filter((machine) => machine !== b),
  )
  script.world.network.cut(a.id, b.id)
  const call = script.acquire(b, { requestId: script.requestId(), waitMs: 0 })
  script.advance(20)
  script.world.network.reset(a.id, b.id)
  script.heal()
  script.until(() => call.reply !== null, 'an answer')
  t.equal(outcomeOf(call), 'granted')
  t.equal(script.world.lockChecks.lifetimes.grants.size, 1)
})

t.test('H20 commands lost when a link to the leader was reset are sent again before any new ones', async (t) => {
  const { script, a, b } = fixture()
  const locks = [1, 2, 3, 4].map((number) => asLockName(`lock ${number}`))
  const call = locks.slice(0, 3).map((name) => script.acquire(b, { requestId: script.requestId(), lock: name }))
  // The commands have left b, but have not reached the leader.
  script.until(() => script.replicaOf(b).calls.open === 3, 'b has taken them in')
  script.world.network.reset(a.id, b.id)
  script.advance(3)
  call.push(script.acquire(b, { requestId: script.requestId(), lock: asLockName('lock 4') }))
  script.until(() => call.every(({ reply }) => reply !== null), 'all are answered')
  for (const one of call) grantOf(one)
  t.equal(script.leader, a)
  const numbers = script.committed('acquire').map(({ commandId }) => commandId.number)
  t.equal(numbers.length, 4, 'each under its first number: none was passed over')
  t.same(
    numbers,
    [...numbers].sort((x, y) => x - y),
  )
})

t.test('H21 renewals do not overtake acquires of the same node', async (t) => {
  const { script, b } = fixture()
  const { session } = script.openSession(b, 10_000)
  for (let count = 0; count < 20; count++) {
    const renewal = script.renew(b, session)
    const call = script.acquire(b, { requestId: script.requestId(), lock: asLockName(`lock ${count}`) })
    const again = script.renew(b, session)
    script.until(() => [renewal, call, again].every(({ reply }) => reply !== null), 'all are answered')
    grantOf(call)
  }
  t.equal(script.committed('acquire').length, 20, 'each was applied under its first number')
})

t.test('each release wakes exactly one of many waiters', async (t) => {
  const s = fixture()
  const { script, a } = s
  let token: Token = occupied(s)
  const nodes = script.world.machines
  const herd = Array.from({ length: 60 }, (_, number) =>
    script.acquire(nodes[number % 3] ?? a, { requestId: script.requestId() }),
  )
  script.until(() => script.world.lockChecks.state.waiting === 60, 'all wait')
  for (let served = 1; served <= 10; served++) {
    const before = script.entries.length
    script.release(a, { lock, token })
    script.advance(20)
    const answered = herd.filter(({ reply }) => reply !== null)
    t.equal(answered.length, served, 'one more')
    t.ok(script.entries.length - before <= 2, 'by the entry that released it')
    token = script.holder() ?? token
  }
  const sequences = herd.filter(({ reply }) => reply !== null).map((call) => grantOf(call).sequence)
  t.equal(new Set(sequences).size, 10)
})

t.test('S8 H95 a session that has its queue position gets and keeps the lock after its node has crashed', async (t) => {
  const s = fixture()
  const { script, a, b } = s
  const token = occupied(s)
  const { session } = script.openSession(a, 600_000)
  const queued = script.acquire(a, { session, requestId: script.requestId(), waitMs: 600_000, pollMs: 0 })
  script.until(() => queued.reply !== null, 'it is queued')
  t.equal(outcomeOf(queued), 'stillWaiting')
  a.crash(false)
  script.advance(15_000)
  script.release(b, { lock, token })
  const granted = script.read(b)
  t.equal(granted, token + 1)
  script.advance(60_000)
  t.equal(script.read(b), granted)
})

t.test('S8 H95 a session does not keep a lock if its client was gone before the queue position arrived', async (t) => {
  const s = fixture()
  const { script, a, b, c } = s
  const token = occupied(s)
  const { session } = script.openSession(c, 600_000)
  // b sends the command, but learns of its outcome only after the client has given up.
  script.world.network.cut(a.id, b.id)
  const queued = script.acquire(b, { session, requestId: script.requestId(), waitMs: 600_000, pollMs: 0 })
  script.until(() => script.committed('acquire').length === 2, 'it is queued')
  queued.hangUp()
  script.advance(10)
  script.heal()
  script.until(() => script.committed('withdraw').length >= 1, 'the withdrawal is applied')
  script.release(c, { lock, token })
  const rival = script.acquire(c, { requestId: script.requestId(), waitMs: 60_000, pollMs: 60_000 })
  t.equal(script.read(c), null)
  script.advance(31_000)
  t.equal(outcomeOf(rival), 'granted')
})
