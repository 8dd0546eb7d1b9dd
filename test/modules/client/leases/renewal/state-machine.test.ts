// The state machine that renews leases: the test feeds it events and checks its actions.
import t from 'tap'
import { handleEvent } from '../../../../../src/client/leases/renewal/state-machine.ts'
import { a, b, c, lock, namesIn, RenewalHarness, session } from './renewal-harness.ts'

t.test('a lease is renewed when a third of its TTL has passed since its request was sent', async (t) => {
  const scene = new RenewalHarness().hold(1).pass(999)
  t.same(scene.sent, [])
  scene.pass(1)
  t.match(scene.sent, [{ at: 1000, endpoint: a, path: '/v1/locks/lock%201/renew', body: { token: 1 } }])
  scene.pass(200).respond().pass(799)
  t.equal(scene.sent.length, 1)
  scene.pass(1)
  t.equal(scene.last.at, 2000, 'counted from the sending, not from the answer')
})

t.test('one call renews all sessions that are due or nearly due, and each lock has a call of its own', async (t) => {
  const scene = new RenewalHarness().hold(1, { what: session(1) }).pass(200)
  scene
    .hold(2, { what: session(2) })
    .hold(3)
    .pass(500)
  scene.hold(4, { what: session(4) }).pass(300)
  t.same(scene.sent.map(namesIn), [['s-1', 's-2']], 'a session far from due is left out')
  scene.respond().pass(200)
  t.same(scene.sent.map(namesIn), [['s-1', 's-2'], ['token 3']])
  t.equal(scene.last.at, 1200)
  scene.respond().pass(500)
  t.same(namesIn(scene.last), ['s-4', 's-1', 's-2'], 'a session that is due takes along those that are nearly due')
  t.equal(scene.last.at, 1700)
  scene.respond().pass(500)
  t.same(namesIn(scene.last), ['token 3'])
  scene.respond().pass(500)
  t.same(namesIn(scene.last), ['s-1', 's-2', 's-4'], 'and they stay together')
})

t.test('more sessions than fit into one call are split over several', async (t) => {
  const scene = new RenewalHarness()
  for (let id = 1; id <= 2500; id++) scene.hold(id, { what: session(id) })
  scene.pass(1000)
  t.same(
    scene.sent.map((sent) => namesIn(sent).length),
    [1000, 1000, 500],
  )
  t.equal(new Set(scene.sent.flatMap(namesIn)).size, 2500)
})

t.test(
  'an unanswered renewal is hedged at another endpoint, and each response counts from its own request',
  async (t) => {
    const scene = new RenewalHarness().hold(1).pass(1000 + 375)
    t.match(scene.sent, [
      { at: 1000, endpoint: a },
      { at: 1375, endpoint: b },
    ])
    scene.respond({ renewal: 1, body: { token: 1, validForMs: 2990 } })
    t.match(scene.messages, [{ kind: 'renewed', sentAt: { monotonicMs: 1000 }, leases: [{ id: 1, validForMs: 2990 }] }])
    scene.pass(624)
    t.equal(scene.sent.length, 2)
    scene.respond({ renewal: 2, body: { token: 1, validForMs: 2990 } })
    t.match(scene.messages.at(-1), { sentAt: { monotonicMs: 1375 } })
    scene.pass(375)
    t.equal(scene.sent.length, 2, 'the newer answer postpones the next renewal')
    scene.pass(1)
    t.equal(scene.last.at, 2375)
  },
)

t.test('a late response to an older renewal does not shorten the lease', async (t) => {
  const scene = new RenewalHarness().hold(1).pass(1375)
  scene.respond({ renewal: 2, body: { token: 1, validForMs: 2990 } })
  const lease = scene.state.leases.get(1)
  const { valid } = { ...lease }
  scene.pass(100).respond({ renewal: 1, body: { token: 1, validForMs: 2990 } })
  t.same(lease?.valid, valid)
  t.match(lease?.due, { from: { monotonicMs: 1375 } })
})

