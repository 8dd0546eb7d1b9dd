import { unschedule } from '../collections/deadlines.ts'
import { removeSorted } from '../collections/sorted.ts'
import { dropSessionTombstones } from '../memory/remembered.ts'
import { weightOf } from '../state/accounts.ts'
import { changeSession, trackEnd, trackDroppedTombstones } from '../state/changes.ts'
import type { CloseSession, WithActor, RevokeSession } from '../state/command.ts'
import { hasSessionEnded, scheduleSession } from '../state/due.ts'
import type { Lock, LockState, Request, Session } from '../state/state.ts'
import { waitsOf } from '../state/waits.ts'
import type { ApplyContext } from './work.ts'
import { endGrant, endWait, recordSessionTombstone } from './ending.ts'
import { serveAll } from './queue.ts'
import { liveSession } from './sessions.ts'
import { awaitedLocks } from './several.ts'
import { spend } from './work.ts'

/**
 * A session ends in one entry, whether it is closed or expires: from then on it and all its requests count as past
 * their deadline. The cleanup then removes the waiters, the grants and finally the session, over as many entries as it
 * needs.
 */
export function closeSession(step: ApplyContext, { kind, session: id, by }: (CloseSession | RevokeSession) & WithActor): void {
  const { state } = step
  const session = liveSession(state, id)
  if (typeof session === 'string') return
  const change = changeSession(state, session)
  change.deadline = state.time
  change.closure = { isForced: kind === 'revokeSession', by: by ?? null }
  const touched = new Set<Lock>()
  for (const grant of cleanUpSession(step, session, touched)) {
    endGrant(state, grant, 'session_closed')
    touched.add(grant.lock)
  }
  serveAll(step, touched)
}

/**
 * Continues the cleanup of an ended session, or of a revoked one, which loses only its waiters. Ends waiters in
 * sequence order and adds their locks to `touched`. Returns the grants in token order. The caller ends them together
 * with all other due grants, or queues would be served too early (H6).
 */
export function cleanUpSession(step: ApplyContext, session: Session, touched: Set<Lock>): readonly Request[] {
  const { state } = step
  for (const wait of takeWithinBudget(step, waitsOf(state, session))) {
    endWait(step, wait, 'session_ended')
    for (const lock of awaitedLocks(state, wait)) touched.add(lock)
  }
  if (!hasSessionEnded(session, state.time)) {
    setBacklog(state, session, session.waiting > 0)
    return []
  }
  // If any budget is left, all waiters have been removed, so only grants remain.
  const grants = takeWithinBudget(step, session.requests.values())
  for (const { id } of grants) session.requests.delete(id)
  if (session.requests.size > 0) setBacklog(state, session, true)
  else removeSession(state, session)
  return grants
}

function takeWithinBudget(step: ApplyContext, requests: Iterable<Request>): readonly Request[] {
  const taken: Request[] = []
  if (step.workLeft <= 0) return taken
  for (const request of requests) {
    if (!spend(step, weightOf(request))) break
    taken.push(request)
  }
  return taken
}

/**
 * Schedules an unfinished cleanup for now, behind everything due earlier, so a large session delays no other expiry.
 */
function setBacklog(state: LockState, session: Session, hasBacklog: boolean): void {
  changeSession(state, session).cleanupAt = hasBacklog ? state.time : null
  if (hasBacklog) state.cleanups.add(session)
  else state.cleanups.delete(session)
  scheduleSession(state, session)
}

function removeSession(state: LockState, session: Session): void {
  state.sessions.delete(session.id)
  state.openings.delete(session.requestId)
  state.cleanups.delete(session)
  removeSorted(state.sessionsBySequence, session)
  unschedule(state.deadlines, session)
  trackEnd(state, session)
  trackDroppedTombstones(state, session.id, dropSessionTombstones(state.tombstones, session.id))
  recordSessionTombstone(state, session)
}
