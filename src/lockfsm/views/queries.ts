// Read-only queries of locks, sessions and requests for the API. They do not remove expired records, but report
// them as ended, as every command would treat them. Durations are milliseconds of cluster time as of the last applied
// entry.
import { countQueuedBefore, identityField, liveHolders, revocationFields } from '../rules/results.ts'
import type { IdentityField, RevocationFields } from '../state/outcome.ts'
import type { Lock, LockState, Request, Session } from '../state/state.ts'
import type { LockName, RequestId, Sequence, SessionId, Token } from '../../base/ids.ts'
import type { EndedBy, LockKind, Mode } from '../../base/enums.ts'
import { multiLockWaitsFor, namesOf } from '../rules/multi-lock.ts'
import { grantEndReason, hasRequestEnded, hasSessionEnded, isUnclaimed, revocationOf } from '../state/deadlines.ts'
import {
  blockingLocks,
  grantDetails,
  holderDetails,
  holdersScannedPerRead,
  multiLockWaiterView,
  waiterView,
} from './wait-details.ts'
import { asSequence } from '../../base/ids.ts'
import { isNameBefore, orderedName } from '../collections/byte-order.ts'
import type { OrderedName } from '../collections/byte-order.ts'
import { reasonOf, findTombstoneForLock } from '../rules/end-request.ts'
import { endDetailsOf } from '../rules/grants.ts'
import { hasBacklog } from '../rules/work-budget.ts'
import { waitsOf } from '../state/waiter-index.ts'
import { liveSession } from '../rules/sessions.ts'
import { grantOf, visitHolders } from '../rules/holders.ts'
import { sortedFrom } from '../collections/ordered-set.ts'
import { visibleRequestId } from '../rules/request-scope.ts'
import { requestsOf } from '../state/state.ts'
import { usedBytes } from '../state/usage.ts'
import type { HolderDetails, BlockingLock, MultiLockWaiterView, WaiterView } from './wait-details.ts'
import { lockPage, startOfLock } from './lock-page.ts'
import type { LockPageRequest, LockPosition } from './lock-page.ts'
import { withheldFields } from './withheld.ts'
import type { WithheldFields } from './withheld.ts'
import { quarantineLeftMs } from '../state/quarantine.ts'
import { scopeText } from '../state/scopes.ts'

export { ownerOfSession } from '../rules/ownership.ts'
export { withStoredRequestId } from '../rules/request-scope.ts'
export { countOwnerless as ownerless, usedBy } from '../state/usage.ts'

export interface LockView extends WithheldFields {
  readonly lock: LockName
  readonly holders: readonly HolderDetails[]
  /** The number of shared or semaphore holders; absent if there are none. */
  readonly holderCount?: number
  /** The number of unclaimed grants among the first 100, which `holders` omits; absent if there are none. */
  readonly unclaimedCount?: number
  /** Includes waiters past their deadline that have not been removed yet. */
  readonly queueLength: number
  readonly queue: readonly WaiterView[]
  /** The number of multi-lock waiters; absent if there are none. */
  readonly severalCount?: number
  readonly waitingForSeveral?: readonly MultiLockWaiterView[]
  /** Where the next page of the three lists begins; absent on the last page. */
  readonly next?: LockPosition
}

interface SessionInfo extends IdentityField, RevocationFields {
  readonly session: SessionId
  readonly name: string | null
  readonly ttlMs: number
  readonly expiresInMs: number
  /** JSON text. */
  readonly metadata: string | null
}

/** A session in a listing. It omits the session's locks, so that the cost of a page does not depend on them. */
export interface SessionSummary extends SessionInfo {
  /** The number of the session's grants and waiters. */
  readonly requests: number
}

export interface SessionView extends SessionInfo {
  /** Sorted by token. */
  readonly holds: readonly {
    readonly lock: LockName
    readonly token: Token
    readonly mode: Mode
    readonly revoked?: true
  }[]
  /** Sorted by sequence number. */
  readonly waits: readonly {
    readonly lock: LockName
    readonly sequence: Sequence
    readonly position: number
    readonly requestId: RequestId
  }[]
}