t.test('a failed renewal is retried at the next endpoint, with exponential backoff', async (t) => {
  const scene = new RenewalHarness().hold(1).pass(1000).fail().pass(24)
  t.equal(scene.sent.length, 1)
  scene.pass(1).fail().pass(50).fail().pass(100)
  t.match(scene.sent, [
    { at: 1000, endpoint: a },
    { at: 1025, endpoint: b },
    { at: 1075, endpoint: c },
    { at: 1175, endpoint: a },
  ])
  for (let failures = 0; failures < 20; failures++) scene.fail().pass(150)
  t.ok(
    scene.sent.every(({ at }, index) => index === 0 || at - (scene.sent[index - 1]?.at ?? 0) <= 150),
    'up to a tenth of the TTL, of which half is drawn here',
  )
})

t.test('the backoff has full jitter: it lasts from zero to its bound', async (t) => {
  let drawn = 0
  const scene = new RenewalHarness({ random: () => drawn }).hold(1).pass(1000).fail()
  t.equal(scene.last.at, 1000, 'nothing')
  t.equal(scene.sent.length, 2)
  drawn = 0.999
  scene.fail().pass(99)
  t.equal(scene.sent.length, 2)
  scene.pass(1)
  t.equal(scene.sent.length, 3)
})

t.test('an error that does not end the lease, or a response about another lease, counts as a failure', async (t) => {
  const others = [
    { status: 503, body: { code: 'no_leader' } },
    { status: 400, body: { code: 'invalid_request' } },
    { status: 500, body: { code: 'internal' } },
    { status: 404, body: {} },
    { status: 412, body: '<html>' },
    { status: 200, body: null },
    { status: 200, body: { token: 2, validForMs: 9000 } },
    { status: 200, body: { token: 1, validForMs: '9000' } },
    { status: 200, body: { token: 1, validForMs: -1 } },
    { status: 200, body: { renewed: [{ session: 's-1', validForMs: 9000 }], gone: [] } },
  ]
  for (const other of others) {
    const scene = new RenewalHarness().hold(1).pass(1000).respond(other).pass(25)
    t.same(scene.messages, [], JSON.stringify(other))
    t.match(scene.sent, [{ endpoint: a }, { endpoint: b }])
  }
  const sessions = new RenewalHarness().hold(1, { what: session(1) }).pass(1000)
  for (const body of [
    { token: 1, validForMs: 9000 },
    { renewed: [{ session: 's-2', validForMs: 9000 }], gone: ['s-3'] },
  ]) {
    sessions.respond({ body }).pass(100)
  }
  t.same(sessions.messages, [])
  t.equal(sessions.sent.length, 3)
})

t.test('if an idle connection was closed, the renewal is retried at once at the same endpoint', async (t) => {
  const scene = new RenewalHarness().hold(1).pass(1000).fail({ wasStale: true })
  t.match(scene.sent, [
    { at: 1000, endpoint: a },
    { at: 1000, endpoint: a },
  ])
})

t.test('a lease is lost a margin before its deadline, once, and is not renewed any more', async (t) => {
  const scene = new RenewalHarness().hold(1).pass(1000).fail({ why: 'no route' }).pass(1839)
  t.same(scene.lost, [])
  const { length } = scene.sent
  scene.pass(5000)
  t.match(scene.messages, [{ kind: 'lost', id: 1, why: { kind: 'deadline', lastFailure: 'no route' }, at: 2840 }])
  t.equal(scene.sent.length, length)
  t.same(scene.killedAt, [])
})

t.test('the margin is a twentieth of the TTL, at least 50 ms and at most a second', async (t) => {
  for (const [ttlMs, at] of [
    [1000, 950],
    [10_000, 9500],
    [60_000, 59_000],
  ] as const) {
    const scene = new RenewalHarness({ random: () => 0.999 }).hold(1, { ttlMs, validForMs: ttlMs }).pass(ttlMs)
    t.match(scene.messages, [{ kind: 'lost', at }])
  }
})

