import { fc } from '../../support/fast-check.ts'
import t from 'tap'
import { asNodeId, asRequestId, asProcessEpoch } from '../../../src/base/ids.ts'
import { diskReplaced, epochOf } from '../../../src/lockfsm/rules/epochs.ts'
import { Table } from '../table.ts'

const [n1, n2] = [asNodeId('n1'), asNodeId('n2')]

t.test("on a node's first disk, epochs are the numbers of its process starts", async (t) => {
  const { state } = new Table()
  t.equal(epochOf(state, n2, 1), 1)
  t.equal(epochOf(state, n2, 57), 57)
})

t.test(
  'H24 a new disk counts its starts from 1 again, but its epochs are higher than all of the old disk',
  async (t) => {
    const table = new Table()
    const before = {
      ...table.numbered({ kind: 'nodeStarted' }, 'n2'),
      commandId: { node: n2, epoch: asProcessEpoch(57), number: 9 },
    }
    table.entry(null, [before])
    table.entry(null, [diskReplaced(table.state, n2)])
    const first = epochOf(table.state, n2, 1)
    t.ok(first > 2 ** 40, `${first}`)
    t.equal(epochOf(table.state, n2, 2), first + 1)
    t.equal(epochOf(table.state, n1, 1), 1, 'other nodes are not affected')
    table.entry(null, [diskReplaced(table.state, n2)])
    t.ok(epochOf(table.state, n2, 1) > 2 * 2 ** 40, 'and again')
  },
)

t.test(
  "H24 commands of the replaced disk are ignored whatever their epoch; the new disk's first one is applied",
  async (t) => {
    const table = new Table()
    table.entry(null, [diskReplaced(table.state, n2)])
    const command = table.acquireCommand({ requestId: 'r' })
    for (const starts of [1, 57, 2 ** 40 - 1]) {
      const outcomes = table.entry(null, [
        { commandId: { node: n2, epoch: asProcessEpoch(starts), number: 1000 }, command },
      ])
      t.same(outcomes, [], `run ${starts}`)
    }
    t.equal(table.holder(), null)
    const commandId = { node: n2, epoch: epochOf(table.state, n2, 1), number: 1 }
    t.match(table.entry(null, [{ commandId, command }]), [{ to: commandId, result: { kind: 'granted' } }])
  },
)

t.test('H24 a late withdrawal from the replaced disk does not end a grant of the new one', async (t) => {
  const table = new Table()
  const old = table.acquire({ requestId: 'old', node: 'n2' })
  table.release(table.holder() ?? 0)
  table.entry(null, [diskReplaced(table.state, n2)])
  const epoch = epochOf(table.state, n2, 1)
  const command = table.acquireCommand({ requestId: 'r' })
  // The number equals that of an attempt of the replaced disk.
  table.entry(null, [{ commandId: { node: n2, epoch, number: old.commandId.number }, command }])
  const token = table.holder()
  const withdrawn = { of: 'acquire' as const, session: null, requestId: asRequestId('r'), number: old.commandId.number }
  const late = table.numbered({ kind: 'withdraw', attempts: [withdrawn] }, 'n2')
  t.equal(late.commandId.epoch, old.commandId.epoch)
  t.same(table.entry(null, [late]), [])
  t.equal(table.holder(), token)
  t.ok(token !== null)
})

t.test('when a disk is replaced, the attempts of the old one leave the waiting requests', async (t) => {
  const table = new Table()
  table.hold()
  const session = table.open()
  const waits = table.acquire({ requestId: 'waits', waitMs: 60_000, session, node: 'n2' })
  table.entry(null, [diskReplaced(table.state, n2)])
  t.match(table.lastResult(waits), { kind: 'stillWaiting' })
  t.same(table.queue(), ['waits'], 'with a session the request keeps its place')
})

t.test('H24 epochs only grow, over any sequence of starts and replacements', async (t) => {
  fc.assert(
    fc.property(fc.array(fc.oneof(fc.constant('replaced' as const), fc.nat(5)), { maxLength: 30 }), (events) => {
      const table = new Table()
      let [starts, last] = [0, 0]
      for (const event of events) {
        if (event === 'replaced') {
          table.entry(null, [diskReplaced(table.state, n2)])
          starts = 0
          continue
        }
        starts += 1 + event
        const epoch = epochOf(table.state, n2, starts)
        if (epoch <= last) throw new Error(`${epoch} after ${last}`)
        last = epoch
        table.entry(null, [{ commandId: { node: n2, epoch, number: 1 }, command: { kind: 'nodeStarted' } }])
      }
    }),
  )
  t.pass()
})
