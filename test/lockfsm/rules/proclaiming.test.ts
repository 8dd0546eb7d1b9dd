import t from 'tap'
import { asToken } from '../../../src/base/ids.ts'
import { viewLock } from '../../../src/lockfsm/views.ts'
import { lockNamed, Table } from '../table.ts'
import { eventsOf } from '../mirror.ts'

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