export type RequestView =
  | {
      readonly state: 'waiting'
      readonly session: SessionId | null
      readonly sequence: Sequence
      readonly position: number
      readonly queueLength: number
      readonly waitedMs: number
      readonly waitEndsInMs: number
      readonly blockedBy: readonly BlockingLock[]
    }
  | {
      readonly state: 'granted'
      readonly session: SessionId | null
      readonly sequence: Sequence
      readonly token: Token
    }
  /** The lock is reserved for the request, and is reclaimed unless the acquire is retried. */
  | { readonly state: 'unclaimed'; readonly session: SessionId | null; readonly sequence: Sequence }
  /**
   * `token` and `endedBy` are null for a request that was never granted: it was canceled while it waited, or before it
   * arrived.
   */
  | {
      readonly state: 'ended'
      readonly session: SessionId | null
      readonly token: Token | null
      readonly endedBy: EndedBy | null
    }

export interface LockSummary extends WithheldFields {
  readonly lock: LockName
  /** The first ten holders, or all if the listing asks for them and there are at most `allHoldersMax`. */
  readonly holders: readonly HolderDetails[]
  readonly severalCount?: number
  readonly holderCount?: number
  readonly unclaimedCount?: number
  readonly queueLength: number
  /** How long the oldest waiter has waited; absent if there are no waiters. */
  readonly waitedMs?: number
}

const firstPage: LockPageRequest = { after: startOfLock, limit: 100 }
/** The most grants among which a read counts the unclaimed ones. */
const unclaimedScannedMax = 100
const requestsPerSlice = 10_000
/** The most sessions that one page of a listing scans. */
const sessionsScannedMax = 100_000

/** An unknown lock is reported as free, not as an error. */
export function viewLock(state: LockState, name: LockName, request = firstPage): LockView {
  const lock = state.locks.get(name)
  const withheld = withheldFields(state, name)
  if (lock === undefined) return { lock: name, holders: [], queueLength: 0, queue: [], ...withheld }
  const page = lockPage(state, lock, request)
  const queue = page.waiters.map((wait) => waiterView(state, lock, wait))
  const holders = page.holders.map((grant) => grantDetails(state, grant))
  const waitingForSeveral = page.multiLockWaiters.map((wait) => multiLockWaiterView(state, lock, wait))
  const multiLock = waitingForSeveral.length === 0 ? {} : { waitingForSeveral }
  return {
    lock: name,
    holders,
    ...countsOf(state, lock),
    queueLength: lock.queue.length,
    queue,
    ...multiLock,
    ...withheld,
    ...(page.next !== null && { next: page.next }),
  }
}

/**
 * Reads a session in slices, between which entries may be applied. Together the slices list exactly the session's
 * grants and waiters as of the first slice. Only modes and queue positions can be newer.
 */
export function sliceSession(state: LockState, id: SessionId): Iterable<SessionView> | 'unknown' | 'ended' {
  const session = liveSession(state, id)
  if (session === 'session_unknown') return 'unknown'
  return session === 'session_ended' ? 'ended' : slicesOf(state, session)
}

/**
 * Returns null if the request is unknown, its tombstone has expired, it was for another lock (as far as
 * `findTombstoneForLock` can tell), or its session does not exist or has ended. If `identity` has no request with this
 * id, another identity's request for the lock is shown.
 */
export function viewRequest(
  state: LockState,
  address: { lock: LockName; session: SessionId | null; requestId: RequestId },
  identity: string | null = null,
): RequestView | null {
  const { lock, session: id } = address
  const by = { identity, mayOperate: true, limit: null }
  const requestId = visibleRequestId(state, { kind: 'cancelRequest', by, ...address }, { sparesGrants: false })
  const session = id === null ? null : liveSession(state, id)
  if (typeof session === 'string') return null
  const request = requestsOf(state, session).get(requestId)
  if (request !== undefined && !hasRequestEnded(request, state.time)) {
    return request.lock.name === lock ? requestView(state, request) : null
  }
  const key = { session: session?.id ?? null, requestId }
  const tombstone = findTombstoneForLock(state, key, lock)
  if (tombstone === null || tombstone === 'otherLock') return null
  const { token, how } = tombstone
  return { state: 'ended', session: key.session, token, endedBy: token === null ? null : how }
}

