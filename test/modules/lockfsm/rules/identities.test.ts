// Tests how the lock table stores the replicated identities and the last uses of keys.
import t from 'tap'
import { takeDelta } from '../../../../src/lockfsm/checkpoint/delta.ts'
import { keyUsesMax } from '../../../../src/lockfsm/rules/identities.ts'
import { Table } from '../table.ts'

const set = (table: Table, replaces: number, document: string) =>
  table.send({ kind: 'setIdentities', replaces, document }).result
const use = (table: Table, ids: readonly string[], at: number) => table.send({ kind: 'recordKeyUses', ids, at })

t.test('a document replaces only the revision that it was computed from, and survives a restart', async (t) => {
  const table = new Table()
  t.has(set(table, 0, 'first'), { isApplied: true })
  t.has(set(table, 0, 'rival'), { isApplied: false })
  t.has(set(table, 2, 'early'), { isApplied: false })
  t.has(set(table, 1, 'second'), { isApplied: true })
  table.reload()
  t.same(table.state.identities, { kind: 'identities', revision: 2, document: 'second' })
})

t.test('a table of version 6 stores neither record, which its members could not load', async (t) => {
  const table = new Table({ version: 6 })
  set(table, 0, 'first')
  use(table, ['a'], 1)
  t.same([table.state.identities, table.state.keyUses], [null, null])
})

t.test('a checkpoint has the document only after it has changed', async (t) => {
  const table = new Table()
  const written = () =>
    takeDelta(table.state)
      .take(100)
      .flatMap((change) => (change.kind === 'put' && change.record.kind === 'identities' ? change.record.document : []))
  set(table, 0, 'first')
  t.same([written(), written()], [['first'], []])
  set(table, 1, 'second')
  t.same(written(), ['second'])
})

t.test('the latest report of each key is kept, and the oldest reports make room', async (t) => {
  const table = new Table()
  use(table, ['a', 'b'], 9)
  use(table, ['a', 'a'], 5)
  t.same(table.state.keyUses?.uses, [
    { id: 'b', at: 9 },
    { id: 'a', at: 5 },
  ])
  use(
    table,
    Array.from({ length: keyUsesMax - 1 }, (_, at) => `k${at}`),
    10,
  )
  t.has(table.state.keyUses?.uses, { length: keyUsesMax, 0: { id: 'a' } })
})
