// Gives the checks of operators' commands a timely call that they must accept, and late ones that they must reject.
import t from 'tap'
import { asLockName, asNodeId } from '../../../../src/base/ids.ts'
import { encodeCommand } from '../../../../src/codec/command.ts'
import type { Arrival } from '../machines/frontend.ts'
import { ObservedTable } from './observed-table.ts'
import { OperatorCallChecks } from './operator-calls.ts'

const command = { kind: 'breakLock', lock: asLockName('x'), token: null, reason: null } as const

function afterCall(arrival: Partial<Arrival>) {
  const table = new ObservedTable()
  const checks = new OperatorCallChecks()
  table.watch = (entry) => checks.applied(entry)
  const request = { operation: 'breakLock', params: { lock: 'x' } } as const
  checks.read(asNodeId('n1'), request, { readAt: 10_000, hasCallerLeft: false, stallEndedAt: 7000, ...arrival })
  return { table, checks }
}

t.test('a command whose caller had left, or that was read just after a stall, is detected', async (t) => {
  t.doesNotThrow(() => afterCall({}).table.send(command))
  for (const arrival of [{ hasCallerLeft: true }, { stallEndedAt: 7001 }])
    t.throws(() => afterCall(arrival).table.send(command), /^operators: breakLock of x at n1 is executed/)
})

t.test('a command that a node sends long after its call is detected', async (t) => {
  const { table, checks } = afterCall({})
  const frame = { kind: 'forward', batch: 1, commands: [encodeCommand(table.numbered(command))] } as const
  t.doesNotThrow(() => checks.sent(frame, 15_000))
  t.throws(() => checks.sent(frame, 30_000), /^operators: breakLock of x at n1 is sent/)
})
