// Lease renewal as a pure state machine, without clock, timers, I/O or promises. `handleEvent` feeds it an event, and
// `nextAction` returns what to do now or how long to sleep. Both the renewal thread and the simulator run it.
//
// A lease is due a third of its TTL after its last successful renewal was sent. One request renews all sessions that
// are due now or soon. If an endpoint does not respond, the renewal is hedged: it stays in flight while another goes to
// a different endpoint or connection, and each response counts from when its own request was sent. Only a response that
// names the same session or token moves a deadline, and never earlier.
//
// The renewer uses a fixed interval instead of `renewInMs`, as docs/guides/writing-a-client.md allows. It is later by at
// most 1% of the TTL, cannot spin, and lets sessions share a request.
import {
  becomesLate,
  cutShort,
  endRenewal,
  isNewer,
  issuerOf,
  leasesOf,
  lose,
  loseAll,
  lostInMs,
  makeDue,
  markLost,
  noteEnded,
  noteFailure,
  noteRenewed,
  noteSent,
  notify,
  reportFailure,
  reportSuccess,
  scanIntervalMs,
  scheduleScan,
  startRenewing,
} from './renewal-state.ts'
import { areSessionsRenewed, isGrantRenewed, isSessionRenewed, parseProblem } from '../../calls/responses.ts'
import type { TakenGrant } from '../../calls/responses.ts'
import { reportsDenial } from '../../connections/exchange.ts'
import type { ExchangeResponse } from '../../connections/exchange.ts'
import type {
  Action,
  LeaseName,
  LeaseRenewal,
  LeaseToRenew,
  NodeResponse,
  RenewalEvent,
  RenewalFailure,
  ReportedEnd,
} from './messages.ts'
import type { Renewal, RenewalState, TrackedLease } from './renewal-state.ts'
import { errorRowOf } from '../../types/error-table.ts'
import { leftMs, suspensionCheckMs } from '../../runtime/clock.ts'
import type { Instant, Period } from '../../runtime/clock.ts'
import type { RenewalHint } from '../../connections/mux-connection.ts'

const awaitedMax = 64
/**
 * The minimum interval between scans. With thousands of leases some are always due, and each would cause a full scan.
 */
const scanIntervalMinMs = 10
/** The maximum number of actions that one scan queues, because `shift` is slow on a long array. */
const actionsMax = 1000

/** Applies a message from the user's thread, or the result of a renewal. */
export function handleEvent(state: RenewalState, event: RenewalEvent, now: Instant): void {
  switch (event.kind) {
    case 'hold':
      return hold(state, event.lease, now)
    case 'forget':
      return forget(state, event.id)
    case 'givenUp': {
      const lease = state.leases.get(event.id)
      if (lease !== undefined) markLost(state, lease)
      return
    }
    case 'moved':
      if (event.cluster === issuerOf(state)) return
      state.cluster = event.cluster
      state.router.moveTo(event.cluster)
      return loseAll(state, now)
    case 'members':
      return state.router.setMembers(event.members)
    case 'runOut': {
      const lease = state.leases.get(event.id)
      if (lease?.stage === 'held') lease.stage = 'running_out'
      return
    }
    case 'hint':
      return renewEarly(state, event.hint, now)
    case 'ping':
      return
    case 'answered':
    case 'failed':
      return applyResult(state, event, now)
  }
}

/** Adds a lease without scanning the others, so that a short-lived lock stays cheap. */
function hold(state: RenewalState, lease: LeaseToRenew, now: Instant): void {
  const renewed = startRenewing(lease)
  state.leases.set(lease.id, renewed)
  scheduleScan(state, renewed, now)
  applyTaken(state, renewed, now)
}

/**
 * Makes the hinted leases due. A hint proves nothing and may concern another client; only the renewal's response
 * counts.
 */
function renewEarly(state: RenewalState, hint: RenewalHint, now: Instant): void {
  const named = new Set([...hint.tokens, ...hint.sessions])
  for (const lease of state.leases.values()) {
    const { what } = lease
    if (!named.has(what.kind === 'lock' ? what.token : what.session)) continue
    makeDue(lease, now)
    scheduleScan(state, lease, now)
  }
}