t.test('with onLost kill or exit, the process is killed just before the deadline', async (t) => {
  for (const onLost of ['kill', 'exit'] as const) {
    const scene = new RenewalHarness().hold(1, { onLost }).pass(2974)
    t.same(scene.lost, [1])
    t.same(scene.killedAt, [])
    scene.pass(100)
    t.same(scene.killedAt, [2975])
  }
  const renewed = new RenewalHarness().hold(1, { onLost: 'kill' }).pass(1000).respond().pass(2974)
  t.same(renewed.killedAt, [])
  renewed.pass(1)
  t.same(renewed.killedAt, [3975], 'a renewal postpones it')
})

t.test('the deadline of a forgotten lease does not kill the process, even if the lease was lost', async (t) => {
  const scene = new RenewalHarness().hold(1, { onLost: 'kill' }).pass(2900).take({ kind: 'forget', id: 1 }).pass(1000)
  t.same(scene.lost, [1])
  t.same(scene.killedAt, [])
  t.equal(scene.sleepMs, Infinity)
})

t.test('a lease that its holder has given up is not renewed, but still kills the process in time', async (t) => {
  const scene = new RenewalHarness().hold(1, { onLost: 'kill' }).pass(500).take({ kind: 'givenUp', id: 1 }).pass(3000)
  t.same(scene.sent, [])
  t.same(scene.messages, [])
  t.same(scene.killedAt, [2975])
})

t.test('a lease with an unknown endedBy value is lost at once, and the reason includes that value', async (t) => {
  const scene = new RenewalHarness().hold(1).pass(1000)
  scene.respond({ status: 412, body: { code: 'token_stale', endedBy: 'broken' } })
  t.match(scene.messages, [{ kind: 'lost', id: 1, why: { kind: 'ended', code: 'token_stale', endedBy: 'broken' } }])
})

t.test('an error with an unknown code leaves a lease held until its deadline', async (t) => {
  const scene = new RenewalHarness().hold(1).pass(1000)
  scene.respond({ status: 403, body: { code: 'not_allowed' } }).pass(25)
  t.equal(scene.last.endpoint, b, 'another node is asked')
  scene.pass(3000)
  t.match(scene.messages, [{ kind: 'lost', why: { kind: 'deadline', lastFailure: 'not_allowed' }, at: 2840 }])
})

t.test('when a node says that a lease has ended, it is lost at once', async (t) => {
  const stale = { status: 412, body: { code: 'token_stale', endedBy: 'expired' } }
  const scene = new RenewalHarness().hold(1, { onLost: 'kill' }).pass(1000).respond(stale)
  t.match(scene.messages, [{ kind: 'lost', id: 1, why: { kind: 'ended', code: 'token_stale', endedBy: 'expired' } }])
  t.same(scene.killedAt, [1000], 'and the process is killed')
  const exits = new RenewalHarness().hold(1, { onLost: 'exit' }).pass(1000).respond(stale).pass(149)
  t.same(exits.killedAt, [])
  exits.pass(1)
  t.same(exits.killedAt, [1150], 'onLost exit gives the process a margin to exit by itself')

  const sessions = new RenewalHarness()
    .hold(1, { what: session(1) })
    .hold(2, { what: session(2) })
    .pass(1000)
  sessions.respond({ body: { renewed: [{ session: 's-2', validForMs: 2990 }], gone: ['s-1'] } })
  t.match(sessions.messages, [
    { kind: 'lost', id: 1, why: { code: 'session_ended' } },
    { kind: 'renewed', leases: [{ id: 2 }] },
  ])
})

