import { asToken } from '../../../../src/base/ids.ts'
import { viewLock } from '../../../../src/lockfsm/views/queries.ts'
import { lockNamed, Table } from '../table.ts'
import { eventsOf } from '../mirror.ts'
import t from 'tap'

t.test('B116 only the exact token of the current holder releases or renews a lock', async (t) => {
  const table = new Table()
  const first = table.hold({ ttlMs: 1_000 })
  table.at(1_000)
  const second = table.hold({ ttlMs: 60_000 })
  for (const token of [first.token, second.token + 1, 0, -1, 0.5, NaN, 2 ** 53]) {
    t.match(table.release(token), { kind: 'rejected', code: 'token_stale' })
    t.match(table.renewGrant(token), { kind: 'rejected', code: 'token_stale' })
    t.equal(table.holder(), second.token)
  }
  t.match(table.release(second.token, { lock: 'y' }), { code: 'token_stale', endedBy: 'unknown' })
  t.same(table.release(second.token), { kind: 'released', lock: 'x', token: second.token })
  t.equal(table.holder(), null)
})

t.test("B106 a renewal that follows the grant's expiry in the log is rejected", async (t) => {
  const table = new Table()
  const { token } = table.hold({ ttlMs: 1_000 })
  const session = table.open(1_000)
  table.at(1_000)
  t.match(table.renewGrant(token), { code: 'token_stale', endedBy: 'expired' })
  t.same(table.renew(session), { kind: 'sessionsRenewed', renewals: [{ session, rejection: 'session_ended' }] })
})

t.test('a renewal sets the deadline from now on, with the new TTL if one is given', async (t) => {
  const table = new Table()
  const { token } = table.hold({ ttlMs: 10_000 })
  table.at(9_999)
  t.same(table.renewGrant(token), { kind: 'grantRenewed', lock: 'x', token, ttlMs: 10_000, validForMs: 9_974 })
  t.match(table.renewGrant(token, { ttlMs: 20_000 }), { ttlMs: 20_000, validForMs: 19_949 })
  table.at(29_998)
  t.match(table.renewGrant(token), { ttlMs: 20_000 }, 'the new TTL is kept')
  table.at(49_997)
  t.equal(table.holder(), token)
  table.at(49_998)
  t.equal(table.holder(), null)
})

t.test('a renewal never makes a deadline earlier', async (t) => {
  const table = new Table()
  const { token } = table.hold({ ttlMs: 10_000 })
  t.match(table.renewGrant(token, { ttlMs: 1_000 }), { ttlMs: 1_000, validForMs: 9_974 })
  table.at(9_999)
  t.equal(table.holder(), token)
  t.match(table.renewGrant(token), { ttlMs: 1_000, validForMs: 996 })
})

t.test(
  "a session's grant is renewed only by the session, and released by its token alone or with the session",
  async (t) => {
    const table = new Table()
    const session = table.open()
    const other = table.open()
    const first = table.hold({ session })
    t.same(table.renewGrant(first.token), { kind: 'rejected', code: 'held_by_session', session })
    t.match(table.release(first.token, { session: other }), { code: 'token_stale', endedBy: 'unknown' })
    t.equal(table.holder(), first.token)
    t.equal(table.release(first.token).kind, 'released')
    const second = table.hold({ session })
    t.equal(table.release(second.token, { session }).kind, 'released')
    const third = table.hold()
    t.match(table.release(third.token, { session }), { code: 'token_stale' }, 'a grant without a session matches none')
  },
)

t.test('a retried release succeeds again for at least 60 s, even if the session is closed', async (t) => {
  const table = new Table()
  table.at(9_999)
  const session = table.open()
  const { token } = table.hold({ session })
  table.release(token)
  table.close(session)
  table.at(69_999)
  t.same(table.release(token), { kind: 'released', lock: 'x', token, repeated: true })
  t.match(table.release(token, { lock: 'y' }), { code: 'token_stale' })
  t.match(table.renewGrant(token), { code: 'token_stale', endedBy: 'released' })
  table.at(70_000)
  t.match(table.release(token), { code: 'token_stale', endedBy: 'unknown' })
})

t.test('each grant has a higher token than all before it, whatever its lock', async (t) => {
  const table = new Table()
  const tokens: number[] = []
  for (let round = 0; round < 20; round += 1) {
    const { token } = table.hold({ lock: `l${round % 3}` })
    tokens.push(token)
    table.release(token, { lock: `l${round % 3}` })
    if (round % 5 === 0) table.reload()
  }
  t.same(
    tokens,
    Array.from({ length: 20 }, (_, index) => index + 1),
  )
})

const lock = lockNamed('x')
const proclaim = (table: Table, token: number, metadata: string, revision: number | null = null) =>
  table.send({ kind: 'proclaim', lock, token: asToken(token), metadata, revision }).result
const shown = ({ state }: Table) => viewLock(state, lock).holders.map(({ metadata }) => metadata)

t.test('a holder changes its own metadata, and a retry of its acquire does not undo that', async (t) => {
  const table = new Table()
  const asked = { mode: 'shared', metadata: 'old' } as const
  const { token, requestId } = table.hold(asked)
  table.hold(asked)
  t.same(proclaim(table, token, 'new'), { kind: 'proclaimed', lock, token, revision: 1 })
  t.match(eventsOf(table.state), [{ type: 'changed', holder: { token, metadata: 'new' } }])
  t.equal(table.hold({ requestId, ...asked }).token, token)
  t.same(shown(table), ['new', 'old'])
})

t.test('H59 a delayed proclaim does not restore an earlier value, and a retry is idempotent', async (t) => {
  const table = new Table()
  const { token } = table.hold()
  proclaim(table, token, 'first', 1)
  proclaim(table, token, 'second', 2)
  table.reload()
  t.match(proclaim(table, token, 'first', 1), { code: 'revision_stale', revision: 2 })
  t.match(proclaim(table, token, 'other', 2), { code: 'revision_stale', revision: 2 })
  t.match(proclaim(table, token, 'second', 2), { kind: 'proclaimed', revision: 2 })
  t.same([eventsOf(table.state), shown(table)], [[], ['second']])
})

t.test('a proclaim after the highest possible revision is rejected', async (t) => {
  const table = new Table()
  const { token } = table.hold()
  proclaim(table, token, 'last', Number.MAX_SAFE_INTEGER)
  t.match(proclaim(table, token, 'beyond'), { code: 'revision_stale' })
})

t.test('neither a former holder nor the token of a cooldown can proclaim', async (t) => {
  const table = new Table()
  const { token } = table.hold({ ttlMs: 1000, lockDelayMs: 1000 })
  table.at(1000)
  t.match(proclaim(table, token, 'late'), { code: 'token_stale', endedBy: 'expired' })
  t.match(proclaim(table, table.holder() ?? 0, 'rest'), { code: 'token_stale' })
  t.same(shown(table), [null])
})

t.test('in a full table a value can change, but not grow', async (t) => {
  const table = new Table()
  const { token } = table.hold()
  proclaim(table, token, 'short')
  table.send({ kind: 'nodeCapacity', memoryBytes: 1, shortage: null })
  t.match(proclaim(table, token, 'long'.repeat(100)), { code: 'quota_exceeded', limit: 'memory' })
  t.match(proclaim(table, token, 'other'), { kind: 'proclaimed', revision: 2 })
})
