// Which commands the simulated nodes and clients send. A new kind of command does not compile without a line here, and
// a test fails if no world applies it although it should.
import type { Command } from '../../../src/lockfsm/state/command.ts'

/** Why no world has this command; null if the worlds must have it. */
export const whyNotSimulated: Readonly<Record<Command['kind'], string | null>> = {
  nodeStarted: null,
  nodeLost: null,
  nodeCapacity: null,
  openSession: null,
  renewSessions: null,
  closeSession: null,
  revokeSession: null,
  acquire: null,
  release: null,
  releaseAll: null,
  renewGrant: null,
  cancelRequest: null,
  withdraw: null,
  endWaits: null,
  downgrade: null,
  proclaim: null,
  revokeLock: null,
  revokeRenewals: null,
  breakLock: null,
  releaseFailed: null,
  forgetRuns: null,
}

/** The commands that should be in `applied` and are not. */
export function missingCommands(
  applied: ReadonlySet<string>,
  whyNot: Readonly<Record<Command['kind'], string | null>>,
): readonly string[] {
  return Object.entries(whyNot)
    .filter(([kind, reason]) => reason === null && !applied.has(kind))
    .map(([kind]) => kind)
}