t.test('forgetting a lease cancels its renewal in flight, and no more follow', async (t) => {
  const scene = new RenewalHarness().hold(1).pass(1000).take({ kind: 'forget', id: 1 })
  t.same(scene.canceled, [1])
  scene
    .respond({ renewal: 1, body: { token: 1, validForMs: 2990 } })
    .fail({ renewal: 1 })
    .pass(10_000)
  t.equal(scene.sent.length, 1)
  t.same(scene.messages, [])
})

t.test('if one session of a batch is forgotten, the response still renews the others', async (t) => {
  const scene = new RenewalHarness()
    .hold(1, { what: session(1) })
    .hold(2, { what: session(2) })
    .pass(1000)
  scene.take({ kind: 'forget', id: 1 })
  t.same(scene.canceled, [])
  t.same(scene.sent.map(namesIn), [['s-1', 's-2']])
  t.match(scene.respond().messages, [{ kind: 'renewed', leases: [{ id: 2 }] }])
  t.equal(scene.state.awaited, 0)
})

t.test('a lease is lost after a suspension that is longer than its TTL', async (t) => {
  const scene = new RenewalHarness().hold(1).pass(500)
  scene.suspendedMs = 10_000
  t.same(scene.lost, [])
  scene.pass(100)
  t.same(scene.lost, [1], 'although the monotonic clock stood still')
})

t.test('a suspension that is shorter than the TTL makes the renewal due', async (t) => {
  const scene = new RenewalHarness().hold(1).pass(100)
  scene.suspendedMs = 2000
  scene.pass(100)
  t.match(scene.sent, [{ at: 200 }])
})

t.test('renewals go to the leader that a response names, unless that address has failed', async (t) => {
  const scene = new RenewalHarness().hold(1).pass(1000).respond({ leader: c }).pass(1000)
  t.equal(scene.last.endpoint, c)
  scene.fail().pass(25)
  t.equal(scene.last.endpoint, a)
  scene.respond({ leader: c }).pass(1000)
  t.equal(scene.last.endpoint, a)
  const alone = new RenewalHarness({ endpoints: [a] }).hold(1).pass(1000).respond({ leader: b }).pass(1000)
  t.equal(alone.last.endpoint, b, 'also if it is not among the endpoints')
  alone.fail().pass(25)
  t.equal(alone.last.endpoint, a)
  for (const leader of ['file:///etc', 'nonsense', 'http://x/path', 'http://[', 'http://x:99999']) {
    t.equal(new RenewalHarness().hold(1).pass(1000).respond({ leader }).pass(1000).last.endpoint, a, leader)
  }
  const own = new RenewalHarness({ followLeader: false }).hold(1).pass(1000).respond({ leader: c }).pass(1000)
  t.equal(own.last.endpoint, a)
})

t.test('a client with https endpoints does not follow a leader hint to http', async (t) => {
  const secure = { endpoints: ['https://a', 'https://b'] }
  const renewedAfter = (leader: string): string =>
    new RenewalHarness(secure).hold(1).pass(1000).respond({ leader }).pass(1000).last.endpoint
  t.equal(renewedAfter('http://b'), 'https://a')
  t.equal(renewedAfter('https://c'), 'https://c')
})

t.test('when renewals fail, the holder is told once, while a third of the TTL is left', async (t) => {
  const scene = new RenewalHarness().hold(1).pass(1000).respond().pass(1000)
  t.same(scene.lateAt, [])
  scene.fail().pass(800)
  t.same(scene.lateAt, [])
  scene.pass(200)
  t.equal(scene.lateAt.length, 1)
  scene.respond().pass(500)
  t.same(scene.lost, [])
  t.equal(scene.lateAt.length, 1)
})