/** Checks whether a fencing token still belongs to a current holder, on behalf of a protected resource. */
export function checkToken(state: LockState, { lock: name, token }: { lock: LockName; token: Token }): TokenView {
  const lock = state.locks.get(name)
  const holders = lock === undefined ? [] : holderDetails(state, lock)
  const grant = lock === undefined ? null : grantOf(lock, token)
  if (grant === null) return { valid: false, ...endDetailsOf(state, name, token), holders }
  const isOver = hasRequestEnded(grant, state.time)
  if (isOver) {
    const endedBy = grantEndReason(grant, state.time)
    const reason = reasonOf(grant, endedBy)
    return { valid: false, endedBy, ...(reason !== null && { reason }), holders }
  }
  if (isUnclaimed(state, grant)) return { valid: false, endedBy: 'unclaimed', holders }
  const isShown = holders.some((holder) => holder.token === token)
  return { valid: true, holders: isShown ? holders : [...holders, grantDetails(state, grant)] }
}

export interface TokenView {
  readonly valid: boolean
  /** Present only if the token is not valid. */
  readonly endedBy?: EndedBy
  readonly reason?: string
  /** The first few holders, plus the token's holder if the token is valid. */
  readonly holders: readonly HolderDetails[]
}

function summaryOf(state: LockState, lock: Lock, allHolders: boolean): LockSummary {
  const since = Math.min(
    lock.queue.at(0)?.since ?? Infinity,
    multiLockWaitsFor(state, lock)[0]?.request.since ?? Infinity,
  )
  const waited = since === Infinity ? {} : { waitedMs: state.time - since }
  const listsAll = allHolders && (lock.group?.grants.size ?? 0) <= allHoldersMax
  const holders = holderDetails(state, lock, listsAll ? { max: allHoldersMax } : {})
  return {
    lock: lock.name,
    holders,
    queueLength: lock.queue.length,
    ...countsOf(state, lock),
    ...waited,
    ...withheldFields(state, lock.name),
  }
}

interface SessionPage {
  readonly after: Sequence | null
  readonly limit: number
  readonly ownedBy?: string | null
  /** The beginning of a session's name or ID. */
  readonly prefix?: string | undefined
}

/**
 * Lists live sessions in the order in which they were opened. Pass `next` as `after` for the next page; it is null on
 * the last. A page can be short if many sessions had to be skipped.
 */
export function listSessions(
  state: LockState,
  { after, limit, ownedBy = null, prefix = '' }: SessionPage,
): { sessions: readonly SessionSummary[]; next: Sequence | null } {
  const sessions: SessionSummary[] = []
  let last = after
  let scanned = 0
  for (const session of sortedFrom(state.sessionsBySequence, ({ sequence }) => after !== null && sequence <= after)) {
    if (++scanned > sessionsScannedMax) return { sessions, next: asSequence(session.sequence - 1) }
    if ((ownedBy !== null && session.identity !== ownedBy) || hasSessionEnded(session, state.time)) continue
    if (!session.id.startsWith(prefix) && session.name?.startsWith(prefix) !== true) continue
    if (sessions.length >= limit) return { sessions, next: last }
    sessions.push({ ...sessionInfo(state, session), requests: session.requests.size })
    last = session.sequence
  }
  return { sessions, next: null }
}

/**
 * Returns counts for metrics. An ended session is excluded once its cleanup begins; other records count until removed.
 */
export function counts(state: LockState): {
  readonly sessions: number
  readonly held: number
  readonly waiting: number
  readonly requests: number
  readonly tombstones: number
  readonly endedTokens: number
  /** The bytes that the whole table counts toward the memory limit. */
  readonly bytes: number
} {
  let { held, waiting } = state
  let sessions = state.sessions.size
  for (const session of state.cleanups) {
    if (!hasSessionEnded(session, state.time)) continue
    sessions -= 1
    held -= session.requests.size - session.waiting
    waiting -= session.waiting
  }
  return {
    sessions,
    held,
    waiting,
    requests: held + waiting,
    tombstones: state.tombstones.count,
    endedTokens: state.endedTokens.byToken.size,
    bytes: usedBytes(state),
  }
}

