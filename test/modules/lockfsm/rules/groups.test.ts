// Tests the records by which the lock table remembers partition groups.
import t from 'tap'
import { asLockName } from '../../../../src/base/ids.ts'
import { beginDelta, takeDelta } from '../../../../src/lockfsm/checkpoint/delta.ts'
import { groupsPerIdentityMax } from '../../../../src/lockfsm/rules/groups.ts'
import { addGroup } from '../../../../src/lockfsm/state/groups.ts'
import { takeSequence } from '../../../../src/lockfsm/state/state.ts'
import { viewGroup } from '../../../../src/lockfsm/views/partitions.ts'
import { Table } from '../table.ts'

/** Joins the group as a worker does, and publishes each metadata in turn. */
function join(table: Table, group: string, ...published: readonly string[]): void {
  const session = table.open(1000)
  const { lock, token } = table.hold({ session, lock: `${group}/workers/${session}` })
  for (const metadata of published) table.send({ kind: 'proclaim', lock, token, metadata, revision: null })
}

const sized = (partitions: number) => JSON.stringify({ partitions })
const sizeOf = ({ state }: Table, group: string) => viewGroup(state, asLockName(group)).partitionCount
const retire = (table: Table, group: string) => table.send({ kind: 'retireGroup', group: asLockName(group) })

for (const version of [6, 7])
  t.test(`at version ${version}, a group ${version === 7 ? 'outlasts' : 'ends with'} its workers`, async (t) => {
    const table = new Table({ version }).as('ann')
    join(table, 'orders', sized(4), sized(6))
    table.at(2000)
    table.reload()
    t.equal(sizeOf(table, 'orders'), version === 7 ? 6 : 0)
    if (version === 7) retire(table, 'orders')
    t.same([sizeOf(table, 'orders'), table.state.liveBytes], [0, 0])
  })

t.test('only a member lock with a list of partitions registers a group', async (t) => {
  const table = new Table()
  join(table, 'odd', '{', 'null', '7', '{"partitions":"4"}')
  join(table, '', sized(4))
  const { lock, token } = table.hold({ session: table.open(), lock: 'other/workers/1' })
  table.send({ kind: 'proclaim', lock, token, metadata: sized(4), revision: null })
  t.equal(table.state.groups.byName.size, 0)
})

t.test('a checkpoint stores a group when its size changes, and removes it when it is retired', async (t) => {
  const table = new Table()
  const changed = () =>
    takeDelta(table.state)
      .take(100)
      .flatMap((change) => ('record' in change && change.record.kind === 'group' ? [change.kind] : []))
  join(table, 'orders', sized(4))
  beginDelta(table.state)
  join(table, 'orders', sized(4))
  t.same(changed(), [])
  join(table, 'orders', sized(5), sized(6))
  t.same(changed(), ['put', 'remove'])
  retire(table, 'orders')
  t.same(changed(), ['remove'])
})

t.test("an identity with too many groups loses its oldest, and not another identity's", async (t) => {
  const table = new Table().as('ann')
  join(table, 'orders', sized(1))
  for (let index = 0; index < groupsPerIdentityMax; index++) {
    const name = asLockName(`batch-${index}`)
    const sequence = takeSequence(table.state)
    addGroup(table.state, { kind: 'group', sequence, name, partitions: 1, identity: 'bob' })
  }
  join(table.as('bob'), 'new', sized(1))
  table.at(2000)
  t.same(
    ['orders', 'batch-0', 'batch-1', 'new'].map((group) => sizeOf(table, group)),
    [1, 0, 1, 1],
  )
})
