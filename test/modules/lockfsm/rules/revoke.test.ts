import t from 'tap'
import { asLockName, asSessionId, asToken } from '../../../../src/base/ids.ts'
import { takenListedMax } from '../../../../src/lockfsm/rules/taken-grants.ts'
import type { Result } from '../../../../src/lockfsm/state/outcome.ts'
import { checkToken, viewLock } from '../../../../src/lockfsm/views/queries.ts'
import { viewSession } from '../../../support/lockfsm/view-session.ts'
import { eventsOf } from '../mirror.ts'
import { openSession, Table } from '../table.ts'

const day = 86_400_000

class RevokingTable extends Table {
  revoke({ lock = 'x', token = null as number | null, mayRevokeAnySession = true } = {}): Result {
    const named = { lock: asLockName(lock), token: token === null ? null : asToken(token) }
    return this.send({ kind: 'revokeLock', ...named, reason: 'stuck', mayRevokeAnySession }).result
  }

  break(lock = 'x'): Result {
    return this.send({ kind: 'breakLock', lock: asLockName(lock), token: null, reason: 'now' }).result
  }

  /** Opens a session with a TTL of 30 s and `supportsRevoke`. */
  openSupporting(): string {
    const { time, nextSequence } = this.state
    this.send(openSession({ requestId: `open-${nextSequence}`, submittedAt: time, supportsRevoke: true }))
    return `s-${nextSequence}`
  }

  renewal(session: string): Readonly<Record<string, unknown>> {
    const result = this.renew(session)
    return result.kind === 'sessionsRenewed' ? { ...result.renewals[0] } : {}
  }

  check(token: number) {
    return checkToken(this.state, { lock: asLockName('x'), token: asToken(token) })
  }
}

t.test('S5 a revoked grant cannot be renewed, and passes on exactly at the deadline of its last renewal', async (t) => {
  const table = new RevokingTable()
  const { token } = table.hold({ requestId: 'first' })
  const next = table.acquire({ waitMs: day })
  table.at(10_000)
  table.renewGrant(token)
  table.at(15_000)
  t.match(table.revoke(), { revoked: 1, endsInMs: 25_000, holders: [{ token, revoked: true }], sessionCount: 0 })
  t.match(eventsOf(table.state), [{ type: 'revoked', reason: 'stuck', endedBy: null }])
  table.reload()
  t.match(table.renewGrant(token, { ttlMs: day }), { code: 'token_stale', endedBy: 'revoked', reason: 'stuck' })
  t.match(table.hold({ requestId: 'first' }), { token, validForMs: 24_936 }, 'a retry promises no more')
  table.at(39_999)
  t.match(table.check(token), { valid: true, holders: [{ revoked: true, reason: 'stuck', endsInMs: 1 }] })
  table.at(40_000)
  t.match(eventsOf(table.state), [{ type: 'expired', endedBy: 'revoked', reason: 'stuck' }, { type: 'granted' }])
  t.match(table.lastResult(next), { kind: 'granted' })
  t.match(table.check(token), { valid: false, endedBy: 'revoked', reason: 'stuck' })
})

t.test('a revocation that names a token can be retried, and never hits a later holder', async (t) => {
  const table = new RevokingTable()
  const { token } = table.hold()
  table.acquire({ waitMs: day })
  t.same(table.revoke({ token }), table.revoke({ token }))
  t.same(eventsOf(table.state), [], 'the retry has no event')
  table.release(token)
  t.match(table.revoke({ token }), { code: 'token_stale', endedBy: 'released' })
  t.match(table.renewGrant(table.holder() ?? NaN), { kind: 'grantRenewed' })
})

