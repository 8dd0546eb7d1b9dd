import t from 'tap'
import { HoldfastError } from '../../../../src/client/types/errors.ts'
import { problem } from '../../../support/client/virtual-environment.ts'
import type { ScriptedResult } from '../../../support/client/virtual-environment.ts'
import { a, endpointsTried, b, c, endpoints, heldGrant, released, start } from './scripted-endpoints.ts'

t.test('a call fails over from an endpoint that refuses, disconnects, hangs or sends garbage', async (t) => {
  for (const bad of [{ fails: 'refused' }, { fails: 'lost' }, { fails: 'bad_answer' }, 'silence'] as const) {
    const { world, operations } = start(({ endpoint }) => (endpoint === c ? released : bad))
    await world.run(operations.release(heldGrant))
    t.same(endpointsTried(world), [a, b, c])
    t.ok(world.nowMs < 10_000, 'in good time')
    t.equal(world.pendingTimers, 0, 'no timer is left')
  }
})

t.test('later calls start at an endpoint that did not fail', async (t) => {
  const { world, operations } = start(({ endpoint }) => (endpoint === a ? { fails: 'refused' } : released))
  await world.run(operations.release(heldGrant))
  for (let n = 0; n < 4; n++) await world.run(operations.release(heldGrant))
  t.equal(endpointsTried(world).filter((endpoint) => endpoint === a).length, 1)
})

t.test('if all endpoints are down, a call fails as unreachable at its timeout, not earlier', async (t) => {
  for (const timeoutMs of [300, 1500, 5000]) {
    const { world, operations } = start(() => ({ fails: 'refused' }), { timeoutMs })
    await t.rejects(world.run(operations.release(heldGrant)), {
      code: 'unreachable',
      message: /a:7101: refused; .*c:7101: refused/,
    })
    t.ok(world.nowMs > 0.8 * timeoutMs && world.nowMs <= timeoutMs, `${world.nowMs}`)
    t.ok(world.sent.length > 4 && world.sent.length < 30, 'with growing pauses')
  }
})

t.test('an attempt that times out does not hide why the earlier attempts failed', async (t) => {
  const cases = [
    [
      { fails: 'refused' },
      { code: 'unreachable', message: /a:7101: refused, then silent$/, cause: { kind: 'refused' } },
    ],
    [{ fails: 'bad_answer' }, { code: 'bad_answer', message: /a:7101: bad_answer, then silent$/ }],
    [problem(503, 'outcome_unknown'), { code: 'unreachable', message: /a:7101: outcome_unknown: why, then silent$/ }],
    ['silence', { code: 'unreachable', message: /a:7101: silent$/, cause: { kind: 'silent' } }],
  ] as const
  for (const [first, expected] of cases) {
    const { world, operations } = start((_, count) => (count === 0 ? first : 'silence'), { endpoints: [a] })
    await t.rejects(world.run(operations.lock('x')), expected)
  }
})

t.test('if one attempt may have taken effect, the outcome is unknown, even if later ones are refused', async (t) => {
  for (const bad of [{ fails: 'lost' }, { fails: 'bad_answer' }, 'silence', problem(503, 'outcome_unknown')] as const) {
    const { world, operations } = start((_, count) => (count === 0 ? bad : { fails: 'refused' }))
    await t.rejects(world.run(operations.release(heldGrant)), { code: 'outcome_unknown' })
  }
})

t.test('a read has no effect, so it fails as unreachable, never as outcome_unknown', async (t) => {
  const { world, operations } = start(() => 'silence')
  await t.rejects(world.run(operations.lock('x')), { code: 'unreachable' })
})

t.test('a final rejection is thrown without a retry', async (t) => {
  const { world, operations } = start(() => problem(412, 'token_stale', { token: 5, endedBy: 'expired' }))
  await t.rejects(world.run(operations.release(heldGrant)), {
    code: 'token_stale',
    details: { status: 412, token: 5, endedBy: 'expired' },
  })
  t.equal(world.sent.length, 1)
})