t.test("a response from another cluster at the leader's address is ignored", async (t) => {
  const scene = new RenewalHarness({ endpoints: [a] }).hold(1).pass(1000)
  scene.respond({ cluster: 'ours', leader: b }).pass(1000)
  t.equal(scene.last.endpoint, b)
  const { length } = scene.messages
  const stale = { status: 412, body: { code: 'token_stale' } }
  scene.respond({ ...stale, cluster: 'theirs' }).pass(25)
  t.equal(scene.messages.length, length)
  t.equal(scene.last.endpoint, a)
  scene.respond({ cluster: 'ours', leader: b }).pass(1000)
  t.equal(scene.last.endpoint, a)
})

t.test('many locks are renewed 64 at a time, and a silent endpoint does not hold up the others', async (t) => {
  const scene = new RenewalHarness()
  for (let id = 1; id <= 100; id++) scene.hold(id, { what: lock(id), ttlMs: 30_000 })
  scene.pass(10_000)
  t.equal(scene.sent.length, 64)
  scene.respond({ renewal: 5, body: { token: 5, validForMs: 29_000 } })
  t.equal(scene.sent.length, 65)
  scene.pass(2000)
  t.ok(
    scene.sent.slice(65).every(({ endpoint }) => endpoint !== a),
    'the silent endpoint is avoided',
  )
  // Every response frees a slot for another renewal.
  const answered = new Set([5])
  for (let at = 0; at < scene.sent.length; at++) {
    const sent = scene.sent[at]
    const token = Number(/\d+$/.exec(namesIn(sent ?? { path: '', body: null })[0] ?? '')?.[0])
    if (sent === undefined || sent.endpoint === a) continue
    answered.add(token)
    scene.respond({ renewal: sent.renewal, body: { token, validForMs: 29_000 } })
  }
  t.equal(answered.size, 100)
  t.equal(scene.state.renewals.size, 64, 'only those at the silent endpoint are open')
})

t.test('600 locks are kept even if there are too many to renew all in each third of their TTL', async (t) => {
  // 40 renewals a second are enough for 400 locks. All locks start at once, and those that are not renewed within 18 s
  // after the first is due are lost.
  for (const count of [600, 1200]) {
    const scene = new RenewalHarness()
    for (let id = 1; id <= count; id++) scene.hold(id, { what: lock(id), ttlMs: 30_000 })
    for (let answered = 0; scene.now < 60_000; scene.pass(25)) {
      const sent = scene.sent[answered]
      if (sent === undefined) continue
      answered++
      const token = Number(/\d+$/.exec(namesIn(sent)[0] ?? '')?.[0])
      scene.respond({ renewal: sent.renewal, body: { token, validForMs: 29_900 } })
    }
    const kept = count - scene.lost.length
    t.ok(kept >= 600, `${kept} of ${count}`)
  }
})

t.test('a lost lease is removed, and sets no more timers', async (t) => {
  const scene = new RenewalHarness().hold(1).pass(2850)
  t.same(scene.lost, [1])
  scene.pass(100)
  t.equal(scene.state.leases.size, 0)
  t.equal(scene.sleepMs, Infinity)
})

t.test('a new lease does not delay a renewal that is due for another', async (t) => {
  const scene = new RenewalHarness().hold(1).pass(1000)
  // Two events arrive before the state machine acts: a failure, and a new lease that is far from due.
  const { instant, state, last } = scene
  handleEvent(state, { kind: 'failed', renewal: last.renewal, failure: { why: 'refused', wasStale: true } }, instant)
  const lease = { id: 2, what: lock(2), ttlMs: 60_000, valid: { from: instant, ms: 59_000 }, onLost: 'abort' } as const
  handleEvent(state, { kind: 'hold', lease }, instant)
  scene.act()
  t.same(namesIn(scene.last), ['token 1'])
  t.equal(scene.sent.length, 2)
})

t.test('a renewal counts as overdue before its hedge is sent', async (t) => {
  const [first, hedge] = new RenewalHarness({ endpoints: [a] }).hold(1).pass(1400).sent
  t.ok(first && hedge && first.at + first.overdueMs < hedge.at)
})
