import t from 'tap'
import { ExchangeError } from '../../../../src/client/connections/exchange.ts'
import { Operations } from '../../../../src/client/calls/operations.ts'
import { resolveOptions } from '../../../../src/client/settings/options.ts'
import type { QueuePosition } from '../../../../src/client/types/status.ts'
import type { ClientOptions } from '../../../../src/client/types/locks.ts'
import { granted, problem, stillWaiting, VirtualEnvironment } from '../../../support/client/virtual-environment.ts'
import type { ScriptedResult, SentRequest } from '../../../support/client/virtual-environment.ts'

const endpoints = ['http://a:7101', 'http://b:7101', 'http://c:7101'] as const
const [a] = endpoints
const withdrawn: ScriptedResult = { status: 200, body: { state: 'withdrawn' } }
const ready: ScriptedResult = { status: 200, body: { ready: true } }

const onTrouble = (): void => {}

/** The callback scripts the responses to acquires. All other requests get the responses of a healthy node. */
function start(answer: (request: SentRequest, count: number) => ScriptedResult, options: Partial<ClientOptions> = {}) {
  let count = 0
  const world = new VirtualEnvironment((request) => {
    if (request.path.endsWith('/acquire')) return answer(request, count++)
    return request.method === 'DELETE' ? withdrawn : ready
  })
  world.randomValues = [0]
  const operations = new Operations({
    environment: world,
    options: resolveOptions({ endpoints, onTrouble, ...options }),
  })
  world.randomValues = [0.5]
  const acquires = () => world.sent.filter(({ path }) => path.endsWith('/acquire'))
  const withdrawals = () => world.sent.filter(({ method }) => method === 'DELETE')
  return { world, operations, acquires, withdrawals }
}

t.test('all attempts of an acquire carry one request id, and lead to one grant', async (t) => {
  const { world, operations, acquires, withdrawals } = start((request, count) =>
    count < 3
      ? ((['silence', { fails: 'lost' }, problem(503, 'outcome_unknown')] as const)[count] ?? 'silence')
      : granted(request, 9),
  )
  const grant = await world.run(operations.acquire({ lock: 'a/b', waitMs: 0 }))
  t.match(grant, { token: 9, sequence: 7, ttlMs: 30_000, validForMs: 29_900 })
  t.equal(new Set(acquires().map(({ fields }) => fields['requestId'])).size, 1)
  t.equal(grant.sentAt.monotonicMs, acquires().at(-1)?.atMs)
  t.equal(acquires()[0]?.path, '/v1/locks/a%2Fb/acquire')
  t.equal(withdrawals().length, 0)
  t.equal(world.pendingTimers, 0)
})

t.test("an acquire ignores a response from another cluster at the leader's address", async (t) => {
  const foreign = 'http://127.0.0.1:7101'
  const { world, operations, acquires } = start((request) => {
    const cluster = request.endpoint === foreign ? 'theirs' : 'ours'
    return { ...granted(request), cluster, leader: foreign }
  })
  for (let n = 0; n < 3; n++) await world.run(operations.acquire({ lock: 'x', waitMs: 0 }))
  const asked = acquires().map(({ endpoint }) => endpoint)
  t.equal(asked.filter((endpoint) => endpoint === foreign).length, 1, 'asked once, and its answer ignored')
  t.equal(asked.length, 4)
})

t.test('waitMs counts from the first attempt', async (t) => {
  const { world, operations, acquires } = start((_, count) =>
    count === 0 ? { fails: 'lost', afterMs: 4000 } : problem(423, 'wait_timeout', { holders: [], queueLength: 0 }),
  )
  await t.rejects(world.run(operations.acquire({ lock: 'x', waitMs: 10_000 })), { code: 'wait_timeout' })
  const [first, second] = acquires()
  t.equal(first?.fields['waitMs'], 10_000)
  t.ok(Number(second?.fields['waitMs']) <= 6000 && Number(second?.fields['waitMs']) > 5900)
})

t.test('a retry after waitMs has passed sends waitMs 1, since 0 would mean not to wait at all', async (t) => {
  const { world, operations, acquires } = start((request, count) =>
    count === 0 ? { fails: 'lost', afterMs: 5000 } : granted(request),
  )
  await world.run(operations.acquire({ lock: 'x', waitMs: 3000 }))
  t.equal(acquires()[1]?.fields['waitMs'], 1)
})

