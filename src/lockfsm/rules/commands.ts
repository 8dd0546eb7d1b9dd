// The table of commands: for each kind, its rule and everything that a node must know about it before it is applied.
// No field has a default, so a new command does not compile until it has declared all of them.
import type { ClusterTime, SessionId } from '../../base/ids.ts'
import type {
  Actor,
  Command,
  CommandId,
  ForgetRuns,
  KeyStep,
  RenewSessions,
  Unstamped,
  WithActor,
  Withdraw,
} from '../state/command.ts'
import type { Result } from '../state/outcome.ts'
import type { LockState } from '../state/state.ts'
import { withdraw } from './attempts.ts'
import { updateBacklog } from './backlog.ts'
import { breakLock } from './break.ts'
import { confirmRun, downgrade, proclaim, release, releaseAll, renewGrant } from './grants.ts'
import { recordKeyUses, setIdentities } from './identities.ts'
import { retireGroup } from './groups.ts'
import { changeLocks } from './keys.ts'
import { setCapacity } from './memory-limit.ts'
import {
  ownerOfChangedKeys,
  ownerOfGrant,
  ownerOfGrants,
  ownerOfNamedRequest,
  ownerOfOpening,
  ownerOfSessionToClose,
} from './ownership.ts'
import { pauseScope, resumeScope } from './pauses.ts'
import { shortenQuarantine, startQuarantine } from './quarantine.ts'
import { acquire, cancelRequest } from './requests.ts'
import { done, leaseForMs } from './results.ts'
import { revokeLock, revokeRenewals } from './revoke.ts'
import { forgetRuns, restoreRuns } from './run-history.ts'
import { ownerOfRunAttempt } from './runs.ts'
import { announceSchedule, retryRun, runNow } from './schedules.ts'
import { closeSession, openSession, renewSession } from './sessions.ts'
import { endWaits, removeNodeAttempts } from './sweep.ts'
import { entryCostMax } from './work-budget.ts'
import type { ApplyContext } from './work-budget.ts'

interface Declaration<C> {
  readonly apply: Rule<C, Result>
  /** The fixed cost: the part of the work that is not charged to a budget (work-budget.ts). */
  readonly cost: number | ((command: Unstamped<C>) => number)
  /** Returns the identity that owns the target. Of several targets, it picks one that the actor does not own. */
  readonly owner: ((state: LockState, command: C, actor: string | null) => string | null) | null
  /** Decides when the node sends the command: see `isStamped`. */
  readonly isStamped: C extends Stamped ? true : false
  /** Whether the command adds data to the lock table. All other commands may use the reserves (DESIGN 3). */
  readonly consumesSpace: boolean | ((command: Unstamped<C>) => boolean)
  /** The leases that the command may start or extend. The quarantine of a restored cluster waits them out. */
  readonly leases: ((command: C) => readonly RequestedLease[]) | null
}

type Rule<C, Returned> = (step: ApplyContext, command: C, commandId: CommandId) => Returned

interface Stamped {
  readonly submittedAt: ClusterTime
}

export interface RequestedLease {
  /** The lock, key or session, as it is named to an operator. */
  readonly of: string
  /** Null if the command keeps the current TTL. */
  readonly ttlMs: number | null
  readonly lockDelayMs?: number
  /** The locks that the command names. */
  readonly locks?: readonly string[]
  /** The session that the command renews. */
  readonly session?: SessionId
}

/** The cost of looking up the 64 parts that a multi-lock request may have. */
const partsCost = 4
/** The cost of a command that may rewrite a list, such as the identities of a sweep. */
const listCost = 32

