import { leftMs } from '../shared/clock.ts'
import type { Instant } from '../shared/clock.ts'
import { lostInMs, noteSent } from './renewed-lease.ts'
import type { TrackedLease } from './renewed-lease.ts'
import type { Action } from './renewal-events.ts'
import { scheduleScan } from './renewal-state.ts'
import type { RenewalState } from './renewal-state.ts'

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

/** Starts a renewal of one lock, or of all sessions that are due now or soon. */
export function renew(state: RenewalState, first: TrackedLease, now: Instant): Action {
  const leases = first.what.kind === 'lock' ? [first] : sessionsDueSoon(state, first, now)
  const endpoint = endpointFor(state, first, now)
  const number = ++state.lastRenewal
  const of = first.what.kind === 'lock' ? 'lock' : 'sessions'
  state.renewals.set(number, { leases: leases.map(({ id }) => id), of, endpoint, sentAt: now, isSilent: false })
  state.awaited++
  let timeoutMs = 0
  for (const lease of leases) {
    noteSent(lease, endpoint, now)
    scheduleScan(state, lease, now)
    timeoutMs = Math.max(timeoutMs, lostInMs(lease, now))
  }
  return {
    kind: 'send',
    renewal: number,
    endpoint,
    ...callFor(leases, first),
    timeoutMs: Math.ceil(Math.min(timeoutMaxMs, timeoutMs)),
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
    state.endpoints.recordFailure(silent, now.monotonicMs)
    for (const renewal of state.renewals.values()) {
      if (renewal.isSilent || !renewal.leases.includes(lease.id)) continue
      renewal.isSilent = true
      state.awaited--
    }
  }
  return state.endpoints.next({ hops: 0, last: null, avoid: lease.lastEndpoint }, now.monotonicMs)
}

function callFor(leases: readonly TrackedLease[], { what }: TrackedLease): { path: string; body: unknown } {
  if (what.kind === 'lock') {
    return { path: `/v1/locks/${encodeURIComponent(what.lock)}/renew`, body: { token: what.token } }
  }
  const sessions = leases.flatMap((lease) => (lease.what.kind === 'session' ? [lease.what.session] : []))
  return { path: '/v1/sessions/renew', body: { sessions } }
}