t.test('while a request in a session waits, the client polls with the same id until the grant', async (t) => {
  const { world, operations, acquires } = start((request, count) =>
    count < 5 ? stillWaiting(request) : granted(request),
  )
  await world.run(operations.acquire({ lock: 'x', session: 's-1', waitMs: Infinity }))
  t.equal(acquires().length, 6)
  t.equal(new Set(acquires().map(({ fields }) => fields['requestId'])).size, 1)
  t.ok(acquires().every(({ fields }) => fields['waitMs'] === 86_400_000 && !('ttlMs' in fields)))
  t.equal(world.nowMs, 5 * 50_000 + 1, 'no call takes a minute: many proxies would cut it')
})

t.test('a node that responds "still waiting" at once does not cause a busy loop', async (t) => {
  const { world, operations, acquires } = start((request) => ({ ...stillWaiting(request), afterMs: 1 }))
  await t.rejects(world.run(operations.acquire({ lock: 'x', session: 's-1', waitMs: 60_000 })), {
    code: 'outcome_unknown',
  })
  t.ok(acquires().length < 200, `${acquires().length}`)
})

t.test('if a grant ended before its response arrived, the client retries with a new request ID', async (t) => {
  const { world, operations, acquires } = start((request, count) => {
    if (count === 0) return { fails: 'lost' }
    return count === 1 ? problem(409, 'already_released', { token: 4, endedBy: 'unclaimed' }) : granted(request, 8)
  })
  t.match(await world.run(operations.acquire({ lock: 'x', waitMs: 1000 })), { token: 8 })
  const ids = acquires().map(({ fields }) => fields['requestId'])
  t.equal(ids[0], ids[1])
  t.not(ids[1], ids[2])
})

t.test('a response with another request ID or a malformed token is not accepted', async (t) => {
  for (const more of [{ requestId: 'somebody-elses-request' }, { token: '5' }]) {
    const { world, operations, acquires } = start((request, count) => {
      const { status, body } = granted(request)
      return count === 0 ? { status, body: { ...Object(body), ...more } } : granted(request)
    })
    await world.run(operations.acquire({ lock: 'x', waitMs: 0 }))
    t.equal(acquires().length, 2)
  }
})

t.test('a multi-lock accepts only a grant of exactly its locks', async (t) => {
  const grants = [['x'], ['x', 'z'], ['y', 'x'], ['x', 'y', 'z'], ['x', 'y']]
  const { world, operations, acquires } = start(({ fields: { requestId } }, count) => {
    const locks = grants[count]?.map((lock, index) => ({ lock, token: 10 * count + index }))
    return { status: 200, body: { locks, requestId, sequence: 7, ttlMs: 30_000, validForMs: 29_900 } }
  })
  const grant = await world.run(operations.acquire({ lock: 'x', others: ['y'], waitMs: 0 }, { mode: 'exclusive' }))
  t.match(grant, { token: 40, others: [{ lock: 'y', token: 41 }] })
  t.notOk(acquires().some(({ fields }) => 'mode' in fields))
})

t.test('a request that meets an internal error may have been granted, so it is withdrawn', async (t) => {
  const { world, operations, withdrawals } = start(() => problem(500, 'internal'))
  await t.rejects(world.run(operations.acquire({ lock: 'x', waitMs: 0 })), { code: 'internal' })
  t.match(withdrawals(), [{ path: '/v1/locks/x/requests/request-id-number-1' }])
})

t.test('a run whose grant has ended before its confirmation starts over with a new request', async (t) => {
  const world = new VirtualEnvironment((request, count) => {
    if (request.method === 'DELETE') return withdrawn
    if (request.path.endsWith('/confirm')) return problem(409, 'token_stale')
    if (count > 0) return problem(409, 'already_done')
    return { status: 200, body: { ...Object(granted(request).body), run: 'today', attempt: 1, mustConfirm: true } }
  })
  const operations = new Operations({ environment: world, options: resolveOptions({ endpoints, onTrouble }) })
  await t.rejects(world.run(operations.acquire({ lock: 'x', waitMs: 0 }, { once: 'today' })), { code: 'already_done' })
  t.match(world.sent, [
    { fields: { requestId: 'request-id-number-1' } },
    { path: '/v1/locks/x/confirm' },
    { path: '/v1/locks/x/requests/request-id-number-1' },
    { fields: { requestId: 'request-id-number-2' } },
  ])
})

