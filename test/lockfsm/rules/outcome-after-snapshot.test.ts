import t from 'tap'
import { asNodeId, asProcessEpoch } from '../../../src/base/ids.ts'
import { outcomeAfterSnapshot } from '../../../src/lockfsm/rules/outcome-after-snapshot.ts'
import type { Command } from '../../../src/lockfsm/state/command.ts'
import type { LockState } from '../../../src/lockfsm/state/state.ts'
import { openSession, Table } from '../table.ts'
import type { SentCommand } from '../table.ts'

/** Reconstructs the result of `sent` from the state. Undefined if its kind of command does not support that. */
function told(state: LockState, { commandId }: Pick<SentCommand, 'commandId'>, command: Command) {
  return command.kind === 'acquire' || command.kind === 'openSession'
    ? outcomeAfterSnapshot(state, commandId, command)
    : undefined
}

t.test("H19 an attempt that a grant lists gets the grant, valid from the snapshot's time", async (t) => {
  const table = new Table()
  const command = table.acquireCommand({ requestId: 'alone', ttlMs: 30_000 })
  const sent = table.send(command)
  table.at(10_000)
  t.match(told(table.state, sent, command), {
    kind: 'granted',
    requestId: 'alone',
    token: table.holder(),
    session: null,
  })
  t.match(told(table.state, sent, command), { validForMs: Math.floor((20_000 * 399) / 400) - 1 })
})

t.test('H19 an attempt that a waiter lists is queued, with or without a session', async (t) => {
  const table = new Table()
  table.hold()
  const session = table.open()
  for (const options of [
    { requestId: 'a', waitMs: 60_000 },
    { requestId: 'b', waitMs: 60_000, session },
  ]) {
    const command = table.acquireCommand(options)
    t.same(told(table.state, table.send(command), command), { kind: 'queued' })
  }
})

t.test(
  'H19 an unlisted attempt has an unknown outcome: it may have been granted and withdrawn, or never applied',
  async (t) => {
    const table = new Table()
    const command = table.acquireCommand({ requestId: 'r' })
    const sent = table.send(command)
    const { commandId } = sent
    for (const other of [
      { ...commandId, number: commandId.number + 1 },
      { ...commandId, epoch: asProcessEpoch(2) },
      { ...commandId, node: asNodeId('n2') },
    ]) {
      t.equal(told(table.state, { commandId: other }, command), null, JSON.stringify(other))
    }
    table.withdraw(sent, 'r')
    t.equal(told(table.state, sent, command), null)
  },
)

t.test(
  'H19 the outcome is unknown for a request that has ended, never existed, or whose session has ended',
  async (t) => {
    const table = new Table()
    const [ended, never] = [table.acquireCommand({ requestId: 'ended' }), table.acquireCommand({ requestId: 'never' })]
    const sent = table.send(ended)
    table.release(table.holder() ?? 0)
    t.equal(told(table.state, sent, ended), null)
    t.equal(told(table.state, sent, never), null)
    const session = table.open()
    const withSession = table.acquireCommand({ requestId: 'with', session })
    const held = table.send(withSession)
    t.match(told(table.state, held, withSession), { kind: 'granted', session })
    table.close(session)
    t.equal(told(table.state, held, withSession), null)
  },
)

t.test('H19 the same id names two different requests, one in a session and one without', async (t) => {
  const table = new Table()
  const session = table.open()
  const [alone, within] = [
    table.acquireCommand({ requestId: 'same', lock: 'a' }),
    table.acquireCommand({ requestId: 'same', lock: 'b', session }),
  ]
  const [first, second] = [table.send(alone), table.send(within)]
  t.match(told(table.state, first, alone), { session: null, lock: 'a' })
  t.match(told(table.state, second, within), { session, lock: 'b' })
  t.equal(told(table.state, first, within), null)
})

t.test('H19 a session opening gets its session as long as the session lists its attempt', async (t) => {
  const table = new Table()
  const command = openSession({ requestId: 'opens', ttlMs: 30_000, submittedAt: 0 })
  const sent = table.send(command)
  table.at(10_000)
  const validForMs = Math.floor((20_000 * 399) / 400) - 1
  t.match(told(table.state, sent, command), { kind: 'sessionOpened', ttlMs: 30_000, validForMs, repeated: false })
  t.equal(told(table.state, { commandId: { ...sent.commandId, number: 99 } }, command), null)
  table.withdraw(sent, 'opens', { of: 'openSession' })
  t.equal(told(table.state, sent, command), null)
})