/** Removes a lease. A renewal that includes it is canceled only if no other lease needs the response. */
function forget(state: RenewalState, id: number): void {
  const lease = state.leases.get(id)
  if (lease === undefined) return
  state.leases.delete(id)
  if (state.leases.size === 0) state.quiet = null
  if (lease.underWay === 0) return
  for (const [number, renewal] of state.renewals) {
    if (renewal.leases.some((other) => state.leases.has(other))) continue
    endRenewal(state, number, renewal)
    state.actions.push({ kind: 'cancel', renewal: number })
  }
}

/** Returns the next action to perform now, or `sleep` if there is none. */
export function nextAction(state: RenewalState, now: Instant): Action {
  if (state.actions.length === 0 && (state.quiet === null || leftMs(state.quiet, now) <= 0))
    state.quiet = scan(state, now)
  const first = state.actions.shift() ?? renewDue(state, now)
  if (first !== null) return first
  const quietForMs = state.quiet === null ? 0 : leftMs(state.quiet, now)
  return { kind: 'sleep', forMs: Math.max(1, quietForMs) }
}

/** Scans all leases, queues the resulting actions, and returns the period until the next scan. */
function scan(state: RenewalState, now: Instant): Period {
  const due: { readonly lease: TrackedLease; readonly rank: number }[] = []
  let deadlineMs = state.leases.size === 0 || now.sinceBootMs === null ? Infinity : suspensionCheckMs
  let dueMs = Infinity
  for (const lease of state.leases.values()) {
    if (state.actions.length >= actionsMax) return { from: now, ms: 0 }
    const endsInMs = lease.endAt === null ? Infinity : leftMs(lease.endAt, now)
    if (endsInMs <= 0) state.actions.push(kill(lease))
    else deadlineMs = Math.min(deadlineMs, endsInMs)
    if (lease.stage === 'lost') continue
    const heldForMs = lostInMs(lease, now)
    if (heldForMs <= 0) {
      state.actions.push(lose(state, lease, { kind: 'deadline', lastFailure: lease.lastFailure }))
      continue
    }
    deadlineMs = Math.min(deadlineMs, heldForMs)
    if (lease.stage === 'running_out') continue
    if (becomesLate(lease, heldForMs))
      state.actions.push(notify({ kind: 'late', id: lease.id, why: lease.lastFailure }))
    const dueInMs = leftMs(lease.due, now)
    if (dueInMs <= 0) due.push({ lease, rank: urgencyRank(lease, heldForMs) })
    else dueMs = Math.min(dueMs, dueInMs)
  }
  state.due = due
    .sort((one, other) => one.rank - other.rank)
    .reverse()
    .map(({ lease }) => lease)
  return { from: now, ms: Math.min(deadlineMs, Math.max(dueMs, scanIntervalMinMs, scanIntervalMs(state))) }
}

/**
 * Orders due leases, lowest rank first. A lease with an unanswered renewal comes first, because its retry takes over
 * that renewal's concurrency slot. Then come the leases closest to their deadline. A lease that is nearly lost comes
 * last, because its response would arrive too late and it would delay the others.
 */
function urgencyRank({ ttlMs, underWay }: TrackedLease, heldForMs: number): number {
  if (underWay > 0) return 0
  return heldForMs < ttlMs / 8 ? ttlMs + heldForMs : heldForMs
}

/** Starts the most urgent renewal. Returns null if none is due or too many are in flight. */
function renewDue(state: RenewalState, now: Instant): Action | null {
  for (let lease = state.due.at(-1); lease !== undefined; lease = state.due.at(-1)) {
    // The lease may have been forgotten, lost or renewed since the scan.
    const isStillDue = state.leases.get(lease.id) === lease && lease.stage === 'held' && leftMs(lease.due, now) <= 0
    if (isStillDue && lease.underWay === 0 && state.awaited >= awaitedMax) return null
    state.due.pop()
    if (isStillDue) return renew(state, lease, now)
  }
  return null
}

function kill(lease: TrackedLease): Action {
  lease.endAt = null
  return { kind: 'kill' }
}