t.test('onQueued is called again only if the position has changed', async (t) => {
  const positions = [3, 3, 1, 1]
  const { world, operations } = start((request, count) => {
    const waiting = stillWaiting(request)
    const position = positions[count]
    return position === undefined ? granted(request) : { ...waiting, body: { ...Object(waiting.body), position } }
  })
  const reported: (number | null)[] = []
  const onQueued = ({ position }: QueuePosition): void => void reported.push(position)
  await world.run(operations.acquire({ lock: 'x', waitMs: 200_000, onQueued }))
  t.same(reported, [3, 1])
})

t.test('a queued request without onQueued causes no warning', async (t) => {
  const warnings = t.capture(process, 'emitWarning')
  const { world, operations } = start((request, count) => (count === 0 ? stillWaiting(request) : granted(request)))
  await world.run(operations.acquire({ lock: 'x', waitMs: 200_000 }))
  t.same(warnings.calls, [])
})

t.test('a poll that was left open at a slow node outlasts retries that reach no node', async (t) => {
  const { world, operations } = start((request, count) => (count < 2 ? { fails: 'refused' } : granted(request)))
  const canceledAfterAttempts: number[] = []
  const cancel = (): void => void canceledAfterAttempts.push(world.sent.length)
  const exchange = world.exchange.bind(world)
  world.exchange = () => {
    world.exchange = exchange
    return Promise.reject(new ExchangeError('lost', 'no response to a ping', { mayBeDone: true, cancel }))
  }
  await world.run(operations.acquire({ lock: 'x', waitMs: 60_000 }))
  t.same(canceledAfterAttempts, [3])
})

t.test('an acquire that is aborted before its response arrives is withdrawn', async (t) => {
  for (const session of [undefined, 's-1']) {
    const { world, operations, acquires, withdrawals } = start(() => 'silence')
    const giveUp = new AbortController()
    world.setTimer(500, () => giveUp.abort())
    const call = operations.acquire({ lock: 'x', session, waitMs: 10_000, signal: giveUp.signal })
    await t.rejects(world.run(call), { code: 'aborted' })
    t.equal(world.nowMs, 500)
    t.same(await world.run(operations.resources.endAll({ timeoutMs: 1000 })), [])
    const id = String(acquires()[0]?.fields['requestId'])
    const query = session === undefined ? '' : `?session=${session}`
    t.same(
      withdrawals().map(({ path }) => path),
      [`/v1/locks/x/requests/${id}${query}`],
    )
    t.equal(world.pendingTimers, 0)
  }
})

t.test('an acquire is withdrawn if it timed out, or was rejected after an earlier attempt was lost', async (t) => {
  const late = start(() => 'silence', { timeoutMs: 2000 })
  await t.rejects(late.world.run(late.operations.acquire({ lock: 'x', waitMs: 1000 })), { code: 'outcome_unknown' })
  t.ok(late.world.nowMs <= 3000)
  await late.world.run(late.operations.resources.endAll({ timeoutMs: 1000 }))
  t.equal(late.withdrawals().length, 1)

  const refused = start((_, count) => (count === 0 ? { fails: 'lost' } : problem(423, 'lock_held', { holders: [] })))
  await t.rejects(refused.world.run(refused.operations.acquire({ lock: 'x', waitMs: 0 })), { code: 'lock_held' })
  await refused.world.run(refused.operations.resources.endAll({ timeoutMs: 1000 }))
  t.equal(refused.withdrawals().length, 1)
})

t.test('an acquire is not withdrawn if no node can have received it, or if it got a response', async (t) => {
  const down = start(() => ({ fails: 'refused' }))
  await t.rejects(down.world.run(down.operations.acquire({ lock: 'x', waitMs: 0 })), { code: 'unreachable' })
  const held = start(() => problem(423, 'lock_held', { holders: [], queueLength: 2 }))
  await t.rejects(held.world.run(held.operations.acquire({ lock: 'x', waitMs: 0 })), {
    code: 'lock_held',
    details: { holders: { length: 0 }, queueLength: 2 },
  })
  const polled = start((request, count) => (count === 0 ? stillWaiting(request) : problem(423, 'wait_timeout')))
  await t.rejects(polled.world.run(polled.operations.acquire({ lock: 'x', session: 's-1', waitMs: 90_000 })), {
    code: 'wait_timeout',
  })
  const early = start((request) => granted(request))
  const call = early.operations.acquire({ lock: 'x', waitMs: 0, signal: AbortSignal.abort() })
  await t.rejects(early.world.run(call), { code: 'aborted' })
  t.equal(early.world.sent.length, 0)
  for (const { world, withdrawals } of [down, held, polled]) {
    await world.pass(20_000)
    t.equal(withdrawals().length, 0)
  }
})