t.test('an internal error of the server is not retried', async (t) => {
  const { world, operations } = start(() => problem(500, 'internal'))
  await t.rejects(world.run(operations.release(heldGrant)), { code: 'internal' })
  t.equal(world.sent.length, 1)
})

t.test('an endpoint that sends Retry-After is avoided for that time, and the others are tried', async (t) => {
  const { world, operations } = start(({ endpoint, atMs }) =>
    atMs < 2500 ? problem(503, endpoint === b ? 'overloaded' : 'no_leader') : released,
  )
  await world.run(operations.release(heldGrant))
  const times = new Map(
    endpoints.map((endpoint) => [endpoint, world.sent.filter((sent) => sent.endpoint === endpoint)]),
  )
  for (const [endpoint, sent] of times) {
    const gaps = sent.slice(1).map(({ atMs }, n) => atMs - (sent[n]?.atMs ?? 0))
    t.ok(
      gaps.every((gapMs) => gapMs >= 1000),
      `${endpoint}: ${gaps.join(' ')}`,
    )
  }
  t.same(endpointsTried(world).slice(0, 3), endpoints)
})

t.test('an endpoint with a long Retry-After is skipped while the others fail', async (t) => {
  const { world, operations } = start(({ endpoint }, count) => {
    if (endpoint === a) return { ...problem(503, 'overloaded'), retryAfterMs: 10_000 }
    return count < 6 ? { fails: 'refused' } : released
  })
  await world.run(operations.release(heldGrant))
  t.same(endpointsTried(world), [a, b, c, b, c, b, c])
})

t.test('a leader that responds with outcome_unknown does not get the next attempt', async (t) => {
  const { world, operations } = start((_, count) =>
    count === 1 ? { ...problem(503, 'outcome_unknown'), leader: b } : { ...released, leader: b },
  )
  await world.run(operations.release(heldGrant))
  await world.run(operations.release(heldGrant))
  t.same(endpointsTried(world).slice(0, 2), [a, b])
  t.not(endpointsTried(world)[2], b)
})

t.test('if every Retry-After ends after the timeout, the rejection is thrown at once', async (t) => {
  const { world, operations } = start(() => ({ ...problem(503, 'disk_low'), retryAfterMs: 30_000 }))
  await t.rejects(world.run(operations.release(heldGrant)), { code: 'disk_low', details: { status: 503 } })
  t.ok(world.nowMs < 1000, `${world.nowMs}`)
})

t.test('if an idle connection was closed, the call is retried at once at the same endpoint', async (t) => {
  const stale: ScriptedResult = { fails: 'lost', wasStale: true, afterMs: 0 }
  const { world, operations } = start((_, count) => (count === 1 ? stale : { ...released, leader: b, afterMs: 0 }))
  await world.run(operations.release(heldGrant))
  await world.run(operations.release(heldGrant))
  t.same(endpointsTried(world), [a, b, b])
  t.equal(world.nowMs, 0, 'without a pause')
})

t.test('the backoff between attempts is random, from zero to a bound that doubles up to a second', async (t) => {
  const { world, operations } = start(() => ({ fails: 'refused', afterMs: 0 }), { endpoints: [a] })
  world.randomValues = [0.5, 0.999999]
  await t.rejects(world.run(operations.release(heldGrant)), { code: 'unreachable' })
  const gaps = world.sent.slice(1).map(({ atMs }, n) => Math.round(atMs - (world.sent[n]?.atMs ?? 0)))
  t.same(gaps.slice(0, 8), [25, 25, 100, 100, 400, 400, 1000, 500])
})