/**
 * Sessions that fall due within this fraction of their TTL are renewed in the same request. It is half of the renewal
 * interval (a third of the TTL), so any two sessions end up in one batch.
 */
const soonShare = 1 / 6
/** The API's limit on sessions per batch renewal. */
const sessionsMax = 1000
/**
 * The timeout of a renewal. Without a response, another is sent after an eighth of the TTL or 2 s, whichever is
 * shorter, so a lease never has more than six in flight.
 */
const timeoutMaxMs = 10_000
/** A renewal counts as overdue shortly before its hedge is sent, so that the hedge gets another connection. */
const overdueShare = 0.9

/** Starts a renewal of one lock, or of all sessions that are due now or soon. */
function renew(state: RenewalState, first: TrackedLease, now: Instant): Action {
  const leases = first.what.kind === 'lock' ? [first] : sessionsDueSoon(state, first, now)
  const endpoint = endpointFor(state, first, now)
  const number = ++state.lastRenewal
  const of = first.what.kind === 'lock' ? 'lock' : 'sessions'
  state.renewals.set(number, { leases: leases.map(({ id }) => id), of, endpoint, sentAt: now, isSilent: false })
  state.awaited++
  let timeoutMs = 0
  let hedgeMs = Infinity
  for (const lease of leases) {
    noteSent(lease, endpoint, now)
    scheduleScan(state, lease, now)
    timeoutMs = Math.max(timeoutMs, lostInMs(lease, now))
    hedgeMs = Math.min(hedgeMs, lease.due.ms)
  }
  return {
    kind: 'send',
    renewal: number,
    endpoint,
    cluster: issuerOf(state),
    ...callFor(leases, first),
    timeoutMs: Math.ceil(Math.min(timeoutMaxMs, timeoutMs)),
    overdueMs: Math.floor(overdueShare * hedgeMs),
  }
}

/** Collects the sessions that are due now or soon, to renew them in as few requests as possible. */
function sessionsDueSoon(state: RenewalState, first: TrackedLease, now: Instant): readonly TrackedLease[] {
  const found = [first]
  for (const lease of state.leases.values()) {
    if (lease === first || lease.what.kind !== 'session' || lease.stage !== 'held') continue
    if (found.length >= sessionsMax) break
    const soonMs = lease.underWay === 0 && lease.failures === 0 ? lease.ttlMs * soonShare : 0
    if (leftMs(lease.due, now) <= soonMs) found.push(lease)
  }
  return found
}

/**
 * Picks another endpoint if the previous one failed or has not responded. Unanswered renewals stop counting toward the
 * concurrency limit, so that they do not block others.
 */
function endpointFor(state: RenewalState, lease: TrackedLease, now: Instant): string {
  const silent = lease.underWay > 0 ? lease.lastEndpoint : null
  if (silent !== null) {
    state.router.recordFailure(silent, now.monotonicMs)
    reportFailure(state, `${silent}: no response to a renewal`, now)
    for (const renewal of state.renewals.values()) {
      if (renewal.isSilent || !renewal.leases.includes(lease.id)) continue
      renewal.isSilent = true
      state.awaited--
    }
  }
  return state.router.next({ hops: 0, last: null, avoid: lease.lastEndpoint }, now.monotonicMs)
}

function callFor(leases: readonly TrackedLease[], { what }: TrackedLease): { path: string; body: unknown } {
  if (what.kind === 'lock') {
    return { path: `/v1/locks/${encodeURIComponent(what.lock)}/renew`, body: { token: what.token } }
  }
  const sessions = leases.flatMap((lease) => (lease.what.kind === 'session' ? [lease.what.session] : []))
  return { path: '/v1/sessions/renew', body: { sessions } }
}

/** Applies the result of a renewal: each of its leases is renewed, revoked, ended, or due again. */
function applyResult(state: RenewalState, event: Extract<RenewalEvent, { renewal: number }>, now: Instant): void {
  const renewal = state.renewals.get(event.renewal)
  if (renewal === undefined) return
  endRenewal(state, event.renewal, renewal)
  const leases = leasesOf(state, renewal)
  if (event.kind === 'answered') applyResponse(state, renewal, event.response, now)
  else applyFailure(state, renewal, event.failure, now)
  for (const lease of leases) scheduleScan(state, lease, now)
}

