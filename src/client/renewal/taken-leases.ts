import type { TakenGrant } from '../calls/answers.ts'
import { leftMs } from '../shared/clock.ts'
import type { Instant } from '../shared/clock.ts'
import { cutShort, noteEnded } from './renewed-lease.ts'
import type { TrackedLease } from './renewed-lease.ts'
import { scheduleScan, lose } from './renewal-state.ts'
import type { RenewalState } from './renewal-state.ts'

/**
 * How long a taken lock is remembered past its deadline, because its lease may arrive after the renewal that listed it.
 */
const keptMs = 60_000

/** Records the `taken` list of a session renewal. Must be called before that renewal extends the session. */
export function noteTaken(
  state: RenewalState,
  session: TrackedLease,
  grants: readonly TakenGrant[],
  now: Instant,
): void {
  const { taken } = state
  for (const [token, { valid }] of taken) if (leftMs(valid, now) < -keptMs) taken.delete(token)
  for (const grant of grants) taken.set(grant.token, { grant, valid: taken.get(grant.token)?.valid ?? session.valid })
}

/**
 * Shortens or ends a lock's lease if a session renewal listed the lock as taken. A lock in a session has a lease here
 * only to enforce a deadline of its own, or because its loss must end the process even if the user's thread is blocked.
 * The user's thread applies the same list to its lock objects (locks/taken-locks.ts).
 */
export function applyTaken(state: RenewalState, lease: TrackedLease, now: Instant): void {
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
