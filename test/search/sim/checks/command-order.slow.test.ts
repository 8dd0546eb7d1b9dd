// Tests the command order check with commands that reach the log in order, legitimately skipped, and reordered.
import t from 'tap'
import { encodeCommand } from '../../../../src/codec/command.ts'
import { asNodeId, asProcessEpoch } from '../../../../src/base/ids.ts'
import type { NumberedCommand } from '../../../../src/lockfsm/state/command.ts'
import { diskReplaced } from '../../../../src/lockfsm/rules/admission.ts'
import { checkEpochs, CommandOrderChecks } from './command-order.ts'
import { openSession, Table } from '../../../modules/lockfsm/table.ts'

function numbered(number: number): NumberedCommand {
  return { commandId: { node: asNodeId('n1'), epoch: asProcessEpoch(1), number }, command: { kind: 'nodeStarted' } }
}

function send(checks: CommandOrderChecks, batch: number, ...numbers: readonly number[]): void {
  checks.sent({ kind: 'forward', batch, commands: numbers.map((number) => encodeCommand(numbered(number))) })
}

function apply(checks: CommandOrderChecks, ...numbers: readonly number[]): void {
  checks.applied(numbers.map(numbered))
}

t.test('21 commands may arrive in order, also repeatedly', async (t) => {
  const checks = new CommandOrderChecks()
  send(checks, 1, 1, 2, 3)
  send(checks, 2, 2, 3, 4)
  apply(checks, 1, 2)
  apply(checks, 2, 3, 4, 3, 4)
  t.pass('nobody objects')
})

t.test('H20 a batch out of order is detected', async (t) => {
  t.throws(() => send(new CommandOrderChecks(), 1, 2, 1), /^21: n1 sends command 1 behind 2/)
})

t.test('H21 a command that overtakes another of its own batch is detected', async (t) => {
  const checks = new CommandOrderChecks()
  send(checks, 1, 1, 2)
  t.throws(() => apply(checks, 2, 1), /^21: n1 sent command 1 \(nodeStarted\) before 2, the log has it behind/)
})

t.test('H21 a later command that was also sent in a batch of its own may overtake', async (t) => {
  const checks = new CommandOrderChecks()
  send(checks, 1, 1, 2)
  send(checks, 2, 2)
  apply(checks, 2, 1)
  t.pass('nobody objects')
})

t.test('H21 at a leader that is low on space, only a command that consumes space may be overtaken', async (t) => {
  const checks = new CommandOrderChecks()
  const opening = { ...numbered(1), command: openSession({ requestId: 'opening', submittedAt: 0 }) }
  const frame = { kind: 'forward', batch: 1, commands: [opening, numbered(2), numbered(3)].map(encodeCommand) } as const
  checks.sent(frame)
  checks.readWhileLowOnSpace(frame)
  apply(checks, 3, 1)
  t.throws(() => apply(checks, 2), /sent command 2/)
})

t.test('H24 a node that sends a command of an epoch that its own table has ended is detected', async (t) => {
  const table = new Table()
  const frame = { kind: 'forward', batch: 1, commands: [encodeCommand(numbered(2))] } as const
  table.entry(null, [numbered(1)])
  t.doesNotThrow(() => checkEpochs(frame, table.state))
  table.entry(null, [diskReplaced(table.state, asNodeId('n1'))])
  t.throws(() => checkEpochs(frame, table.state), /^H24: n1 sends a command of epoch 1,/)
})