function applyResponse(state: RenewalState, renewal: Renewal, response: NodeResponse, now: Instant): void {
  const cluster = issuerOf(state)
  if (state.router.isForeign(renewal.endpoint, response))
    return scheduleRetry(
      state,
      renewal,
      leasesOf(state, renewal),
      { why: 'the response came from another cluster' },
      now,
    )
  if (cluster !== null && cluster !== state.router.cluster) return loseAll(state, now)
  const outcomeOf = readResponse(renewal, response)
  const renewed: LeaseRenewal[] = []
  const unanswered: TrackedLease[] = []
  let why = ''
  for (const lease of leasesOf(state, renewal)) {
    if (lease.stage === 'lost') continue
    const outcome = outcomeOf(lease.what)
    switch (outcome.kind) {
      case 'renewed': {
        const { kind: _, ...facts } = outcome
        // The response came after the deadline. A revoked lock may have passed on by then and is no longer listed
        // (H73).
        if (facts.lost > 0 && lostInMs(lease, now) <= 0) {
          state.actions.push(lose(state, lease, { kind: 'deadline', lastFailure: lease.lastFailure }))
          break
        }
        if (facts.taken !== undefined) noteTaken(state, lease, facts.taken, now)
        noteRenewed(lease, { from: renewal.sentAt, ms: facts.validForMs }, now)
        renewed.push({ id: lease.id, ...facts })
        break
      }
      case 'revoked':
        // Keep renewing although it extends nothing, so that the holder of a sessionless lock learns of a later break.
        noteRenewed(lease, { from: renewal.sentAt, ms: 0 }, now)
        state.actions.push(notify({ kind: 'revoked', id: lease.id, reason: outcome.reason }))
        break
      case 'ended':
        noteEnded(lease, now)
        state.actions.push(lose(state, lease, outcome))
        break
      case 'unusable':
        why = outcome.why
        unanswered.push(lease)
        break
    }
  }
  if (renewed.length > 0) state.actions.push(notify({ kind: 'renewed', sentAt: renewal.sentAt, leases: renewed }))
  // Queue these losses after the renewal message, so that the user's thread reports the reason given in the renewal.
  if (renewed.some(({ taken }) => taken !== undefined))
    for (const lease of state.leases.values()) applyTaken(state, lease, now)
  if (unanswered.length > 0)
    return scheduleRetry(state, renewal, unanswered, { why, isDenial: reportsDenial(response.body) }, now)
  state.router.recordResponse(renewal.endpoint, response)
  reportSuccess(state)
}

function applyFailure(state: RenewalState, renewal: Renewal, failure: RenewalFailure, now: Instant): void {
  const leases = leasesOf(state, renewal)
  if (!failure.wasStale) return scheduleRetry(state, renewal, leases, failure, now)
  for (const lease of leases) if (isNewer(lease, renewal.sentAt)) makeDue(lease, now)
}

function readResponse(renewal: Renewal, response: ResponseBody): (what: LeaseName) => RenewalOutcome {
  const ofSession = renewal.of === 'sessions' ? readSessionsResponse(response) : null
  return (what) => {
    if (what.kind === 'lock') return readLockResponse(response, what)
    return ofSession === null
      ? { kind: 'unusable', why: 'the response is for another lock or session' }
      : ofSession(what.session)
  }
}

/** Schedules a retry with jitter for the leases of a failed renewal, unless a newer renewal has succeeded. */
function scheduleRetry(
  state: RenewalState,
  renewal: Renewal,
  leases: readonly TrackedLease[],
  { why, isDenial = false }: { readonly why: string; readonly isDenial?: boolean },
  now: Instant,
): void {
  state.router.recordFailure(renewal.endpoint, now.monotonicMs)
  const share = state.random()
  const retried = leases.filter((lease) => isNewer(lease, renewal.sentAt))
  for (const lease of retried) noteFailure(lease, { why, share }, now)
  // A denial shows that a node is usable. Only the failure of a request already names its endpoint.
  if (isDenial) reportSuccess(state)
  else if (retried.length > 0)
    reportFailure(state, why.startsWith(renewal.endpoint) ? why : `${renewal.endpoint}: ${why}`, now)
}