t.test('however an acquire ends, it leaves no timer and no listener on the signal', async (t) => {
  const ends = [problem(500, 'internal'), problem(423, 'lock_held'), { fails: 'lost' }, 'silence', 'granted'] as const
  for (const end of ends) {
    const { world, operations } = start((request) => (end === 'granted' ? granted(request) : end))
    let listeners = 0
    const signal = {
      aborted: false,
      addEventListener: () => void listeners++,
      removeEventListener: () => void listeners--,
    }
    const call = operations.acquire({ lock: 'x', waitMs: 500, timeoutMs: 2000, signal })
    await world.run(call.catch(() => null))
    await world.run(operations.resources.endAll({ timeoutMs: 1000 }))
    t.equal(listeners, 0)
    t.equal(world.pendingTimers, 0)
  }
})

t.test('an abort between two polls withdraws the wait, too', async (t) => {
  const giveUp = new AbortController()
  const { world, operations, withdrawals } = start((request) => {
    giveUp.abort()
    return stillWaiting(request)
  })
  const call = operations.acquire({ lock: 'x', session: 's-1', waitMs: 90_000, signal: giveUp.signal })
  await t.rejects(world.run(call), { code: 'aborted' })
  await world.run(operations.resources.endAll({ timeoutMs: 1000 }))
  t.equal(withdrawals().length, 1)
})

t.test('settled() reports requests that could not be withdrawn, except those that have expired by then', async (t) => {
  const lost = () => {
    const world = new VirtualEnvironment(() => 'silence')
    const operations = new Operations({
      environment: world,
      options: resolveOptions({ endpoints, onTrouble, timeoutMs: 1000 }),
    })
    return { world, operations }
  }
  const first = lost()
  await t.rejects(first.world.run(first.operations.acquire({ lock: 'x', waitMs: 0 })), { code: 'outcome_unknown' })
  t.same(await first.world.run(first.operations.resources.endAll({ timeoutMs: 300 })), [{ what: 'request', name: 'x' }])
  t.ok(first.world.nowMs <= 1400, `${first.world.nowMs}`)
  t.equal(first.world.pendingTimers, 0, 'no more attempts')

  const second = lost()
  await t.rejects(second.world.run(second.operations.acquire({ lock: 'x', waitMs: 0 })), { code: 'outcome_unknown' })
  await second.world.pass(31_000)
  t.same(await second.world.run(second.operations.resources.endAll({ timeoutMs: 300 })), [])
})

t.test('if opening a session is aborted, the client resends the request and closes the session', async (t) => {
  const opened: ScriptedResult = { status: 200, body: { session: 's-7', ttlMs: 5000, validForMs: 4900 } }
  let posts = 0
  const world = new VirtualEnvironment(({ method }) => {
    if (method === 'DELETE') return { status: 204 }
    return posts++ === 0 ? 'silence' : opened
  })
  const operations = new Operations({ environment: world, options: resolveOptions({ endpoints, onTrouble }) })
  const giveUp = new AbortController()
  world.setTimer(100, () => giveUp.abort())
  await t.rejects(world.run(operations.openSession({ ttlMs: 5000, name: 'n', signal: giveUp.signal })), {
    code: 'aborted',
  })
  t.same(await world.run(operations.resources.endAll({ timeoutMs: 1000 })), [])
  t.same(world.sent[0]?.body, { supportsRevoke: true, ...Object(world.sent[1]?.body) }, 'with the same request id')
  t.same(world.sent.at(-1)?.path, '/v1/sessions/s-7')
})

t.test('a waiter fails over from a hung node in time to keep its queue position', async (t) => {
  let hangsFromMs = Infinity
  const world = new VirtualEnvironment((request) => {
    const { endpoint, path, atMs } = request
    if (endpoint === a && (path.endsWith('/acquire') || atMs >= hangsFromMs)) return 'silence'
    return path === '/readyz' ? ready : { ...granted(request), afterMs: 40_000 }
  })
  world.randomValues = [0]
  const operations = new Operations({ environment: world, options: resolveOptions({ endpoints, onTrouble }) })
  const call = operations.acquire({ lock: 'x', waitMs: 200_000 })
  hangsFromMs = 42_000
  await world.run(call)
  const [first, second] = world.sent.filter(({ path }) => path.endsWith('/acquire'))
  t.equal(first?.endpoint, a)
  t.not(second?.endpoint, a)
  t.ok(Number(second?.atMs) < hangsFromMs + 10_000, `${second?.atMs}`)
  t.equal(second?.fields['requestId'], first?.fields['requestId'])
  t.equal(world.pendingTimers, 0)
})

