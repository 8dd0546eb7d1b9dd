import type { Command } from '../../../src/lockfsm/state/command.ts'
import type { CommandResult } from '../../../src/node/commands/submission.ts'
import type { World } from '../world/world.ts'

/** Logs every later call that reaches a node and every response that reaches a client. Meant for small simulations. */
export function logCalls({ frontend, trace }: World): void {
  const { onResponse: heard } = frontend
  frontend.onRequest = (node, command) => trace.log(`${node} is asked: ${describeCommand(command)}`)
  frontend.onResponse = (from, answer) => {
    heard(from, answer)
    trace.log(`${from} answers: ${describeResponse(answer)}`)
  }
}

function describeCommand(command: Command | null): string {
  if (command === null) return 'who holds a lock'
  const { kind, ...fields } = command
  return `${kind} ${fieldsOf(fields)}`
}

function describeResponse(answer: CommandResult): string {
  if (answer.kind === 'notDone') return answer.code
  if (answer.kind !== 'outcome') return answer.kind
  const { kind, ...fields } = answer.result
  return `${kind} ${fieldsOf(fields)}, entry ${answer.index}`
}

function fieldsOf(fields: Readonly<Record<string, unknown>>): string {
  const present = Object.entries(fields).filter(([, value]) => value !== null)
  return present.map(([name, value]) => `${name} ${JSON.stringify(value)}`).join(', ')
}