const declarations: { readonly [C in Command as C['kind']]: Declaration<C> } = {
  openSession: {
    apply: ({ state }, command, id) => openSession(state, id, command),
    cost: 1,
    owner: ownerOfOpening,
    isStamped: true,
    consumesSpace: true,
    leases: ({ ttlMs }) => [{ of: 'a session', ttlMs }],
  },
  // `renewSession` checks the owner of each session separately.
  renewSessions: {
    apply: renewSessions,
    cost: ({ renewals }) => renewals.length,
    owner: null,
    isStamped: false,
    consumesSpace: false,
    leases: ({ renewals }) => renewals.map(({ session, ttlMs }) => ({ of: `session ${session}`, ttlMs, session })),
  },
  closeSession: {
    apply: alwaysDone(closeSession),
    cost: 1,
    owner: ownerOfSessionToClose,
    isStamped: false,
    consumesSpace: false,
    leases: null,
  },
  forceCloseSession: {
    apply: alwaysDone(closeSession),
    cost: 1,
    owner: ownerOfSessionToClose,
    isStamped: false,
    consumesSpace: false,
    leases: null,
  },
  revokeRenewals: {
    apply: revokeRenewals,
    cost: 1,
    owner: ownerOfSessionToClose,
    isStamped: false,
    consumesSpace: false,
    leases: null,
  },

  acquire: {
    apply: (step, command, id) => acquire(step, id, command),
    cost: ({ others }) => 1 + (others?.length ?? 0),
    owner: ownerOfNamedRequest,
    isStamped: true,
    consumesSpace: true,
    leases: (command) => [leaseOfRequest(command)],
  },
  cancelRequest: {
    apply: cancelRequest,
    cost: partsCost,
    owner: ownerOfNamedRequest,
    isStamped: false,
    consumesSpace: false,
    leases: null,
  },
  release: {
    apply: release,
    cost: 1,
    owner: (state, command) => ownerOfGrant(state, command) ?? ownerOfRunAttempt(state, command),
    isStamped: false,
    consumesSpace: false,
    leases: null,
  },
  releaseFailed: {
    apply: release,
    cost: 1,
    owner: ownerOfGrant,
    isStamped: false,
    consumesSpace: false,
    leases: null,
  },
  releaseAll: {
    apply: releaseAll,
    cost: ({ grants }) => 1 + grants.length,
    owner: ownerOfGrants,
    isStamped: false,
    consumesSpace: false,
    leases: null,
  },
  renewGrant: {
    apply: renewGrant,
    cost: 1,
    owner: ownerOfGrant,
    isStamped: false,
    consumesSpace: false,
    leases: ({ lock, ttlMs }) => [{ of: `lock ${lock}`, ttlMs, locks: [lock] }],
  },
  confirmRun: { apply: confirmRun, cost: 1, owner: ownerOfGrant, isStamped: false, consumesSpace: false, leases: null },
  // A schedule has no owner, like the runs of its job: any caller that may hold the lock may be its scheduler.
  announceSchedule: {
    apply: ({ state }, command) => announceSchedule(state, command),
    cost: 1,
    owner: null,
    isStamped: false,
    consumesSpace: true,
    leases: null,
  },
  retireGroup: {
    apply: ({ state }, command) => retireGroup(state, command),
    cost: 1,
    owner: null,
    isStamped: false,
    consumesSpace: false,
    leases: null,
  },
  downgrade: { apply: downgrade, cost: 1, owner: ownerOfGrant, isStamped: false, consumesSpace: false, leases: null },
  proclaim: { apply: proclaim, cost: 1, owner: ownerOfGrant, isStamped: false, consumesSpace: true, leases: null },
  changeLocks: {
    apply: changeLocks,
    cost: ({ keys }) => Math.max(1, keys.length),
    owner: ownerOfChangedKeys,
    isStamped: true,
    consumesSpace: ({ keys }) =>
      keys.some(({ change }) => change !== null && change.kind !== 'delete' && change.value !== null),
    leases: ({ keys }) => keys.flatMap(leaseOfKey),
  },

  // Only operators send these commands, so they need no owner.
  revokeLock: {
    apply: revokeLock,
    cost: ({ token }) => (token === null ? entryCostMax : 1),
    owner: null,
    isStamped: false,
    consumesSpace: false,
    leases: null,
  },
  breakLock: {
    apply: breakLock,
    cost: ({ token }) => (token === null ? entryCostMax / 4 : 1),
    owner: null,
    isStamped: false,
    consumesSpace: false,
    leases: null,
  },
  forgetRuns: {
    apply: forgetRunsOf,
    cost: ({ run }) => (run === null ? entryCostMax / 2 : 1),
    owner: null,
    isStamped: false,
    consumesSpace: false,
    leases: null,
  },
  retryRun: {
    apply: ({ state }, command) => retryRun(state, command),
    cost: 1,
    owner: null,
    isStamped: false,
    consumesSpace: true,
    leases: null,
  },
  runNow: {
    apply: ({ state }, command) => runNow(state, command),
    cost: 1,
    owner: null,
    isStamped: false,
    consumesSpace: true,
    leases: null,
  },
  // A pause may use the reserves, because it is small, their number is bounded, and operators need it in an incident.
  pause: {
    apply: ({ state }, command) => pauseScope(state, command),
    cost: entryCostMax / 4,
    owner: null,
    isStamped: true,
    consumesSpace: false,
    leases: null,
  },
  resume: {
    apply: resumeScope,
    cost: entryCostMax / 4,
    owner: null,
    isStamped: true,
    consumesSpace: false,
    leases: null,
  },
  shortenQuarantine: {
    apply: ({ state }, command) => shortenQuarantine(state, command),
    cost: entryCostMax / 4,
    owner: null,
    isStamped: false,
    consumesSpace: false,
    leases: null,
  },
  // A key must be revocable while space is short, and the size of the document is limited.
  setIdentities: {
    apply: ({ state }, command) => setIdentities(state, command),
    cost: 1,
    owner: null,
    isStamped: false,
    consumesSpace: false,
    leases: null,
  },

  // Only nodes send these commands. `admit` handles a restart, as it does for the first command of any epoch.
  nodeStarted: { apply: () => done, cost: 1, owner: null, isStamped: false, consumesSpace: false, leases: null },
  nodeLost: {
    apply: alwaysDone((step, { node, epoch, number }) => removeNodeAttempts(step, node, { epoch, number })),
    cost: 1,
    owner: null,
    isStamped: false,
    consumesSpace: false,
    leases: null,
  },
  nodeCapacity: {
    apply: alwaysDone(({ state }, command, { node }) => setCapacity(state, node, command)),
    cost: 1,
    owner: null,
    isStamped: false,
    consumesSpace: false,
    leases: null,
  },
  requireAccess: {
    apply: alwaysDone(({ state }) => {
      state.requiresAccess = true
    }),
    cost: 1,
    owner: null,
    isStamped: false,
    consumesSpace: false,
    leases: null,
  },
  recordKeyUses: {
    apply: ({ state }, command) => recordKeyUses(state, command),
    cost: listCost,
    owner: null,
    isStamped: false,
    consumesSpace: false,
    leases: null,
  },
  withdraw: {
    apply: withdrawAll,
    cost: ({ attempts }) => attempts.length * partsCost,
    owner: null,
    isStamped: false,
    consumesSpace: false,
    leases: null,
  },
  endWaits: {
    apply: alwaysDone(endWaits),
    cost: listCost,
    owner: null,
    isStamped: false,
    consumesSpace: false,
    leases: null,
  },
  startQuarantine: {
    apply: ({ state }, command) => startQuarantine(state, command),
    cost: 1,
    owner: null,
    isStamped: false,
    consumesSpace: false,
    leases: null,
  },
  restoreRuns: {
    apply: ({ state }, command) => restoreRuns(state, command),
    cost: ({ runs }) => runs.length,
    owner: null,
    isStamped: false,
    consumesSpace: false,
    leases: null,
  },
}