t.test('the lock delay follows a revoked grant only if it was not released; a minimum hold always does', async (t) => {
  const table = new RevokingTable()
  const released = table.hold({ lock: 'released', lockDelayMs: 5_000 })
  const short = table.hold({ lock: 'short', minHoldMs: 20_000 })
  table.hold({ lock: 'kept', lockDelayMs: 5_000 })
  for (const lock of ['released', 'short', 'kept']) table.revoke({ lock })
  table.release(released.token, { lock: 'released' })
  table.release(short.token, { lock: 'short' })
  t.equal(table.holder('released'), null)
  t.match(table.acquire({ lock: 'short' }).result, {
    holders: [{ mode: 'resting', expiresInMs: 20_000, revoked: undefined }],
  })
  t.match(table.revoke({ lock: 'short' }), { revoked: 0 }, 'a cooldown has no holder to revoke')
  table.at(30_000)
  t.match(table.acquire({ lock: 'kept' }).result, { holders: [{ mode: 'resting', expiresInMs: 5_000 }] })
})

t.test('revoking one holder of a semaphore or one lock of a multi-lock leaves the others alone', async (t) => {
  const table = new RevokingTable()
  const first = table.hold({ limit: 2 })
  const second = table.hold({ limit: 2 })
  const both = table.hold({ lock: 'a', others: ['b'] })
  table.revoke({ token: first.token })
  table.revoke({ lock: 'b' })
  t.match(table.renewGrant(second.token), { kind: 'grantRenewed' })
  t.match(table.renewGrant(both.token, { lock: 'a' }), { kind: 'grantRenewed' })
  t.match(table.renewGrant(both.token + 1, { lock: 'b' }), { endedBy: 'revoked' })
  t.match(table.acquire({ limit: 2 }).result, { code: 'lock_held' }, 'the revoked permit is still in use')
  t.match(table.revoke(), { revoked: 2 })
})

t.test('a revoked run can still be finished, and otherwise goes to the next attempt', async (t) => {
  const table = new RevokingTable()
  table.hold({ once: 'monday' })
  const second = table.acquire({ once: 'monday', waitMs: day })
  table.revoke()
  table.at(30_000)
  t.match(table.lastResult(second), { kind: 'granted', attempt: 2 })
  table.revoke()
  table.release(table.holder() ?? NaN)
  t.match(table.acquire({ once: 'monday' }).result, { code: 'already_done' })
})

t.test(
  'H72 a session that has not declared support is revoked as a whole, and keeps its grants until its deadline',
  async (t) => {
    const table = new RevokingTable()
    const session = table.open(30_000, 'opening')
    const [, other] = ['x', 'y'].map((lock) => table.hold({ lock, session }))
    table.hold({ lock: 'z', ttlMs: day })
    const wait = table.acquire({ lock: 'z', session, waitMs: day })
    table.at(10_000)
    t.match(table.revoke(), { endsInMs: 20_000, sessionCount: 1, sessions: [{ session, requests: 2 }] })
    t.match(table.lastResult(wait), { code: 'session_ended' })
    t.same(
      eventsOf(table.state).map(({ type, lock }) => `${type} ${lock}`),
      ['revoked x', 'left z', 'revoked y'],
    )
    table.reload()
    const revoked = { revoked: true, reason: 'stuck' }
    t.same(table.renewal(session), { session, rejection: 'session_ended', ...revoked })
    t.match(table.acquire({ lock: 'new', session }).result, { code: 'session_ended', ...revoked })
    t.match(table.send(openSession({ requestId: 'opening', submittedAt: 10_000 })).result, { code: 'session_ended' })
    table.at(29_999)
    t.equal(table.holder('y'), other?.token)
    table.at(30_000)
    t.match(table.renewGrant(other?.token ?? NaN, { lock: 'y' }), { endedBy: 'revoked', reason: 'stuck' })
  },
)

t.test(
  'H72 a session that has declared support is renewed without the revoked grant, and the renewal lists it',
  async (t) => {
    const table = new RevokingTable()
    const session = table.openSupporting()
    const { token } = table.hold({ session, requestId: 'first' })
    const other = table.hold({ lock: 'y', session })
    t.match(table.revoke(), { sessionCount: 0 })
    for (const time of [10_000, 29_999]) {
      table.at(time)
      table.reload()
      t.has(table.renewal(session), {
        validForMs: 29_924,
        lost: 1,
        taken: [{ token, endedBy: 'revoked', reason: 'stuck' }],
      })
    }
    t.match(table.hold({ session, requestId: 'first' }), { validForMs: 0 }, 'a retry promises no more')
    table.at(30_000)
    t.same([table.holder('x'), table.holder('y')], [null, other.token])
    t.match(table.renewal(session), { lost: 1, taken: undefined })
  },
)

