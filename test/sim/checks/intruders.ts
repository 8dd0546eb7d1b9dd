// The identities that clients/intruder.ts uses. Their quota of 0 keeps them from owning anything, so none of their
// commands may have an effect.
import type { Actor, NumberedCommand } from '../../../src/lockfsm/state/command.ts'

export const intruders = {
  named: { identity: 'intruder', mayOperate: false, limit: 0 },
  nameless: { identity: null, mayOperate: false, limit: 0 },
} as const satisfies Record<string, Actor>

export function isAuthorized({ command }: NumberedCommand): boolean {
  return command.by?.limit !== 0
}
