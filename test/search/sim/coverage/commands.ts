// Lists the command kinds that the simulation must cover. A new kind does not compile without an entry here, and a test
// fails if no simulation applies a required kind.
import type { Command } from '../../../../src/lockfsm/state/command.ts'

/** For each command kind, the reason why it is not simulated; null if it must be. */
export const whyNotSimulated: Readonly<Record<Command['kind'], string | null>> = {
  nodeStarted: null,
  nodeLost: null,
  nodeCapacity: null,
  openSession: null,
  renewSessions: null,
  closeSession: null,
  forceCloseSession: null,
  acquire: null,
  release: null,
  releaseAll: null,
  renewGrant: null,
  cancelRequest: null,
  withdraw: null,
  requireAccess: null,
  setIdentities: null,
  recordKeyUses: null,
  endWaits: null,
  downgrade: null,
  proclaim: null,
  revokeLock: null,
  revokeRenewals: null,
  breakLock: null,
  releaseFailed: null,
  confirmRun: null,
  forgetRuns: null,
  retireGroup: null,
  announceSchedule: null,
  runNow: null,
  retryRun: null,
  pause: null,
  resume: null,
  startQuarantine: null,
  shortenQuarantine: null,
  restoreRuns: null,
  changeLocks: null,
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
