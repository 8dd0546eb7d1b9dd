// Builds command results from the current state, including validity periods and queue positions. A result is addressed
// to the id of a command, never to a request or a session.
import type { CommandId } from '../state/command.ts'
import type {
  DetachedResult,
  GrantResult,
  HolderView,
  IdentityField,
  KeyFields,
  ModeFields,
  PauseField,
  QueuedResult,
  QuotaLimit,
  Rejection,
  RejectionDetails,
  Result,
  RevocationFields,
  RunFields,
  SessionOpened,
  StillWaiting,
} from '../state/outcome.ts'
import { earlier, hasRequestEnded, hasSessionEnded, isUnclaimed, revocationOf } from '../state/deadlines.ts'
import { answeredAttemptsOf, requestsOf } from '../state/state.ts'
import type { Lock, LockState, Request } from '../state/state.ts'
import { pauseField } from '../state/pauses.ts'
import { quarantineLeftMs } from '../state/quarantine.ts'
import { isWithheld } from './withholding.ts'
import { lostPartIndex, namesOf, partsOf } from './multi-lock.ts'
import { assert } from '../../base/assert.ts'
import { asClusterTime } from '../../base/ids.ts'
import type { ClusterTime, LockName, RequestId, Token } from '../../base/ids.ts'
import type { StoredOptions, Revocation } from '../state/lock-options.ts'
import { clientRequestId } from '../state/request-ids.ts'
import { storedRequestId } from './request-scope.ts'
import type { NamedRequest } from './request-scope.ts'
import { since } from '../state/version.ts'
import { isCooldown, visitHolders } from './holders.ts'
import type { ApplyContext } from './work-budget.ts'

/** A request, or an event about one. */
interface HasOptions {
  readonly options: StoredOptions
}

export const done: Result = { kind: 'done' }

export function emitResult(step: ApplyContext, to: CommandId, result: Result): void {
  step.outcomes.push({ to: { node: to.node, epoch: to.epoch, number: to.number }, result })
}

export function rejected(rejection: RejectionDetails): Rejection {
  if (!('requestId' in rejection)) return { kind: 'rejected', ...rejection }
  return { kind: 'rejected', ...rejection, requestId: clientRequestId(rejection.requestId) }
}

export function quotaExceeded(limit: QuotaLimit, max: number): Rejection {
  return rejected({ code: 'quota_exceeded', limit, max })
}

/**
 * How long a grant is guaranteed to last, measured from just before the client sent its request (S5). Cluster time and
 * the client's clock each drift by at most 1/1000. Subtracting 1/400 covers both, and subtracting one millisecond
 * covers the rounding of two timestamps (H3).
 */
export function validForMs({ deadline, carriedAt }: { deadline: ClusterTime; carriedAt: ClusterTime }): number {
  return Math.max(0, Math.floor(((deadline - carriedAt) * 399) / 400) - 1)
}

/** The inverse of `validForMs`: the shortest lease that is guaranteed to last for `validMs`. */
export function leaseForMs(validMs: number): number {
  return Math.ceil(((validMs + 1) * 400) / 399)
}

/**
 * The result for a request that holds all its locks. `carriedAt` is the time of the entry that contained the attempt.
 */
export function grantResult(state: LockState, request: Request, carriedAt: ClusterTime): GrantResult {
  if (request.options.others === null) return partGrantResult(request, carriedAt)
  const [, ...parts] = partsOf(state, request.session, request.id)
  return { others: parts.map((part) => partGrantResult(part, carriedAt)), ...partGrantResult(request, carriedAt) }
}

function partGrantResult(request: Request, carriedAt: ClusterTime): GrantResult {
  const { mode, maxHoldMs, once } = request.options
  const whole: GrantResult = {
    kind: 'granted',
    lock: request.lock.name,
    token: tokenOf(request),
    session: request.session?.id ?? null,
    requestId: clientRequestId(request.id),
    mode,
    sequence: request.sequence,
    ttlMs: request.session?.ttlMs ?? ownTtlOf(request),
    validForMs: validForMs({ deadline: expiryOf(request), carriedAt }),
  }
  if (mode === 'exclusive' && maxHoldMs === 0 && once === null) return whole
  // Assign in place: copying the object to add fields would cost as much as the rest of the grant.
  Object.assign(whole, modeFieldsOf(request), runFieldsOf(request))
  if (once?.mustConfirm === true) Object.assign(whole, { mustConfirm: true })
  if (maxHoldMs === 0) return whole
  const deadline = asClusterTime(request.since + maxHoldMs)
  return Object.assign(whole, { maxValidForMs: validForMs({ deadline, carriedAt }) })
}

