// Notifies a session of grants that were taken from it. Its client renews only the session, and would otherwise keep
// working under a lost lock. Every renewal reports the number of lost grants (H49). From cluster version 5 on it also
// lists the recent ones, so that the client can act on the response alone, even while its event loop is blocked.
//
// A grant stays listed until the deadline that the session had when the grant was taken. By then the client has either
// received the list in a renewal or let its own deadline pass (H73).
import { changeSession } from '../state/changes.ts'
import { addUsage, removeUsage } from '../state/usage.ts'
import type { LockState, Request, Session } from '../state/state.ts'
import type { TakenGrant } from '../state/record-types.ts'
import { since } from '../state/version.ts'
import { tokenOf } from './results.ts'

/** The maximum length of the list. A revoked grant is never evicted from it, because safety depends on its entry. */
export const takenListedMax = 64

export function notifySession(
  state: LockState,
  grant: Request,
  endedBy: TakenGrant['endedBy'] | 'max_hold',
  reason: string | null = null,
): void {
  const { session } = grant
  if (session === null) return
  // A revoked grant was already counted as lost when it was revoked.
  if (grant.options.revocation === null) changeSession(state, session).lost += 1
  // A maximum hold time needs no notice, because the client has known it since the grant.
  if (state.version < since.revoke || endedBy === 'max_hold') return
  const token = tokenOf(grant)
  const others = (session.taken ?? []).filter((each) => each.token !== token)
  const taken = [...others, { token, endedBy, reason, listedUntil: session.deadline }]
  const dropped = taken.length > takenListedMax ? taken.find((each) => !isRevoked(each)) : null
  filterTaken(state, session, taken, (each) => each !== dropped)
}

/** Whether this many grants can be revoked without revoking their session. */
export function canRevokeSeparately({ supportsRevoke, taken }: Session, count: number): boolean {
  return supportsRevoke && (taken?.filter(isRevoked).length ?? 0) + count <= takenListedMax
}

/** Removes a revoked grant from the session's list after its holder has released it. */
export function unlistRevoked(state: LockState, { session, token }: Request): void {
  if (session === null || session.taken === null) return
  filterTaken(state, session, session.taken, (each) => each.token !== token || !isRevoked(each))
}

export function pruneTaken(state: LockState, session: Session): void {
  if (session.taken !== null) filterTaken(state, session, session.taken, ({ listedUntil }) => listedUntil > state.time)
}

function filterTaken(
  state: LockState,
  session: Session,
  taken: readonly TakenGrant[],
  isKept: (grant: TakenGrant) => boolean,
): void {
  const kept = taken.filter(isKept)
  removeUsage(state, session)
  changeSession(state, session).taken = kept.length === 0 ? null : kept
  addUsage(state, session)
}

function isRevoked({ endedBy }: TakenGrant): boolean {
  return endedBy === 'revoked'
}