function countsOf(state: LockState, lock: Lock): Pick<LockSummary, 'holderCount' | 'unclaimedCount' | 'severalCount'> {
  const unclaimedCount = countUnclaimed(state, lock)
  const holderCount = countGroupHolders(state, lock) - unclaimedCount
  const severalCount = multiLockWaitsFor(state, lock).length
  return {
    ...(severalCount > 0 && { severalCount }),
    ...(holderCount > 0 && { holderCount }),
    ...(unclaimedCount > 0 && { unclaimedCount }),
  }
}

function countUnclaimed(state: LockState, lock: Lock): number {
  const grants = liveHolders(state, lock, unclaimedScannedMax, unclaimedScannedMax)
  return grants.filter((grant) => isUnclaimed(state, grant)).length
}

function countGroupHolders(state: LockState, lock: Lock): number {
  let count = lock.group?.grants.size ?? 0
  if (count === 0 || !hasBacklog(state)) return count
  visitHolders(lock, holdersScannedPerRead, (grant) => {
    if (hasRequestEnded(grant, state.time)) count -= 1
    return true
  })
  return count
}

/** Copies the session's request lists and yields the first slice in the same step, with no entry in between. */
function* slicesOf(state: LockState, session: Session): Generator<SessionView, void> {
  const { nextToken } = state
  const facts = sessionInfo(state, session)
  const requests = session.waiting === session.requests.size ? [] : [...session.requests.values()]
  const waiting = [...waitsOf(state, session)]
  for (let from = 0; from === 0 || from < Math.max(requests.length, waiting.length); from += requestsPerSlice) {
    const holds: SessionView['holds'][number][] = []
    for (const request of requests.slice(from, from + requestsPerSlice)) {
      const { lock, token, options } = request
      if (token !== null && token < nextToken && !isUnclaimed(state, request))
        holds.push({
          lock: lock.name,
          token,
          mode: options.mode,
          ...(revocationOf(request) !== null && { revoked: true }),
        })
    }
    const waits: SessionView['waits'][number][] = []
    for (const wait of waiting.slice(from, from + requestsPerSlice)) {
      const { sequence, id: requestId } = wait
      for (const name of namesOf(wait)) {
        const lock = name === wait.lock.name ? wait.lock : state.locks.get(name)
        const position = 1 + (lock === undefined ? 0 : countQueuedBefore(lock, sequence))
        waits.push({ lock: name, sequence, position, requestId })
      }
    }
    yield { ...facts, holds, waits }
  }
}

function sessionInfo(
  state: LockState,
  { id, name, ttlMs, deadline, metadata, identity, revocation }: Session,
): SessionInfo {
  return {
    session: id,
    name,
    ttlMs,
    expiresInMs: deadline - state.time,
    metadata,
    ...identityField(identity),
    ...revocationFields(revocation),
  }
}

function requestView(state: LockState, request: Request): RequestView {
  const { lock, sequence, token } = request
  const session = request.session?.id ?? null
  if (isUnclaimed(state, request)) return { state: 'unclaimed', session, sequence }
  if (token !== null) return { state: 'granted', session, sequence, token }
  const { position, waitedMs, waitEndsInMs } = waiterView(state, lock, request)
  return {
    state: 'waiting',
    session,
    sequence,
    position,
    queueLength: lock.queue.length,
    waitedMs,
    waitEndsInMs,
    blockedBy: blockingLocks(state, request),
  }
}

/**
 * Returns a predicate for the names before a page. Both conditions hold for a prefix of the order, so their union does.
 */
export function isBeforePage(prefix: string, after: LockName | null): (lock: OrderedName) => boolean {
  const first = orderedName(prefix)
  const passed = after === null ? null : orderedName(after)
  return (lock) => isNameBefore(lock, first) || (passed !== null && !isNameBefore(passed, lock))
}

/**
 * Filters for lock listings. An index per filter would slow down every acquire, so a filtered page scans a bounded
 * range of names instead. A page can therefore be short or empty without being the last.
 */
const isOfKind: Readonly<Record<LockKind, (state: LockState, lock: Lock) => boolean>> = {
  contended: (state, lock) => lock.queue.length > 0 || multiLockWaitsFor(state, lock).length > 0,
  elections: isElection,
  campaigns: (state, lock) => isElection(state, lock) || isCandidate(state, lock.queue.first(1)[0] ?? null),
}

