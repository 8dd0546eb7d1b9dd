// The actors of clients/intruder.ts. With a limit of 0 they never come to own anything, so none of their commands may count.
import type { Actor, NumberedCommand } from '../../../src/lockfsm/state/command.ts'

export const intruders = {
  named: { identity: 'intruder', mayOperate: false, limit: 0 },
  nameless: { identity: null, mayOperate: false, limit: 0 },
} as const satisfies Record<string, Actor>

export function isRightful({ command }: NumberedCommand): boolean {
  return command.by?.limit !== 0
}
