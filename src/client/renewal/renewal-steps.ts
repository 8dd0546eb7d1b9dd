// Lease renewal as a pure state machine, without clock, timers, I/O or promises. `handleEvent` feeds it an event, and
// `nextAction` returns what to do now or how long to sleep. Both the renewal thread and the simulator run it.
//
// A lease is due a third of its TTL after its last successful renewal was sent. One request renews all sessions that
// are due now or soon. If an endpoint does not respond, the renewal is hedged: it stays in flight while another goes to
// a different endpoint, and each response counts from when its own request was sent. Only a response that names the
// same session or token moves a deadline, and never earlier.
import type { RenewalHint } from '../calls/calls-connection.ts'
import { leftMs, suspensionCheckMs } from '../shared/clock.ts'
import type { Instant, Period } from '../shared/clock.ts'
import { becomesLate, lostInMs, makeDue, startRenewing } from './renewed-lease.ts'
import type { TrackedLease } from './renewed-lease.ts'
import type { Action, RenewalEvent } from './renewal-events.ts'
import { applyResult } from './renewal-results.ts'
import { renew } from './renewal-sending.ts'
import { scanIntervalMs, endRenewal, leasesOf, scheduleScan, lose, loseAll, markLost, notify } from './renewal-state.ts'
import type { RenewalState } from './renewal-state.ts'
import type { LeaseToRenew } from './renewer-messages.ts'
import { applyTaken } from './taken-leases.ts'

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
      return forget(state, event.id, now)
    case 'givenUp': {
      const lease = state.leases.get(event.id)
      if (lease !== undefined) markLost(state, lease)
      return
    }
    case 'moved':
      if (event.cluster === state.endpoints.cluster) return
      state.endpoints.moveTo(event.cluster)
      return loseAll(state, now)
    case 'runOut': {
      const lease = state.leases.get(event.id)
      if (lease?.stage === 'held') lease.stage = 'running_out'
      return
    }
    case 'hint':
      return renewEarly(state, event.hint, now)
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

/** Removes a lease and cancels every renewal that includes it. The other leases of those renewals become due again. */
function forget(state: RenewalState, id: number, now: Instant): void {
  const lease = state.leases.get(id)
  if (lease === undefined) return
  state.leases.delete(id)
  if (state.leases.size === 0) state.quiet = null
  if (lease.underWay === 0) return
  for (const [number, renewal] of state.renewals) {
    if (!renewal.leases.includes(id)) continue
    endRenewal(state, number, renewal)
    state.actions.push({ kind: 'cancel', renewal: number })
    for (const other of leasesOf(state, renewal)) {
      makeDue(other, now)
      scheduleScan(state, other, now)
    }
  }
}

/** Returns the next action to perform now, or `sleep` if there is none. */
export function nextAction(state: RenewalState, now: Instant): Action {
  if (state.actions.length === 0 && (state.quiet === null || leftMs(state.quiet, now) <= 0)) state.quiet = scan(state, now)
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
    if (becomesLate(lease, heldForMs)) state.actions.push(notify({ kind: 'late', id: lease.id, why: lease.lastFailure }))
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