t.test(
  'a renewal lists a grant until its holder releases it, and says when a break follows the revocation',
  async (t) => {
    const table = new RevokingTable()
    const session = table.openSupporting()
    const [x, y, z] = ['x', 'y', 'z'].map((lock) => table.hold({ lock, session }).token)
    for (const lock of ['x', 'y', 'z']) table.revoke({ lock })
    table.release(x ?? NaN, { session })
    table.break('y')
    table.release(z ?? NaN, { lock: 'z' })
    t.same(table.renewal(session)['taken'], [
      { token: y, endedBy: 'broken', reason: 'now' },
      { token: z, endedBy: 'released' },
    ])
    t.match(table.renewal(session), { lost: 3 })
  },
)

t.test('a full list never drops a revoked grant, and one more revocation revokes the whole session', async (t) => {
  const table = new RevokingTable()
  const session = table.openSupporting()
  const tokens = Array.from({ length: takenListedMax }, () => table.hold({ session, mode: 'shared' }).token)
  for (const lock of ['before', 'after', 'last']) table.hold({ lock, session })
  table.break('before')
  t.match(table.revoke(), { revoked: takenListedMax, sessionCount: 0 })
  t.match(viewLock(table.state, asLockName('last')).holders, [{ revokesSession: true }])
  table.break('after')
  t.same(
    table.renewal(session)['taken'],
    tokens.map((token) => ({ token, endedBy: 'revoked', reason: 'stuck' })),
  )
  t.match(table.revoke({ lock: 'last' }), { sessionCount: 1 })
})

t.test('an operator of one lock cannot revoke the other locks of a session through it', async (t) => {
  const table = new RevokingTable().as('ann')
  const session = table.open()
  const [, other] = ['x', 'y'].map((lock) => table.hold({ lock, session }))
  t.match(table.as('bob').revoke({ mayRevokeAnySession: false }), { code: 'forbidden', session })
  t.match(table.as('ann').renewal(session), { validForMs: Number })
  table.release(other?.token ?? NaN, { lock: 'y', session })
  t.match(table.as('bob').revoke({ mayRevokeAnySession: false }), { revoked: 1, sessionCount: 1 })
})

t.test('the client of a revoked session hands its locks over by closing it', async (t) => {
  const table = new RevokingTable()
  const session = table.openSupporting()
  const { token } = table.hold({ session, lockDelayMs: 5_000 })
  const next = table.acquire({ waitMs: day })
  table.send({ kind: 'revokeRenewals', session: asSessionId(session), reason: null })
  t.same(table.renewal(session), { session, rejection: 'session_ended', revoked: true })
  t.match(table.check(token), { valid: true, holders: [{ revoked: true, endsInMs: 30_000 }] })
  table.close(session)
  t.match(table.lastResult(next), { kind: 'granted' })
})

t.test('a holder shows whether its revocation would end its whole session', async (t) => {
  const table = new RevokingTable()
  table.hold({ lock: 'alone', session: table.openSupporting() })
  table.hold({ lock: 'with-session', session: table.open() })
  const revokesSession = (lock: string) => viewLock(table.state, asLockName(lock)).holders[0]?.revokesSession
  t.same([revokesSession('alone'), revokesSession('with-session')], [undefined, true])
})

t.test('a session shows which of its grants are revoked', async (t) => {
  const table = new RevokingTable()
  const session = table.openSupporting()
  for (const lock of ['x', 'y']) table.hold({ lock, session })
  table.revoke()
  t.match(viewSession(table.state, asSessionId(session)), {
    holds: [
      { lock: 'x', revoked: true },
      { lock: 'y', revoked: undefined },
    ],
  })
})
