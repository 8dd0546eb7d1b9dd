// The end of a session, when it is closed or expires. It ends in one entry: from then on it is past its deadline, and so
// are all its requests. The cleanup removes their records, first the waits and then the grants, over as many entries as
// it needs. The record of the session goes last. These rules use those of locks, which `sessions.ts` does not know.
import { unschedule } from '../collections/deadlines.ts'
import { removeSorted } from '../collections/sorted.ts'
import { forgetSession } from '../memory/remembered.ts'
import { weightOf } from '../state/accounts.ts'
import { changeSession, noteEnd, noteForgotten } from '../state/changes.ts'
import type { CloseSession, OnBehalf, RevokeSession } from '../state/command.ts'
import { isSessionOver, scheduleSession } from '../state/due.ts'
import type { Lock, LockState, Request, Session } from '../state/state.ts'
import { waitsOf } from '../state/waits.ts'
import type { Step } from './answers.ts'
import { endGrant, endWait, rememberSession } from './ending.ts'
import { serveAll } from './queue.ts'
import { liveSession } from './sessions.ts'
import { awaitedBy } from './several.ts'
import { spend } from './work.ts'

export function closeSession(step: Step, { kind, session: id, by }: (CloseSession | RevokeSession) & OnBehalf): void {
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
 * Continues the cleanup of a session that has ended, or of a revoked one, which loses only its waits. Ends waits in the
 * order of their sequence and adds their locks to `touched`. Returns grants in the order of their tokens: the caller ends
 * them with all others that are due, or queues would be served too early (H6).
 */
export function cleanUpSession(step: Step, session: Session, touched: Set<Lock>): readonly Request[] {
  const { state } = step
  for (const wait of affordable(step, waitsOf(state, session))) {
    endWait(step, wait, 'session_ended')
    for (const lock of awaitedBy(state, wait)) touched.add(lock)
  }
  if (!isSessionOver(session, state.time)) {
    setBacklog(state, session, session.waiting > 0)
    return []
  }
  // If any budget is left, only grants remain.
  const grants = affordable(step, session.requests.values())
  for (const { id } of grants) session.requests.delete(id)
  if (session.requests.size > 0) setBacklog(state, session, true)
  else removeSession(state, session)
  return grants
}

function affordable(step: Step, requests: Iterable<Request>): readonly Request[] {
  const taken: Request[] = []
  if (step.workLeft <= 0) return taken
  for (const request of requests) {
    if (!spend(step, weightOf(request))) break
    taken.push(request)
  }
  return taken
}

/** An unfinished cleanup is due now, behind all that was due earlier. A large session therefore delays no other expiry. */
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
  noteEnd(state, session)
  noteForgotten(state, session.id, forgetSession(state.remembered, session.id))
  rememberSession(state, session)
}