/** Returns the result fields that are specific to shared mode and semaphores. */
export function modeFieldsOf({ options: { mode, permits, limit, fence } }: HasOptions): ModeFields {
  if (mode === 'permits') return { permits, limit }
  return fence === null ? {} : { fence }
}

export function runFieldsOf({ options: { once } }: HasOptions): RunFields | null {
  return once === null ? null : { run: once.run, attempt: once.attempt }
}

/** The result for an attempt whose long poll timed out. The request keeps its queue position for the next attempt. */
export function pollTimeoutResult(state: LockState, request: Request): StillWaiting | DetachedResult {
  return state.version < since.pollWithoutSession ? nodeLostResult(state, request) : stillWaiting(state, request)
}

/**
 * The result for an attempt whose node was lost. It asks the client to retry: a sessionless request is about to be
 * reclaimed, and a session's request keeps its grant only for an attempt that the table still tracks (H12).
 */
export function nodeLostResult(state: LockState, request: Request): StillWaiting | DetachedResult {
  return request.session === null || state.version >= since.lastingSessionGrants
    ? { kind: 'detached', requestId: clientRequestId(request.id) }
    : stillWaiting(state, request)
}

function stillWaiting(state: LockState, request: Request): StillWaiting {
  return {
    kind: 'stillWaiting',
    lock: request.lock.name,
    session: request.session?.id ?? null,
    requestId: clientRequestId(request.id),
    sequence: request.sequence,
    position: queueIndexOf(request.lock, request) + 1,
    queueLength: request.lock.queue.length,
    ...(state.pauses.length > 0 && firstPauseField(state, namesOf(request))),
  }
}

/** Rejects a request that timed out or would not wait, and reports the lock's current holders. */
export function notGranted(
  state: LockState,
  code: 'lock_held' | 'wait_timeout',
  lock: Lock,
  requestId: RequestId,
): Rejection {
  return rejected({ code, requestId, holders: holdersOf(state, lock), queueLength: lock.queue.length })
}

/** Like `notGranted`, for a multi-lock request. It names one of the locks that were unavailable. */
export function notAllGranted(
  state: LockState,
  code: 'lock_held' | 'wait_timeout',
  lock: Lock,
  requestId: RequestId,
): Rejection {
  return rejected({ code, requestId, lock: lock.name, holders: holdersOf(state, lock), queueLength: lock.queue.length })
}

/**
 * Rejects a request that a pause or the quarantine holds back, or returns null if neither covers one of its locks. The
 * rejection looks like that for a busy lock, which every client can handle.
 */
export function withheldRejection(
  state: LockState,
  code: 'lock_held' | 'wait_timeout',
  names: readonly LockName[],
  requestId: RequestId,
): Rejection | null {
  const name = names.find((each) => isWithheld(state, each))
  if (name === undefined) return null
  const lock = state.locks.get(name)
  const quarantineMs = quarantineLeftMs(state, names)
  return rejected({
    code,
    requestId,
    ...(names.length > 1 && { lock: name }),
    holders: lock === undefined ? [] : holdersOf(state, lock),
    queueLength: lock?.queue.length ?? 0,
    ...(quarantineMs > 0 && { quarantineMs }),
    ...firstPauseField(state, names),
  })
}

function firstPauseField(state: LockState, names: readonly LockName[]): PauseField | null {
  return names.map((name) => pauseField(state, name)).find((field) => field !== null) ?? null
}

/** The most holders included in a rejection or a lock summary. Each may have 4 KiB of metadata. */
export const holdersReportedMax = 10

/** The most holders that a rejection scans for live ones. During a cleanup, most of them may have ended. */
export const holdersScannedMax = 100

/** Returns up to `max` holders that have not ended, in token order, scanning at most `scannedMax`. */
export function liveHolders(state: LockState, lock: Lock, max: number, scannedMax: number): readonly Request[] {
  const live: Request[] = []
  visitHolders(lock, scannedMax, (grant) => hasRequestEnded(grant, state.time) || live.push(grant) < max)
  return live
}

/** Like `liveHolders`, but without the unclaimed grants, which no response may show as held. */
export function shownHolders(state: LockState, lock: Lock, max: number, scannedMax: number): readonly Request[] {
  const shown: Request[] = []
  visitHolders(lock, scannedMax, (grant) => !isShownAsHeld(state, grant) || shown.push(grant) < max)
  return shown
}

export function isShownAsHeld(state: LockState, grant: Request): boolean {
  return !hasRequestEnded(grant, state.time) && !isUnclaimed(state, grant)
}

function holdersOf(state: LockState, lock: Lock): readonly HolderView[] {
  return shownHolders(state, lock, holdersReportedMax, holdersScannedMax).map((grant) => holderView(state, grant))
}