t.test('a signal aborts a call before it is sent, while it is in flight, and between attempts', async (t) => {
  const before = start(() => released)
  const reason = new Error('changed my mind')
  await t.rejects(before.world.run(before.operations.release({ ...heldGrant, signal: AbortSignal.abort(reason) })), {
    code: 'aborted',
    cause: reason,
  })
  t.equal(before.world.sent.length, 0)

  for (const answer of ['silence', { fails: 'refused' }] as const) {
    const { world, operations } = start(() => answer, { endpoints: [a] })
    world.randomValues = [0.9]
    const giveUp = new AbortController()
    const call = operations.release({ ...heldGrant, signal: giveUp.signal })
    world.setTimer(10, () => giveUp.abort())
    await t.rejects(world.run(call), { code: 'aborted' })
    t.equal(world.nowMs, 10)
    t.equal(world.sent.length, 1)
    t.equal(world.pendingTimers, 0)
  }
})

t.test('a call that is not idempotent is not retried once it may have taken effect', async (t) => {
  const { world, operations } = start((_, count) => (count < 2 ? problem(503, 'no_leader') : { fails: 'lost' }))
  await t.rejects(world.run(operations.post('/v1/cluster/transfer', {})), { code: 'outcome_unknown' })
  t.equal(world.sent.length, 3)
})

t.test('a call that is not idempotent stays with a slow node, without a probe', async (t) => {
  const { world, operations } = start(({ endpoint }) => ({ status: 200, afterMs: endpoint === a ? 3000 : 1 }))
  await world.run(operations.post('/v1/cluster/transfer', {}))
  t.same(endpointsTried(world), [a])
})

t.test('a write names the cluster and goes to the leader, while a stream does neither', async (t) => {
  const { world, operations } = start(({ isStream }) =>
    isStream === true ? problem(400, 'invalid_request') : { status: 200, cluster: '0af3', leader: c },
  )
  await world.run(operations.get('/v1/cluster'))
  await world.run(operations.post('/v1/cluster/transfer', {}))
  await t.rejects(world.run(operations.events({}, {})), { code: 'invalid_request' })
  t.match(world.sent.slice(1), [
    { endpoint: c, cluster: '0af3' },
    { endpoint: b, cluster: null },
  ])
})

t.test('a response with wrong types, or about another token, counts as a failure', async (t) => {
  const wrong = [
    { lock: 'x', token: 6, ttlMs: 1000, validForMs: 900 },
    { lock: 'x', token: '5', ttlMs: 1000, validForMs: 900 },
    { lock: 'x', token: 5, ttlMs: 1000, validForMs: -1 },
    { lock: 'x', token: 5, ttlMs: 1000, validForMs: 1e300 },
    { lock: 'x', token: 5, ttlMs: 1000 },
    [],
    null,
    'granted',
  ]
  for (const body of wrong) {
    const right = { lock: 'x', token: 5, ttlMs: 1000, validForMs: 990 }
    const { world, operations } = start(({ endpoint }) => ({ status: 200, body: endpoint === b ? right : body }))
    t.match(await world.run(operations.renewLock(heldGrant)), { validForMs: 990 }, JSON.stringify(body))
    t.same(endpointsTried(world), [a, b])
    const alone = start(() => ({ status: 200, body }), { endpoints: [a] })
    await t.rejects(alone.world.run(alone.operations.lock('x')), { code: 'bad_answer' })
  }
})

t.test('a 4xx error with an unknown code is thrown at once, with that code', async (t) => {
  const type = 'urn:holdfast:error:lock_closed'
  const { world, operations } = start(() => problem(409, 'lock_closed', { type, token: 5 }))
  await t.rejects(world.run(operations.release(heldGrant)), {
    code: 'lock_closed',
    message: /^lock_closed: /,
    details: { status: 409, lock: 'x', token: 5 },
  })
  t.equal(world.sent.length, 1)
})

t.test('a 5xx error with an unknown code is retried like an outage', async (t) => {
  const moving = problem(503, 'moving', { type: 'urn:holdfast:error:moving' })
  const { world, operations } = start(({ endpoint }) => (endpoint === a ? moving : released))
  await world.run(operations.release(heldGrant))
  t.same(endpointsTried(world), [a, b])
  const down = start(() => moving)
  await t.rejects(down.world.run(down.operations.release(heldGrant)), { code: 'outcome_unknown', message: /moving/ })
  await t.rejects(down.world.run(down.operations.lock('x')), { code: 'unreachable', message: /moving/ })
})

