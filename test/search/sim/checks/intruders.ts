// The identity that clients/intruder.ts uses. Its limit of 0 keeps it from owning anything, so none of its commands may
// have an effect. The same holds for anonymous commands, which only the intruder sends.
import type { NumberedCommand } from '../../../../src/lockfsm/state/command.ts'

export const intruder = 'intruder'

export function isAuthorized({ command: { by } }: NumberedCommand): boolean {
  return by === undefined || (by.identity !== null && by.identity !== intruder)
}