/** An election is a lock whose holder has a top-level `value` in its metadata. */
export function isElection(state: LockState, { holder }: Lock): boolean {
  return isCandidate(state, holder)
}

function isCandidate(state: LockState, request: Request | null): boolean {
  // The search for the key spares a listing from parsing the metadata of ordinary locks.
  if (request?.metadata?.includes('"value":') !== true) return false
  if (hasRequestEnded(request, state.time) || isUnclaimed(state, request)) return false
  return Object.hasOwn(JSON.parse(request.metadata), 'value')
}

/** The most locks that one page of a filtered listing scans. */
export const locksScannedMax = 20_000
/** The most locks that one page skips because all their holders have ended. */
const skippedMax = 4_000
/** The most holders in one row of a listing. With the largest metadata, they take about as much as a page may. */
export const allHoldersMax = 200
/** A page of a listing ends once it has this many holders. Even without metadata, few more would fit into a response. */
const holdersPerPageMax = 4_000

interface Page {
  readonly prefix: string
  readonly after: LockName | null
  readonly limit: number
}

interface LockSearch extends Page {
  readonly only?: LockKind | undefined
  readonly allHolders?: boolean
}

/** A range of lock records. `next` is the name after which the listing continues, or null at the end. */
export interface LockRange {
  readonly rows: readonly Lock[]
  readonly next: LockName | null
}

/** Returns a range of lock records in byte order of their names. */
export function lockRange(state: LockState, { prefix, after, limit }: Page): LockRange {
  const rows: Lock[] = []
  for (const lock of sortedFrom(state.locksByName, isBeforePage(prefix, after))) {
    if (!lock.name.startsWith(prefix)) break
    if (rows.length >= limit) return { rows, next: rows.at(-1)?.name ?? after }
    rows.push(lock)
  }
  return { rows, next: null }
}

/**
 * Lists locks that have holders or waiters, in byte order of their names. Pass `next` as `after` for the next page; it
 * is null on the last. With `rangeOf`, the caller can omit locks that the client may not read.
 */
export function listLocks(
  state: LockState,
  { only, allHolders = false, ...page }: LockSearch,
  rangeOf = (searched: Page): LockRange => lockRange(state, searched),
): { locks: readonly LockSummary[]; next: LockName | null } {
  // Only during a backlog can a lock have a record although all its holders have ended.
  const isBehind = hasBacklog(state)
  const range = rangeOf({
    ...page,
    limit: only === undefined ? page.limit + (isBehind ? skippedMax : 0) : locksScannedMax,
  })
  const locks: LockSummary[] = []
  let holders = 0
  let scanned = 0
  for (const lock of range.rows) {
    if (only !== undefined && !isOfKind[only](state, lock)) continue
    const summary = summaryOf(state, lock, allHolders)
    const isGranted = summary.holders.length > 0 || summary.unclaimedCount !== undefined
    if (isGranted || summary.waitedMs !== undefined) {
      const isFull = locks.length >= page.limit || holders >= holdersPerPageMax
      if (isFull) return { locks, next: locks.at(-1)?.lock ?? page.after }
      locks.push(summary)
      holders += summary.holders.length
    }
    if (isBehind) scanned += lock.group?.grants.size ?? 0
    if (scanned > holdersScannedPerRead / 2) return { locks, next: lock.name }
  }
  return { locks, next: range.next }
}

export interface QuarantineView {
  readonly remainingMs: number
  readonly allLocksMs: number
  readonly scopes: readonly { readonly scope: string; readonly remainingMs: number }[]
}

/** Returns the quarantine of a restored cluster, or null if there is none. `mayRead` selects the scopes to list. */
export function viewQuarantine(state: LockState, mayRead = (_name: string) => true): QuarantineView | null {
  const remainingMs = quarantineLeftMs(state)
  if (remainingMs === 0) return null
  const scopes = state.quarantinedScopes
    .filter(({ name }) => mayRead(name))
    .map((each) => ({ scope: scopeText(each), remainingMs: each.until - state.time }))
  return { remainingMs, allLocksMs: quarantineLeftMs(state, []), scopes }
}
