// Tests the guarantee checks with responses that the log later contradicts, and with logs that honor them.
import t from 'tap'
import { asClusterVersion, asRequestId, asToken } from '../../../../src/base/ids.ts'
import type { SessionId, Token } from '../../../../src/base/ids.ts'
import { lockNamed, sessionNamed } from '../../../modules/lockfsm/table.ts'
import { GuaranteeChecks } from './guarantees.ts'
import { ObservedTable } from './observed-table.ts'

function fixture(): { table: ObservedTable; checks: GuaranteeChecks } {
  const table = new ObservedTable()
  const checks = new GuaranteeChecks(table.state, table.lifetimes)
  table.watch = (entry) => checks.entryApplied(entry)
  return { table, checks }
}

const notFound = { index: 1, state: 'none' } as const
const grant = (token: Token, until: number) => ({ token, session: null, until })
const life = (session: SessionId, until: number) => ({ token: null, session, until })

t.test('S3 a response with a token that was never granted is detected', async (t) => {
  const { table, checks } = fixture()
  checks.checkValidUntil(grant(table.hold().token, 1000))
  t.throws(() => checks.checkValidUntil(grant(asToken(7), 1000)), /^S3: nobody was ever granted the answered token 7/)
})

t.test('S3 a response with a session that was never opened is detected', async (t) => {
  const { table, checks } = fixture()
  checks.checkValidUntil(life(sessionNamed(table.open()), 1000))
  t.throws(
    () => checks.checkValidUntil(life(sessionNamed('s-9'), 1000)),
    /^S3: the answered session s-9 was never opened/,
  )
})

t.test('S5 a grant that ends before its guaranteed time is detected; one that ends at that time passes', async (t) => {
  const { table, checks } = fixture()
  const { token } = table.hold({ ttlMs: 1000 })
  table.at(1000)
  checks.checkValidUntil(grant(token, 1000))
  t.throws(
    () => checks.checkValidUntil(grant(token, 1001)),
    /^S5: token 1 ended at 1000.0 ms, promised until 1001.0 ms/,
  )
})

t.test('S5 a session that ends before its guaranteed time is detected', async (t) => {
  const { table, checks } = fixture()
  const session = sessionNamed(table.open(1000))
  table.at(1000)
  checks.checkValidUntil(life(session, 1000))
  t.throws(() => checks.checkValidUntil(life(session, 1001)), /^S5: session s-1 ended at 1000.0 ms/)
})

t.test('S5 a grant in a session is guaranteed only for as long as both last', async (t) => {
  const { table, checks } = fixture()
  const session = sessionNamed(table.open(1000))
  const { token } = table.hold({ session })
  table.at(1000)
  t.throws(() => checks.checkValidUntil({ token, session, until: 1001 }), /^S5: token 1 ended/)
})

t.test('S5 a grant or session that its client ends may end early', async (t) => {
  const { table, checks } = fixture()
  const { token } = table.hold()
  table.release(token)
  checks.checkValidUntil(grant(token, 30_000))
  t.not(table.lifetimes.grants.get(token)?.ended, null)
})

t.test('S3 an acknowledged release that did not happen is detected', async (t) => {
  const { table, checks } = fixture()
  const { token } = table.hold()
  t.throws(() => checks.released(token), /^S3: token 1 was answered as released, but holds/)
  table.release(token)
  checks.released(token)
})

t.test('S3 an acknowledged closing of a session that did not happen is detected', async (t) => {
  const { table, checks } = fixture()
  const session = table.open()
  t.throws(() => checks.sessionClosed(sessionNamed(session)), /^S3: session s-1 was answered as closed, but lives/)
  table.close(session)
  checks.sessionClosed(sessionNamed(session))
})

t.test('S4 a canceled request that is granted before its tombstone expires is detected', async (t) => {
  const { table, checks } = fixture()
  const requestId = 'cancelled-0000000'
  const name = { lock: lockNamed('x'), session: null, requestId: asRequestId(requestId) }
  table.hold({ requestId })
  t.throws(
    () => checks.cancelled(name, notFound),
    /^S4: request cancelled-0000000 was answered as cancelled, but is granted/,
  )
  table.cancel(requestId)
  checks.cancelled(name, notFound)
  const again = fixture()
  again.checks.cancelled(name, notFound)
  t.throws(() => again.table.hold({ requestId }), /^S4: request cancelled-0000000 .* but is granted/)
})

t.test('S4 a canceled request may be retried once its tombstone has expired', async (t) => {
  const { table, checks } = fixture()
  const requestId = 'cancelled-0000000'
  checks.cancelled({ lock: lockNamed('x'), session: null, requestId: asRequestId(requestId) }, notFound)
  table.at(50_000)
  t.equal(table.hold({ requestId }).token, 1)
})

t.test('S4 only a cancellation with a revoked key may be overtaken by its request', async (t) => {
  const requestId = 'cancelled-0000000'
  const name = { lock: lockNamed('x'), session: null, requestId: asRequestId(requestId) }
  const overtake = (
    response: Parameters<GuaranteeChecks['cancelled']>[1],
    key: { limit: number | null } = { limit: 0 },
  ) => {
    const { table, checks } = fixture()
    table.state.version = asClusterVersion(6)
    table.as('ann', key).cancel(requestId)
    checks.cancelled(name, response)
    // The tombstone of a valid key does not apply to another identity, whose request stands in for one that overtakes it.
    return table.as('bob').hold({ requestId }).token
  }
  t.equal(overtake(notFound), 1)
  t.throws(() => overtake(notFound, { limit: 1000 }), /^S4: /, 'the key is valid')
  t.throws(() => overtake({ ...notFound, index: 2 }), /^S4: /, 'the response belongs to another cancellation')
  t.throws(() => overtake({ ...notFound, state: 'withdrawn' }), /^S4: /, 'the cancellation found the request')
})
