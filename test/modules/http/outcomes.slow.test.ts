// Tests how a node's results map to HTTP responses, including results that a healthy node never produces.
import t from 'tap'
import { asIndex, asLockName, asRequestId, asSequence, asSessionId, asToken } from '../../../src/base/ids.ts'
import { createLog } from '../../../src/telemetry/log.ts'
import type { RejectionDetails } from '../../../src/lockfsm/state/outcome.ts'
import type { CommandResult } from '../../../src/node/commands/submission.ts'
import type { ReadRequest } from '../../../src/node/calls/read-rounds.ts'
import type { ReplaceResult } from '../../../src/node/operators/replacements.ts'
import { acquire, eventually, get, isProblem, lockPath, post, remove } from '../../support/http/calling.ts'
import { serveReplica } from '../../support/http/one-member.ts'
import type { ErrorCode } from '../../../src/api/errors.ts'

let answer: CommandResult = { kind: 'unknown' }
const app = await serveReplica({
  call: (request) => {
    request.respond(answer)
    return () => t.fail('an answered call is not abandoned')
  },
  read: (request) => request.noLeader(),
})
t.teardown(() => app.close())

const requestId = 'r-0123456789abcdef'
const outcome = (result: Extract<CommandResult, { kind: 'outcome' }>['result']): CommandResult => ({
  kind: 'outcome',
  index: asIndex(42),
  result,
})
const rejection = (refused: RejectionDetails): CommandResult => outcome({ kind: 'rejected', ...refused })

t.test('errors distinguish calls that were not done from those that may have been', async (t) => {
  answer = { kind: 'notDone', code: 'no_leader' }
  isProblem(t, await acquire(app, 'a', { requestId }), 'no_leader', { requestId })
  isProblem(t, await post(app, '/v1/sessions', { requestId }), 'no_leader', { requestId })
  isProblem(t, await remove(app, '/v1/sessions/s-1'), 'no_leader')
  answer = { kind: 'notDone', code: 'overloaded' }
  isProblem(t, await acquire(app, 'a', { requestId }), 'overloaded', { requestId })
  answer = { kind: 'notDone', code: 'disk_low' }
  isProblem(t, await acquire(app, 'a', { requestId }), 'disk_low', { requestId })
  answer = { kind: 'unknown' }
  isProblem(t, await acquire(app, 'a', { requestId }), 'outcome_unknown', { requestId })
  isProblem(t, await post(app, lockPath('a', 'release'), { token: 1 }), 'outcome_unknown', { requestId: undefined })
})

t.test('an outcome_unknown error includes the request id that the server has generated', async (t) => {
  answer = { kind: 'unknown' }
  isProblem(t, await acquire(app, 'a'), 'outcome_unknown', { requestId: /^r-[0-9a-f]{32}$/ })
})

t.test('a detached attempt of a request without a session gets outcome_unknown', async (t) => {
  answer = outcome({ kind: 'detached', requestId: asRequestId(requestId) })
  const detached = await acquire(app, 'a', { requestId })
  isProblem(t, detached, 'outcome_unknown', { requestId })
  t.equal(detached.headers['holdfast-index'], '42')
})

t.test('a request in a session gets its queue position when its poll ends', async (t) => {
  const place = { sequence: asSequence(5), position: 2, queueLength: 3 }
  answer = outcome({
    kind: 'stillWaiting',
    lock: asLockName('a'),
    session: asSessionId('s-1'),
    requestId: asRequestId('x'),
    ...place,
  })
  const { status, body } = await acquire(app, 'a', { session: 's-1', requestId: 'x', waitMs: 1000, pollMs: 0 })
  t.equal(status, 202)
  t.same(body, { lock: 'a', session: 's-1', requestId: 'x', ...place })
})

const holder = {
  session: null,
  owner: 'o',
  mode: 'exclusive',
  token: asToken(8),
  sequence: asSequence(9),
  heldMs: 10,
  expiresInMs: 11,
  metadata: '{"a":1}',
} as const
const id = asRequestId(requestId)
const refusals: readonly (readonly [ErrorCode, RejectionDetails, Readonly<Record<string, unknown>>])[] = [
  ['session_unknown', { code: 'session_unknown', session: asSessionId('s-1') }, { session: 's-1' }],
  ['session_ended', { code: 'session_ended', session: asSessionId('s-1') }, { session: 's-1' }],
  [
    'lock_held',
    { code: 'lock_held', requestId: id, holders: [holder], queueLength: 3 },
    { requestId, holders: [{ ...holder, token: undefined, metadata: { a: 1 } }], queueLength: 3 },
  ],
  [
    'wait_timeout',
    { code: 'wait_timeout', requestId: id, holders: [], queueLength: 0 },
    { requestId, holders: [], queueLength: 0 },
  ],
  [
    'already_released',
    { code: 'already_released', requestId: id, token: asToken(8), endedBy: 'unclaimed' },
    { token: undefined, endedBy: 'unclaimed' },
  ],
  ['request_cancelled', { code: 'request_cancelled', requestId: id }, { requestId }],
  ['request_mismatch', { code: 'request_mismatch', requestId: id, field: 'lock' }, { requestId, field: 'lock' }],
  ['held_by_session', { code: 'held_by_session', session: asSessionId('s-1') }, { session: 's-1' }],
  ['token_stale', { code: 'token_stale', token: asToken(8), endedBy: 'expired' }, { token: 8, endedBy: 'expired' }],
  [
    'quota_exceeded',
    { code: 'quota_exceeded', limit: 'waitersPerLock', max: 20_000 },
    { limit: 'waitersPerLock', max: 20_000 },
  ],
  // A command that arrived too late had no effect. It has no error code of its own.
  ['no_leader', { code: 'too_old' }, {}],
  ['overloaded', { code: 'deferred' }, {}],
]

