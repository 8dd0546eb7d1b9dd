import type { Command } from '../../../src/lockfsm/state/command.ts'
import type { CommandResult } from '../../../src/node/commands/submission.ts'
import type { World } from '../world/world.ts'

/** Logs every later call that reaches a node and every response that reaches a client. Meant for small simulations. */
export function logCalls({ frontend, trace }: World): void {
  const { heard } = frontend
  frontend.asked = (node, command) => trace.tell(`${node} is asked: ${wordsOf(command)}`)
  frontend.heard = (from, answer) => {
    heard(from, answer)
    trace.tell(`${from} answers: ${answerOf(answer)}`)
  }
}

function wordsOf(command: Command | null): string {
  if (command === null) return 'who holds a lock'
  const { kind, ...fields } = command
  return `${kind} ${fieldsOf(fields)}`
}

function answerOf(answer: CommandResult): string {
  if (answer.kind === 'notDone') return answer.code
  if (answer.kind !== 'outcome') return answer.kind
  const { kind, ...fields } = answer.result
  return `${kind} ${fieldsOf(fields)}, entry ${answer.index}`
}

function fieldsOf(fields: Readonly<Record<string, unknown>>): string {
  const said = Object.entries(fields).filter(([, value]) => value !== null)
  return said.map(([name, value]) => `${name} ${JSON.stringify(value)}`).join(', ')
}
