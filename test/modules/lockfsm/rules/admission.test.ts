import { fc } from '../../../support/fast-check.ts'
import { asClusterTime, asNodeId, asProcessEpoch, asRequestId } from '../../../../src/base/ids.ts'
import { clampDurationMs, diskReplaced, epochOf } from '../../../../src/lockfsm/rules/admission.ts'
import { openSession, sortedRecords, Table } from '../table.ts'
import t from 'tap'

t.test('H20 a command is ignored without an outcome if one with a higher number was applied before it', async (t) => {
  const table = new Table()
  const lost = [4, 5, 6].map(() => table.numbered(table.acquireCommand({ lock: 'lost' })))
  const passing = table.numbered(table.acquireCommand({ lock: 'passing' }))
  t.equal(table.entry(0, [passing]).length, 1)
  t.same(table.entry(0, lost), [])
  t.equal(table.holder('lost'), null)
})

t.test('H21 if a renewal is applied before an acquire with a lower number, the acquire is ignored', async (t) => {
  const table = new Table()
  const acquire = table.numbered(table.acquireCommand({}))
  const renewal = table.numbered({ kind: 'renewSessions', renewals: [] })
  t.equal(table.entry(0, [renewal, acquire]).length, 1)
  t.equal(table.holder(), null, 'which is why nobody may append them in this order')
})

t.test('a command that is sent twice has one effect and one outcome', async (t) => {
  const table = new Table()
  const open = table.numbered(openSession({ requestId: 'once', submittedAt: 0 }))
  t.equal(table.entry(0, [open, open]).length, 1)
  t.same(table.entry(0, [open]), [])
  t.equal(table.state.sessions.size, 1)
})

t.test('numbers start again with each epoch of a node, and older epochs are ignored for ever', async (t) => {
  const table = new Table()
  const old = table.numbered(table.acquireCommand({ lock: 'old' }))
  const first = { ...old, commandId: { ...old.commandId, epoch: asProcessEpoch(2), number: 1 } }
  t.equal(table.entry(0, [first]).length, 1)
  t.same(table.entry(0, [{ ...old, commandId: { ...old.commandId, number: 99 } }]), [])
  t.match(table.state.epochs.get(asNodeId('n1')), { epoch: 2, number: 1 })
})

t.test('each node has its own numbers', async (t) => {
  const table = new Table()
  table.acquire({ lock: 'a', node: 'n1' })
  table.acquire({ lock: 'b', node: 'n2' })
  t.not(table.holder('a'), null)
  t.not(table.holder('b'), null)
})

t.test('any first command of a new epoch removes the attempts of earlier epochs from waiters', async (t) => {
  for (const kind of ['nodeStarted', 'renewSessions'] as const) {
    const table = new Table()
    table.hold({ node: 'n2' })
    const session = table.open()
    table.acquire({ session, waitMs: 100_000, requestId: 'kept', node: 'n1' })
    table.acquire({ waitMs: 100_000, requestId: 'given-back', node: 'n1' })
    table.restart('n1')
    table.send(kind === 'nodeStarted' ? { kind } : { kind, renewals: [] }, 'n1')
    t.same(table.queue(), ['kept', 'given-back'])
    table.at(1_999)
    t.same(table.queue(), ['kept', 'given-back'])
    table.at(2_000)
    t.same(table.queue(), ['kept'], kind)
  }
})

t.test(
  'H15 an acquire or a session opening that was submitted more than 20 s ago is rejected as too old',
  async (t) => {
    const table = new Table()
    table.at(20_001)
    t.same(table.acquire({ submittedAt: 0 }).result, { kind: 'rejected', code: 'too_old' })
    t.same(table.send(openSession({ requestId: 'late', submittedAt: 0 })).result, { kind: 'rejected', code: 'too_old' })
    t.equal(table.state.nextSequence, 1, 'nothing was taken')
    t.equal(table.acquire({ submittedAt: 1 }).result.kind, 'granted', 'exactly 20 s is not too old')
  },
)

t.test('H16 no other command can be too old: a node that starts at time 0 still clears its dead waiters', async (t) => {
  const table = new Table()
  table.hold({ node: 'n2', ttlMs: 80_000_000 })
  table.acquire({ waitMs: 80_000_000, pollMs: 80_000_000, requestId: 'dead', node: 'n1' })
  table.at(600_000)
  table.restart('n1')
  t.same(table.send({ kind: 'nodeStarted' }).result, { kind: 'done' })
  table.at(602_000)
  t.same(table.queue(), [])
})

t.test('B107 durations outside their range are clamped to it', async (t) => {
  t.equal(clampDurationMs(1_500), 1_500)
  t.equal(clampDurationMs(0.5), 0)
  for (const none of [0, -0, -1, -Infinity, NaN]) t.equal(clampDurationMs(none), 0)
  for (const much of [86_400_001, 2 ** 53, Infinity]) t.equal(clampDurationMs(much), 86_400_000)
})

t.test('B107 a session with a zero, negative or NaN TTL ends at the next entry and does no harm', async (t) => {
  for (const ttlMs of [0, -1, NaN]) {
    const table = new Table()
    const session = table.open(ttlMs)
    t.match(table.acquire({ session }).result, { code: 'session_ended' })
    table.entry(null, [])
    t.equal(table.state.sessions.size, 0)
  }
  const table = new Table()
  table.open(2 ** 53)
  table.at(86_399_999)
  t.equal(table.state.sessions.size, 1)
  table.at(86_400_000)
  t.equal(table.state.sessions.size, 0)
})

t.test('a command that is ignored changes nothing but the time', async (t) => {
  const table = new Table()
  const first = table.numbered(table.acquireCommand({}))
  table.entry(0, [table.numbered(table.acquireCommand({ lock: 'y' }))])
  const before = sortedRecords(table.state)
  table.entry(0, [first])
  t.same(sortedRecords(table.state), before)
  t.equal(table.state.time, asClusterTime(0))
})

const n1 = asNodeId('n1')
const n2 = asNodeId('n2')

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
  t.match(table.lastResult(waits), { kind: 'detached' })
  t.same(table.queue(), ['waits'], 'with a session the request keeps its place')
})

t.test('H24 epochs only grow, over any sequence of starts and replacements', async (t) => {
  await fc.assert(
    fc.property(fc.array(fc.oneof(fc.constant('replaced' as const), fc.nat(5)), { maxLength: 30 }), (events) => {
      const table = new Table()
      let starts = 0
      let last = 0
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