t.test('every rejection is returned with its code, status and details', async (t) => {
  for (const [code, refused, more] of refusals) {
    answer = rejection(refused)
    isProblem(t, await acquire(app, 'a', { requestId }), code, more)
  }
})

t.test('a read without a leader is rejected, unless it may be stale', async (t) => {
  isProblem(t, await get(app, '/v1/locks/a'), 'no_leader')
  isProblem(t, await post(app, lockPath('a', 'check'), { token: 1 }), 'no_leader')
  t.equal((await get(app, '/v1/locks/a?consistency=stale')).status, 200)
})

t.test('at most 10,000 reads wait at once, and completed ones no longer count', async (t) => {
  const reads: ReadRequest[] = []
  const busy = await serveReplica({ read: (request) => void reads.push(request) })
  t.teardown(() => busy.close())
  const asked = Array.from({ length: 10_000 }, () => get(busy, '/v1/locks/a'))
  await eventually(() => (reads.length === 10_000 ? true : null))
  isProblem(t, await get(busy, '/v1/locks/a'), 'overloaded')
  t.equal((await get(busy, '/v1/locks/a?consistency=stale')).status, 200)
  t.match((await get(busy, '/metrics')).text, /^holdfast_reads_open 10000$/m)
  for (const [position, read] of reads.splice(0).entries()) {
    if (position % 2 === 0) read.ready()
    else read.noLeader()
  }
  const statuses = new Set((await Promise.all(asked)).map(({ status }) => status))
  t.same(statuses, new Set([200, 503]))
  t.match((await get(busy, '/metrics')).text, /^holdfast_reads_open 0$/m)
})

t.test('every kind of failed leadership transfer has its own error code', async (t) => {
  for (const [result, code] of [
    ['timedOut', 'outcome_unknown'],
    ['noLeader', 'no_leader'],
    ['unknownMember', 'invalid_request'],
  ] as const) {
    const other = await serveReplica({ transfer: ({ done }) => done(result) })
    isProblem(t, await post(other, '/v1/cluster/transfer', { to: 'n1' }), code)
    await other.close()
  }
})

const newDisk = '0123456789abcdef0123456789abcdef'

t.test('a member replacement succeeds, or fails with the reason', async (t) => {
  let said: ReplaceResult = 'done'
  const asked: unknown[] = []
  const app = await serveReplica({
    replace: ({ done, ...call }) => {
      asked.push(call)
      done(said)
    },
  })
  t.teardown(() => app.close())
  const replace = (body: unknown) => post(app, '/v1/cluster/members/n2/replace', body)
  const done = await replace({ incarnation: newDisk })
  t.same([done.status, done.body], [200, { member: 'n2', incarnation: newDisk }])
  t.same(asked, [{ member: 'n2', diskId: newDisk }])
  for (const [result, code] of [
    ['unknownMember', 'not_found'],
    ['underWay', 'replacement_under_way'],
    ['transferring', 'no_leader'],
    ['takingOver', 'no_leader'],
    ['noLeader', 'no_leader'],
    ['unknown', 'outcome_unknown'],
  ] as const) {
    said = result
    isProblem(t, await replace({ incarnation: newDisk }), code)
  }
  asked.length = 0
  for (const body of [
    {},
    { incarnation: 'x' },
    { incarnation: newDisk.toUpperCase() },
    { incarnation: newDisk, by: 1 },
  ]) {
    isProblem(t, await replace(body), 'invalid_request')
  }
  t.same(asked, [], 'an invalid body is refused before the node is asked')
})

t.test('an internal error is logged under an id, and the client gets only that id', async (t) => {
  const lines: unknown[][] = []
  const log = Object.assign(Object.create(createLog('n1', 'silent')), {
    error: (...line: unknown[]) => void lines.push(line),
  })
  const broken = await serveReplica(
    {
      call: () => {
        throw new Error('a secret of the server')
      },
      read: () => {
        throw new Error('a secret of the server')
      },
    },
    log,
  )
  t.teardown(() => broken.close())
  for (const failed of [
    await acquire(broken, 'a', { metadata: { password: 'x' } }),
    await get(broken, '/v1/locks/a'),
  ]) {
    isProblem(t, failed, 'internal', { instance: /^urn:uuid:[0-9a-f-]{36}$/ })
    t.notMatch(failed.text, 'secret')
    const line = lines.shift()
    t.match(line, [{ instance: failed.body.instance, err: { message: 'a secret of the server' } }, /this is a bug/])
    t.notMatch(JSON.stringify(line), 'password')
  }
})