function declarationOf({ kind }: Unstamped<Command>): Declaration<Command> {
  // The compiler cannot tell that the declaration of a command's own kind accepts that command.
  return declarations[kind] as Declaration<Command>
}

export function execute(step: ApplyContext, commandId: CommandId, command: Command): Result {
  return declarationOf(command).apply(step, command, commandId)
}

export function costOf(command: Unstamped<Command>): number {
  const { cost } = declarationOf(command)
  return typeof cost === 'number' ? cost : cost(command)
}

/** Returns the identity that owns the command's target if it is not the actor, and null otherwise. */
export function otherOwner(state: LockState, command: Command, { identity }: Actor): string | null {
  const owner = declarationOf(command).owner?.(state, command, identity) ?? null
  return owner === identity ? null : owner
}

/**
 * Whether the command may create a request or a session, or changes a pause. A late copy of such a command would do harm,
 * so only these are stamped with their node's cluster time. That time must be current, so they are held until the node
 * is ready (DESIGN 5, "no late copies").
 */
export function isStamped(command: Unstamped<Command>): command is Unstamped<Extract<Command, Stamped>> {
  return declarationOf(command).isStamped
}

export function consumesSpace(command: Unstamped<Command>): boolean {
  const declared = declarationOf(command).consumesSpace
  return typeof declared === 'boolean' ? declared : declared(command)
}

export function leasesOf(command: Command): readonly RequestedLease[] {
  return declarationOf(command).leases?.(command) ?? []
}

/** A minimum hold time keeps a lock from others just as a TTL does. */
export function leaseOfRequest(request: {
  lock: string
  others: readonly string[] | null
  ttlMs: number | null
  minHoldMs: number
  lockDelayMs: number
}): RequestedLease {
  const { lock, others, ttlMs, minHoldMs, lockDelayMs } = request
  return { of: `lock ${lock}`, ttlMs: Math.max(ttlMs ?? 0, minHoldMs), lockDelayMs, locks: [lock, ...(others ?? [])] }
}

function leaseOfKey({ lock, change }: KeyStep): readonly RequestedLease[] {
  if (change === null || change.kind === 'delete' || typeof change.ttlMs !== 'number') return []
  return [{ of: `key ${lock}`, ttlMs: leaseForMs(change.ttlMs), locks: [lock] }]
}

function alwaysDone<C>(rule: Rule<C, void>): Rule<C, Result> {
  return (step, command, commandId) => {
    rule(step, command, commandId)
    return done
  }
}

function forgetRunsOf({ state }: ApplyContext, command: ForgetRuns): Result {
  const result = forgetRuns(state, command)
  const lock = state.locks.get(command.lock)
  if (lock !== undefined) updateBacklog(state, lock)
  return result
}

function renewSessions({ state }: ApplyContext, { renewals, by }: RenewSessions & WithActor): Result {
  return { kind: 'sessionsRenewed', renewals: renewals.map((renewal) => renewSession(state, renewal, by)) }
}

function withdrawAll({ state }: ApplyContext, { attempts }: Withdraw, commandId: CommandId): Result {
  for (const attempt of attempts) withdraw(state, commandId, attempt)
  return done
}
