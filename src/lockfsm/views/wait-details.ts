// Read-only views that explain why a request waits: the lock's holders, whether they still renew, how long they can
// keep the lock, and the waiters ahead. All of this is computed on demand from the records.
import { clientRequestId } from '../state/request-ids.ts'
import type { LockName, RequestId, Sequence, SessionId } from '../../base/ids.ts'
import type { Mode, WaitsFor, WithheldBy } from '../../base/enums.ts'
import {
  holdersReportedMax,
  holdersScannedMax,
  holderView,
  shownHolders,
  expiryOf,
  identityField,
  queueIndexOf,
  modeFieldsOf,
} from '../rules/results.ts'
import { awaitedLocks, isFreeFor, namesOf } from '../rules/multi-lock.ts'
import { isCompatible, isCooldown } from '../rules/holders.ts'
import { canRevokeSeparately } from '../rules/taken-grants.ts'
import { revocationOf } from '../state/deadlines.ts'
import type { HolderView, IdentityField, ModeFields } from '../state/outcome.ts'
import type { Lock, LockState, Request } from '../state/state.ts'
import { whyWithheld, withheldFields } from './withheld.ts'
import type { WithheldFields } from './withheld.ts'

interface HolderLiveness {
  /** The time since the grant or its last renewal. Absent if the grant ends at `endsInMs` regardless of renewals. */
  readonly silentMs?: number
  /** True if the holder renewed within half of its TTL. Clients renew after a third. */
  readonly alive?: boolean
  /**
   * The time until the grant ends regardless of renewals: by maximum hold time, revocation or the end of a cooldown.
   */
  readonly endsInMs?: number
}

export interface HolderDetails extends HolderView, HolderLiveness {
  /** True if revoking the grant would revoke its whole session. */
  readonly revokesSession?: boolean
}

export interface WaiterView extends Pick<ModeFields, 'permits' | 'limit'>, IdentityField {
  readonly sequence: Sequence
  readonly position: number
  readonly session: SessionId | null
  readonly requestId: RequestId
  readonly owner: string | null
  readonly mode: Mode
  readonly waitedMs: number
  /** The time until the wait times out, unless a retry extends it. */
  readonly waitEndsInMs: number
  /** True if a client call is currently waiting for the grant. */
  readonly attended: boolean
  readonly waitsFor: WaitsFor
  readonly withheldBy?: WithheldBy
}

export interface MultiLockWaiterView extends WaiterView {
  readonly locks: readonly LockName[]
  /** The requested locks that are currently unavailable. */
  readonly busy: readonly LockName[]
}

/** An unavailable lock that keeps a request waiting. */
export interface BlockingLock extends WithheldFields {
  readonly lock: LockName
  readonly waitsFor: WaitsFor
  /** `holders` and `ahead` each list at most ten. */
  readonly holders: readonly HolderDetails[]
  readonly ahead: readonly WaiterView[]
  readonly aheadCount: number
}

const waitersReportedMax = 10
const blockingLocksReportedMax = 10

/** The most holders that a read scans during a backlog, when most may have ended. It exceeds the per-session quota. */
export const holdersScannedPerRead = 250_000

export function holderDetails(
  state: LockState,
  lock: Lock,
  { max = holdersReportedMax, scannedMax = holdersScannedPerRead } = {},
): readonly HolderDetails[] {
  return shownHolders(state, lock, max, scannedMax).map((grant) => grantDetails(state, grant))
}

export function grantDetails(state: LockState, grant: Request): HolderDetails {
  const { session } = grant
  const revokesSession = session !== null && revocationOf(grant) === null && !canRevokeSeparately(session, 1)
  return Object.assign(holderView(state, grant), livenessOf(state, grant), revokesSession && { revokesSession })
}

function livenessOf({ time }: LockState, grant: Request): HolderLiveness {
  if (revocationOf(grant) !== null) return { endsInMs: expiryOf(grant) - time }
  const { since, session, options } = grant
  const { ttlMs, deadline } = session ?? grant
  // Many Redis clients never renew, so silence says nothing about the holder of a key.
  if (ttlMs === null || deadline === null || options.key !== undefined) return {}
  const lastAt = options.maxHoldMs === 0 ? null : since + options.maxHoldMs
  if (isCooldown(grant) || (session === null && deadline === lastAt)) return { endsInMs: deadline - time }
  // Clamp at 0, because a renewal with a shorter TTL leaves the deadline unchanged.
  const silentMs = Math.max(0, time - (deadline - ttlMs))
  const alive = silentMs <= ttlMs / 2
  return lastAt === null ? { silentMs, alive } : { silentMs, alive, endsInMs: lastAt - time }
}

export function waiterView(state: LockState, lock: Lock, wait: Request): WaiterView {
  const withheldBy = whyWithheld(state, lock.name, wait.options)
  return {
    sequence: wait.sequence,
    position: queueIndexOf(lock, wait) + 1,
    session: wait.session?.id ?? null,
    requestId: clientRequestId(wait.id),
    owner: wait.owner,
    mode: wait.options.mode,
    waitedMs: state.time - wait.since,
    waitEndsInMs: Math.max(0, (wait.deadline ?? 0) - state.time),
    attended: wait.attempts.length > 0,
    waitsFor: waitReason(state, lock, wait),
    ...(withheldBy !== null && { withheldBy }),
    ...modeFieldsOf(wait),
    ...identityField(wait.options.identity),
  }
}

export function multiLockWaiterView(state: LockState, lock: Lock, wait: Request): MultiLockWaiterView {
  return {
    locks: namesOf(wait),
    busy: busyLocks(state, wait).map(({ name }) => name),
    ...waiterView(state, lock, wait),
  }
}

export function blockingLocks(state: LockState, wait: Request): readonly BlockingLock[] {
  return busyLocks(state, wait)
    .slice(0, blockingLocksReportedMax)
    .map((lock) => {
      const aheadCount = queueIndexOf(lock, wait)
      const ahead = lock.queue
        .first(Math.min(aheadCount, waitersReportedMax))
        .map((each) => waiterView(state, lock, each))
      const holders = holderDetails(state, lock, { scannedMax: holdersScannedMax })
      return {
        lock: lock.name,
        waitsFor: waitReason(state, lock, wait),
        holders,
        ahead,
        aheadCount,
        ...withheldFields(state, lock.name, wait.options),
      }
    })
}

function busyLocks(state: LockState, wait: Request): readonly Lock[] {
  return awaitedLocks(state, wait).filter(
    (lock) => whyWithheld(state, lock.name, wait.options) !== null || !isFreeFor(state, lock, wait.sequence),
  )
}

function waitReason(state: LockState, lock: Lock, { sequence, options }: Request): WaitsFor {
  if (whyWithheld(state, lock.name, options) !== null) return 'rest'
  if (isFreeFor(state, lock, sequence)) return 'other_lock'
  if (isCompatible(lock, options)) return 'queue'
  return options.mode === 'permits' && lock.group?.options.mode === 'permits' ? 'permits' : 'holder'
}
