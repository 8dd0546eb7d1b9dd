import type { Instant } from '../shared/clock.ts'
import { isNewer, lostInMs, makeDue, noteEnded, noteFailure, noteRenewed } from './renewed-lease.ts'
import type { RenewedLease } from './renewed-lease.ts'
import { readLockAnswer, readSessionsAnswer } from './renewal-answers.ts'
import type { AnswerText, RenewalAnswer } from './renewal-answers.ts'
import type { NodeAnswer, RenewalEvent, RenewalFailure } from './renewal-events.ts'
import { endRenewal, leasesOf, lookInTime, lose, loseAll, tell } from './renewal-state.ts'
import type { Renewal, RenewalState } from './renewal-state.ts'
import type { LeaseName, Renewed } from './renewer-messages.ts'
import { applyTaken, noteTaken } from './taken-leases.ts'

/** Applies the result of a renewal: each of its leases is renewed, revoked, ended, or due again. */
export function takeResult(state: RenewalState, event: Extract<RenewalEvent, { renewal: number }>, now: Instant): void {
  const renewal = state.renewals.get(event.renewal)
  if (renewal === undefined) return
  endRenewal(state, event.renewal, renewal)
  const leases = leasesOf(state, renewal)
  if (event.kind === 'answered') answered(state, renewal, event.response, now)
  else failed(state, renewal, event.failure, now)
  for (const lease of leases) lookInTime(state, lease, now)
}

function answered(state: RenewalState, renewal: Renewal, response: NodeAnswer, now: Instant): void {
  const { cluster } = state.endpoints
  if (state.endpoints.isForeign(renewal.endpoint, response))
    return again(state, renewal, leasesOf(state, renewal), 'the answer came from another cluster', now)
  if (cluster !== null && cluster !== state.endpoints.cluster) return loseAll(state, now)
  const said = readAnswer(renewal, response)
  const renewed: Renewed[] = []
  const unheard: RenewedLease[] = []
  let why = ''
  for (const lease of leasesOf(state, renewal)) {
    if (lease.stage === 'lost') continue
    const answerToIt = said(lease.what)
    switch (answerToIt.kind) {
      case 'renewed': {
        const { kind: _, ...facts } = answerToIt
        // The response came after the deadline. A revoked lock may have passed on by then and is no longer listed
        // (H73).
        if (facts.lost > 0 && lostInMs(lease, now) <= 0) {
          state.toDo.push(lose(state, lease, { kind: 'deadline', lastFailure: lease.lastFailure }))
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
        state.toDo.push(tell({ kind: 'revoked', id: lease.id, reason: answerToIt.reason }))
        break
      case 'ended':
        noteEnded(lease, now)
        state.toDo.push(lose(state, lease, answerToIt))
        break
      case 'unusable':
        why = answerToIt.why
        unheard.push(lease)
        break
    }
  }
  if (renewed.length > 0) state.toDo.push(tell({ kind: 'renewed', sentAt: renewal.sentAt, leases: renewed }))
  // Queue these losses after the renewal message, so that the user's thread reports the reason given in the renewal.
  if (renewed.some(({ taken }) => taken !== undefined))
    for (const lease of state.leases.values()) applyTaken(state, lease, now)
  if (unheard.length > 0) return again(state, renewal, unheard, why, now)
  state.endpoints.answered(renewal.endpoint, response)
}

function failed(state: RenewalState, renewal: Renewal, failure: RenewalFailure, now: Instant): void {
  const leases = leasesOf(state, renewal)
  if (!failure.wasStale) return again(state, renewal, leases, failure.why, now)
  for (const lease of leases) if (isNewer(lease, renewal.sentAt)) makeDue(lease, now)
}

function readAnswer(renewal: Renewal, response: AnswerText): (what: LeaseName) => RenewalAnswer {
  const ofSession = renewal.of === 'sessions' ? readSessionsAnswer(response) : null
  return (what) => {
    if (what.kind === 'lock') return readLockAnswer(response, what)
    return ofSession === null ? { kind: 'unusable', why: 'the answer is for something else' } : ofSession(what.session)
  }
}

/** Schedules a retry with jitter for the leases of a failed renewal, unless a newer renewal has succeeded. */
function again(
  state: RenewalState,
  renewal: Renewal,
  leases: readonly RenewedLease[],
  why: string,
  now: Instant,
): void {
  state.endpoints.failed(renewal.endpoint, now.monotonicMs)
  const share = state.random()
  for (const lease of leases) if (isNewer(lease, renewal.sentAt)) noteFailure(lease, { why, share }, now)
}