export type ResponseBody = Pick<ExchangeResponse, 'status' | 'body'>

/** What a renewal response means for one lease. After `unusable`, the renewal is retried at another endpoint. */
export type RenewalOutcome =
  | {
      readonly kind: 'renewed'
      readonly validForMs: number
      readonly requests: number | null
      readonly lost: number
      readonly taken?: readonly TakenGrant[]
    }
  | { readonly kind: 'revoked'; readonly reason: string | undefined }
  | ReportedEnd
  | { readonly kind: 'unusable'; readonly why: string }

function readLockResponse(response: ResponseBody, { token }: Extract<LeaseName, { kind: 'lock' }>): RenewalOutcome {
  const { status, body } = response
  if (status === 200 && isGrantRenewed(body) && body.token === token)
    return { kind: 'renewed', validForMs: body.validForMs, requests: null, lost: 0 }
  const problem = parseProblem(response)
  if (problem === null || status >= 500) return unusable(response)
  // No other node will contradict these errors. After any other, the lease remains held until its deadline.
  if (errorRowOf(problem.code)?.category !== 'ended' && problem.code !== 'held_by_session') return unusable(response)
  return problem.endedBy === 'revoked' ? { kind: 'revoked', reason: problem.reason } : { kind: 'ended', ...problem }
}

/** Parses the response to a batch renewal, and returns a function that looks up the result of each session. */
function readSessionsResponse(response: ResponseBody): (session: string) => RenewalOutcome {
  const { status, body } = response
  if (status !== 200 || !areSessionsRenewed(body)) return () => unusable(response)
  const renewed = new Map(body.renewed.filter(isSessionRenewed).map((each) => [each.session, each]))
  const ended = new Set(body.gone)
  const revoked = new Map(body.revoked?.map(({ session, reason }) => [session, reason]))
  return (session) => {
    if (revoked.has(session)) return { kind: 'revoked', reason: revoked.get(session) }
    if (ended.has(session)) return { kind: 'ended', code: 'session_ended', endedBy: null }
    const found = renewed.get(session)
    if (found === undefined) return { kind: 'unusable', why: 'the response does not name the session' }
    const { validForMs, requests, lost = 0, taken } = found
    return { kind: 'renewed', validForMs, requests: requests ?? null, lost, ...(taken && { taken }) }
  }
}

function unusable(response: ResponseBody): RenewalOutcome {
  return { kind: 'unusable', why: parseProblem(response)?.code ?? `unexpected response with status ${response.status}` }
}

/**
 * How long a taken lock is remembered past its deadline, because its lease may arrive after the renewal that listed it.
 */
const keptMs = 60_000

/** Records the `taken` list of a session renewal. Must be called before that renewal extends the session. */
function noteTaken(state: RenewalState, session: TrackedLease, grants: readonly TakenGrant[], now: Instant): void {
  const { taken } = state
  for (const [token, { valid }] of taken) if (leftMs(valid, now) < -keptMs) taken.delete(token)
  for (const grant of grants) taken.set(grant.token, { grant, valid: taken.get(grant.token)?.valid ?? session.valid })
}

/**
 * Shortens or ends a lock's lease if a session renewal listed the lock as taken. A lock in a session has a lease here
 * only to enforce a deadline of its own, or because its loss must end the process even if the user's thread is blocked.
 * The user's thread applies the same list to its lock objects (leases/taken-locks.ts).
 */
function applyTaken(state: RenewalState, lease: TrackedLease, now: Instant): void {
  const taken = lease.what.kind === 'lock' ? state.taken.get(lease.what.token) : undefined
  if (taken === undefined || lease.stage === 'lost') return
  const { endedBy, reason } = taken.grant
  if (endedBy === 'revoked') cutShort(lease, taken.valid, now)
  else {
    noteEnded(lease, now)
    state.actions.push(
      lose(state, lease, { kind: 'ended', code: 'token_stale', endedBy, ...(reason !== undefined && { reason }) }),
    )
  }
  scheduleScan(state, lease, now)
}
