// Read-only views that explain why a request waits: the lock's holders, whether they still renew, how long they can
// keep the lock, and the waiters ahead. All of this is computed on demand from the records.
import type { LockName, RequestId, Sequence, SessionId } from '../base/ids.ts'
import type { Mode, WaitsFor } from '../base/enums.ts'
import {
  holdersMentioned,
  holdersScanned,
  holderView,
  liveHolders,
  livesUntil,
  owned,
  placeInLine,
  shareOf,
} from './rules/answers.ts'
import { awaitedBy, isFreeFor, namesOf, severalWaitsFor } from './rules/several.ts'
import { hasRoom, isRest } from './rules/sharing.ts'
import { revocationOf } from './state/due.ts'
import type { HolderView, Owned, Share } from './state/outcome.ts'
import type { Lock, LockState, Request } from './state/state.ts'

interface Prospects {
  /** The time since the grant or its last renewal. Absent if the grant ends at `endsInMs` regardless of renewals. */
  readonly silentMs?: number
  /** True if the holder renewed within half of its TTL. Clients renew after a third. */
  readonly alive?: boolean
  /**
   * The time until the grant ends regardless of renewals: by maximum hold time, revocation or the end of a cooldown.
   */
  readonly endsInMs?: number
}

export interface HolderDetails extends HolderView, Prospects {}

export interface WaiterView extends Pick<Share, 'permits' | 'limit'>, Owned {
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
}

export interface SeveralWaiterView extends WaiterView {
  readonly locks: readonly LockName[]
  /** The requested locks that are currently unavailable. */
  readonly busy: readonly LockName[]
}

/** An unavailable lock that keeps a request waiting. */
export interface Obstacle {
  readonly lock: LockName
  readonly waitsFor: WaitsFor
  /** `holders` and `ahead` each list at most ten. */
  readonly holders: readonly HolderDetails[]
  readonly ahead: readonly WaiterView[]
  readonly aheadCount: number
}

const waitersMentioned = 10
const obstaclesMentioned = 10

/** The most holders that a read scans during a backlog, when most may have ended. It exceeds the per-session quota. */
export const holdersScannedPerRead = 250_000

export function holderDetails(
  state: LockState,
  lock: Lock,
  { max = holdersMentioned, scannedMax = holdersScannedPerRead } = {},
): readonly HolderDetails[] {
  return liveHolders(state, lock, max, scannedMax).map((grant) => grantDetails(state, grant))
}

export function grantDetails(state: LockState, grant: Request): HolderDetails {
  return Object.assign(holderView(state, grant), prospectsOf(state, grant))
}

function prospectsOf({ time }: LockState, grant: Request): Prospects {
  if (revocationOf(grant) !== null) return { endsInMs: livesUntil(grant) - time }
  const { since, session, terms } = grant
  const { ttlMs, deadline } = session ?? grant
  if (ttlMs === null || deadline === null) return {}
  const lastAt = terms.maxHoldMs === 0 ? null : since + terms.maxHoldMs
  if (isRest(grant) || (session === null && deadline === lastAt)) return { endsInMs: deadline - time }
  // Clamp at 0, because a renewal with a shorter TTL leaves the deadline unchanged.
  const silentMs = Math.max(0, time - (deadline - ttlMs))
  const alive = silentMs <= ttlMs / 2
  return lastAt === null ? { silentMs, alive } : { silentMs, alive, endsInMs: lastAt - time }
}

export function waiterView(state: LockState, lock: Lock, wait: Request): WaiterView {
  return {
    sequence: wait.sequence,
    position: placeInLine(lock, wait) + 1,
    session: wait.session?.id ?? null,
    requestId: wait.id,
    owner: wait.owner,
    mode: wait.terms.mode,
    waitedMs: state.time - wait.since,
    waitEndsInMs: Math.max(0, (wait.deadline ?? 0) - state.time),
    attended: wait.attempts.length > 0,
    waitsFor: whatFor(lock, wait),
    ...shareOf(wait),
    ...owned(wait.terms.identity),
  }
}

/** Returns the first few multi-lock waiters for this lock. */
export function severalWaiters(state: LockState, lock: Lock): readonly SeveralWaiterView[] {
  return severalWaitsFor(state, lock)
    .slice(0, waitersMentioned)
    .map(({ request }) => ({
      locks: namesOf(request),
      busy: busyFor(state, request).map(({ name }) => name),
      ...waiterView(state, lock, request),
    }))
}

export function obstaclesOf(state: LockState, wait: Request): readonly Obstacle[] {
  return busyFor(state, wait)
    .slice(0, obstaclesMentioned)
    .map((lock) => {
      const aheadCount = placeInLine(lock, wait)
      const ahead = lock.queue
        .first(Math.min(aheadCount, waitersMentioned))
        .map((each) => waiterView(state, lock, each))
      const holders = holderDetails(state, lock, { scannedMax: holdersScanned })
      return { lock: lock.name, waitsFor: whatFor(lock, wait), holders, ahead, aheadCount }
    })
}

function busyFor(state: LockState, wait: Request): readonly Lock[] {
  return awaitedBy(state, wait).filter((lock) => !isFreeFor(lock, wait.sequence))
}

function whatFor(lock: Lock, { sequence, terms }: Request): WaitsFor {
  if (isFreeFor(lock, sequence)) return 'other_lock'
  if (hasRoom(lock, terms)) return 'queue'
  const { holder, sharers } = lock
  if (sharers === null) return holder === null || isRest(holder) ? 'rest' : 'holder'
  if (sharers.resting === sharers.grants.size) return 'rest'
  return terms.mode === 'permits' && sharers.terms.mode === 'permits' ? 'permits' : 'holder'
}