t.test('a node that keeps serving calls is not probed', async (t) => {
  const { world, operations } = start((request, count) => ({ ...granted(request), afterMs: 150 * (count + 1) }), {
    endpoints: [a],
  })
  await world.run(Promise.all(Array.from({ length: 20 }, () => operations.acquire({ lock: 'x', waitMs: 9000 }))))
  t.equal(world.sent.length, 20)
})

t.test('a leader whose machine is gone delays calls by about half a second', async (t) => {
  let isGone = false
  const world = new VirtualEnvironment((request) => {
    if (isGone && request.endpoint === a) return 'silence'
    if (request.path === '/readyz') return ready
    const answer = request.path.endsWith('/acquire') ? granted(request) : { status: 200, body: { lock: 'x', token: 1 } }
    return { ...answer, leader: a }
  })
  const operations = new Operations({ environment: world, options: resolveOptions({ endpoints, onTrouble }) })
  const calls = [
    () => operations.release({ lock: 'x', token: 1 }),
    () => operations.acquire({ lock: 'x', waitMs: 60_000 }),
    () => operations.acquire({ lock: 'x', waitMs: 0 }),
  ]
  for (const call of calls) {
    isGone = false
    world.nowMs += 100_000
    await world.run(operations.release({ lock: 'x', token: 1 }))
    await world.run(operations.release({ lock: 'x', token: 1 }))
    t.equal(world.sent.at(-1)?.endpoint, a)
    isGone = true
    const before = world.nowMs
    await world.run(Promise.resolve<unknown>(call()))
    t.ok(world.nowMs - before < 600, `${world.nowMs - before} ms`)
  }
})

t.test('a wait without a session uses long polls', async (t) => {
  const { world, operations, acquires } = start((request) =>
    Number(request.fields['waitMs']) > 60_000 ? stillWaiting(request) : { ...granted(request), afterMs: 20_000 },
  )
  await world.run(operations.acquire({ lock: 'x', waitMs: 150_000 }))
  const polls = acquires().map(({ fields }) => fields['pollMs'])
  t.same(polls, [50_000, 50_000, undefined], 'the last call may take the rest of the wait')
  t.ok(acquires().every(({ timeoutMs }) => timeoutMs < 60_000))
})

t.test('waits at one node share one readiness probe, whose interval grows to five seconds', async (t) => {
  const { world, operations } = start((request) => ({ ...granted(request), afterMs: 40_000 }), {
    endpoints: [a],
  })
  const calls = Array.from({ length: 50 }, () => operations.acquire({ lock: 'x', waitMs: 100_000 }))
  await world.run(Promise.all(calls))
  const probes = world.sent.filter(({ path }) => path === '/readyz').length
  t.equal(probes, 5 + 6, 'five in the first 6.2 s')
})

t.test('invalid options are rejected before anything is sent', async (t) => {
  const { world, operations } = start((request) => granted(request))
  const wrong = [
    { lock: '' },
    { lock: '..' },
    { lock: 'a\u0000' },
    { lock: '\ud800' },
    { lock: 'x'.repeat(513) },
    { waitMs: -1 },
    { waitMs: Number.NaN },
    { waitMs: 240_001 },
    { ttlMs: 999 },
    { ttlMs: 1000.5 },
    { timeoutMs: 0 },
    { owner: 'x'.repeat(257) },
    { owner: '\ufeffx' },
    { session: 'a b' },
    { metadata: { big: 1n } },
    { metadata: { text: 'x'.repeat(5000) } },
  ]
  for (const options of wrong) {
    const call = operations.acquire({ lock: 'x', waitMs: 0, ...options }, options)
    await t.rejects(call, { code: 'invalid_option' }, Object.keys(options).join())
  }
  await t.rejects(operations.lock('.'), { code: 'invalid_option' })
  await t.rejects(operations.get('no slash'), { code: 'invalid_option' })
  t.equal(world.sent.length, 0)
  for (const wrongEndpoints of [[], ['nowhere'], ['http://'], ['ftp://a'], ['http://a/?b'], ['http://u:p@a']]) {
    t.throws(() => resolveOptions({ endpoints: wrongEndpoints }), { code: 'invalid_option' })
  }
  t.same(resolveOptions({ endpoints: ['http://A:80/', 'http://a', 'https://[::1]:7'] }).endpoints, [
    'http://a',
    'https://[::1]:7',
  ])
})