t.test('unknown enum values and fields in a response are accepted', async (t) => {
  const reader = { session: null, owner: 'r', token: 4, sequence: 3, heldMs: 1, expiresInMs: 9, metadata: null }
  const holders = [{ ...reader, mode: 'shared', fence: 4 }]
  const held = start(() => problem(423, 'lock_held', { holders, queueLength: 0, retry: 'later' }))
  const acquiring = held.operations.acquire({ lock: 'x', waitMs: 0 })
  await t.rejects(held.world.run(acquiring), { code: 'lock_held', details: { holders } })

  const broken = start(() => problem(412, 'token_stale', { token: 5, endedBy: 'broken' }))
  await t.rejects(broken.world.run(broken.operations.release(heldGrant)), {
    code: 'token_stale',
    details: { token: 5, endedBy: 'broken' },
  })

  const body = { lock: 'x', holders, queueLength: 0, queue: [], jobs: [] }
  const shown = start(() => ({ status: 200, body }))
  t.same(await shown.world.run(shown.operations.lock('x')), body)
})

t.test('a detail that this version cannot read is left out of the error', async (t) => {
  const { world, operations } = start(() => problem(423, 'lock_held', { holders: 'many', queueLength: 2 }))
  const error = await world.run(operations.acquire({ lock: 'x', waitMs: 0 })).catch((reason: unknown) => reason)
  t.match(error, { code: 'lock_held' })
  t.same(error instanceof HoldfastError ? error.details : null, { lock: 'x', status: 423, queueLength: 2 })
})

t.test('an error response that is not from Holdfast fails as bad_answer', async (t) => {
  for (const body of [{ code: 'no_such_code', detail: 'x' }, { code: 'token_stale' }, { error: 'not found' }, null]) {
    const { world, operations } = start(() => ({ status: 404, body }))
    await t.rejects(world.run(operations.lock('x')), { code: 'bad_answer' })
  }
})

t.test('validForMs counts from when the successful attempt was sent', async (t) => {
  const body = { lock: 'x', token: 5, ttlMs: 1000, validForMs: 990 }
  const { world, operations } = start(({ endpoint }) =>
    endpoint === a ? 'silence' : { status: 200, body, afterMs: 700 },
  )
  const { sentAt } = await world.run(operations.renewLock(heldGrant))
  t.equal(sentAt.monotonicMs, world.sent.findLast(({ method }) => method === 'POST')?.atMs)
  t.equal(world.nowMs - sentAt.monotonicMs, 700)
})

t.test('time during which the machine was suspended counts towards the timeout', async (t) => {
  const { world, operations } = start(() => ({ fails: 'refused' }), { timeoutMs: 5000 })
  const asleepMs = 3_600_000
  let sleptMs = 0
  Object.assign(world, {
    clock: { now: () => ({ monotonicMs: world.nowMs, sinceBootMs: world.nowMs + sleptMs }) },
  })
  const call = operations.release(heldGrant)
  world.setTimer(100, () => {
    sleptMs = asleepMs
  })
  await t.rejects(world.run(call), { code: 'unreachable' })
  t.ok(world.nowMs < 400, `${world.nowMs}`)
})

t.test('the code of an error narrows the type of its details', async (t) => {
  const error = new HoldfastError('lock_held', 'held', { details: { queueLength: 3 } })
  t.ok(error instanceof HoldfastError)
  t.ok(error instanceof Error)
  t.equal(numberIn(error), 3)
  t.equal(numberIn(new HoldfastError('quota_exceeded', 'full', { details: { max: 8 } })), 8)
})

/** Compiles only if the code narrows the type of the details. */
function numberIn(error: HoldfastError): number | undefined {
  switch (error.code) {
    case 'lock_held':
    case 'wait_timeout':
      return error.details.queueLength
    case 'quota_exceeded':
      return error.details.max
    default:
      return error.details.status
  }
}