export function holderView(state: LockState, holder: Request): HolderView {
  const expiresInMs = expiryOf(holder) - state.time
  return {
    session: holder.session?.id ?? null,
    owner: holder.owner,
    mode: isCooldown(holder) ? 'resting' : holder.options.mode,
    token: tokenOf(holder),
    sequence: holder.sequence,
    heldMs: state.time - holder.since,
    expiresInMs,
    metadata: holder.metadata,
    ...modeFieldsOf(holder),
    ...runFieldsOf(holder),
    ...keyFieldsOf(holder, expiresInMs),
    ...identityField(holder.options.identity),
    ...revocationFields(revocationOf(holder)),
  }
}

/** Released clients require a whole number in `expiresInMs`, so a key without a TTL reports 100 years. */
const withoutTtl = { redisKey: true, neverExpires: true, expiresInMs: 3_155_760_000_000 } as const

/** Returns the view fields of a Redis key. They replace an infinite `expiresInMs`. */
export function keyFieldsOf({ options }: HasOptions, expiresInMs: number): KeyFields | null {
  if (options.key === undefined) return null
  return expiresInMs === Infinity ? withoutTtl : { redisKey: true }
}

export function revocationFields(revocation: Revocation | null): RevocationFields {
  if (revocation === null) return {}
  return revocation.reason === null ? { revoked: true } : { revoked: true, reason: revocation.reason }
}

export function identityField(identity: string | null): IdentityField {
  return identity === null ? {} : { identity }
}

/** Counts the queued requests ahead of a waiter. This is its queue index, except that multi-lock waiters have none. */
export function queueIndexOf(lock: Lock, request: Request): number {
  const index = lock.queue.at(0) === request ? 0 : countQueuedBefore(lock, request.sequence)
  assert(
    lock.queue.at(index) === request || request.options.others !== null,
    'a waiting request is in the queue of its lock',
  )
  return index
}

export function countQueuedBefore({ queue }: Lock, sequence: number): number {
  let low = 0
  let high = queue.length
  while (low < high) {
    const middle = (low + high) >> 1
    const other = queue.at(middle)
    assert(other !== undefined, 'the middle lies inside the queue')
    if (other.sequence < sequence) low = middle + 1
    else high = middle
  }
  return low
}

export function tokenOf(request: Pick<Request, 'token'>): Token {
  assert(request.token !== null, 'a request that holds has a token')
  return request.token
}

/**
 * Returns when the grant expires unless it is renewed: by its session, its own TTL or its maximum hold time. Infinity
 * for a key without a TTL.
 */
export function expiryOf(request: Request): ClusterTime {
  const deadline = earlier(request.session?.deadline ?? null, request.deadline)
  assert(deadline !== null || request.options.key !== undefined, 'only a key has neither a session nor a deadline')
  return deadline ?? asClusterTime(Infinity)
}

function ownTtlOf(request: Request): number {
  assert(request.ttlMs !== null, 'a request without a session has a TTL of its own')
  return request.ttlMs
}

/**
 * Reconstructs the result of a command whose log entry this node skipped by installing a snapshot (H19). This works
 * only while the request or session still lists the attempt. Otherwise the records do not say whether it was withdrawn,
 * was rejected or never arrived, and the result is null. It is also null if the session or any part of the grant has
 * ended. `validForMs` is measured from now, because the entry's time is unknown. An attempt that was answered with a
 * session's queue position gets the request's current position or its grant, as a retry would.
 */
export function outcomeAfterSnapshot(
  state: LockState,
  commandId: CommandId,
  command: Exclude<NamedRequest, { readonly kind: 'cancelRequest' }>,
): QueuedResult | StillWaiting | GrantResult | SessionOpened | null {
  const isOurs = ({ node, epoch, number }: CommandId): boolean =>
    node === commandId.node && epoch === commandId.epoch && number === commandId.number
  const requestId = storedRequestId(state, command)
  if (command.kind === 'openSession') {
    const session = state.openings.get(requestId)
    if (session === undefined || hasSessionEnded(session, state.time) || !session.attempts.some(isOurs)) return null
    const { id, ttlMs, deadline } = session
    const validFor = validForMs({ deadline, carriedAt: state.time })
    return { kind: 'sessionOpened', session: id, ttlMs, validForMs: validFor, repeated: false }
  }
  const session = command.session === null ? null : state.sessions.get(command.session)
  const request = session === undefined ? undefined : requestsOf(state, session).get(requestId)
  if (request === undefined) return null
  if (request.attempts.some(isOurs)) return { kind: 'queued' }
  if (hasRequestEnded(request, state.time) || !answeredAttemptsOf(request).some(isOurs)) return null
  if (request.token === null) return stillWaiting(state, request)
  return lostPartIndex(state, request) === null ? grantResult(state, request, state.time) : null
}
