import type { Instant } from '../shared/clock.ts'
import { isNewer, lostInMs, makeDue, noteEnded, noteFailure, noteRenewed } from './renewed-lease.ts'
import type { TrackedLease } from './renewed-lease.ts'
import { readLockResponse, readSessionsResponse } from './renewal-answers.ts'
import type { ResponseBody, RenewalOutcome } from './renewal-answers.ts'
import type { NodeResponse, RenewalEvent, RenewalFailure } from './renewal-events.ts'
import { endRenewal, leasesOf, scheduleScan, lose, loseAll, notify } from './renewal-state.ts'
import type { Renewal, RenewalState } from './renewal-state.ts'
import type { LeaseName, LeaseRenewal } from './renewer-messages.ts'
import { applyTaken, noteTaken } from './taken-leases.ts'

/** Applies the result of a renewal: each of its leases is renewed, revoked, ended, or due again. */
export function applyResult(state: RenewalState, event: Extract<RenewalEvent, { renewal: number }>, now: Instant): void {
  const renewal = state.renewals.get(event.renewal)
  if (renewal === undefined) return
  endRenewal(state, event.renewal, renewal)
  const leases = leasesOf(state, renewal)
  if (event.kind === 'answered') applyResponse(state, renewal, event.response, now)
  else applyFailure(state, renewal, event.failure, now)
  for (const lease of leases) scheduleScan(state, lease, now)
}

function applyResponse(state: RenewalState, renewal: Renewal, response: NodeResponse, now: Instant): void {
  const { cluster } = state.endpoints
  if (state.endpoints.isForeign(renewal.endpoint, response))
    return scheduleRetry(state, renewal, leasesOf(state, renewal), 'the answer came from another cluster', now)
  if (cluster !== null && cluster !== state.endpoints.cluster) return loseAll(state, now)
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
        // Keep renewing although it extends nothing, so that the holder also learns if the lock is later broken.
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
  if (unanswered.length > 0) return scheduleRetry(state, renewal, unanswered, why, now)
  state.endpoints.recordResponse(renewal.endpoint, response)
}

function applyFailure(state: RenewalState, renewal: Renewal, failure: RenewalFailure, now: Instant): void {
  const leases = leasesOf(state, renewal)
  if (!failure.wasStale) return scheduleRetry(state, renewal, leases, failure.why, now)
  for (const lease of leases) if (isNewer(lease, renewal.sentAt)) makeDue(lease, now)
}

function readResponse(renewal: Renewal, response: ResponseBody): (what: LeaseName) => RenewalOutcome {
  const ofSession = renewal.of === 'sessions' ? readSessionsResponse(response) : null
  return (what) => {
    if (what.kind === 'lock') return readLockResponse(response, what)
    return ofSession === null ? { kind: 'unusable', why: 'the answer is for something else' } : ofSession(what.session)
  }
}

/** Schedules a retry with jitter for the leases of a failed renewal, unless a newer renewal has succeeded. */
function scheduleRetry(
  state: RenewalState,
  renewal: Renewal,
  leases: readonly TrackedLease[],
  why: string,
  now: Instant,
): void {
  state.endpoints.recordFailure(renewal.endpoint, now.monotonicMs)
  const share = state.random()
  for (const lease of leases) if (isNewer(lease, renewal.sentAt)) noteFailure(lease, { why, share }, now)
}
