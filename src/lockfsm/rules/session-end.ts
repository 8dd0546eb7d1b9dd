// What ends with a session, when it is closed or expires: its waits leave and its grants end in one step. It uses the
// rules of locks, which `sessions.ts` does not know.
import { unschedule } from '../collections/deadlines.ts'
import { removeSorted } from '../collections/sorted.ts'
import { forgetSession } from '../memory/remembered.ts'
import { noteEnd, noteForgotten } from '../state/changes.ts'
import type { CloseSession, OnBehalf, RevokeSession } from '../state/command.ts'
import type { Lock, Request, Session } from '../state/state.ts'
import type { Step } from './answers.ts'
import { endGrant, endWait, isTakenBy, rememberSession } from './ending.ts'
import { serveAll } from './queue.ts'
import { liveSession } from './sessions.ts'
import { awaitedBy } from './several.ts'

export function closeSession(step: Step, { kind, session: id, by }: (CloseSession | RevokeSession) & OnBehalf): void {
  const session = liveSession(step.state, id)
  if (typeof session === 'string') return
  const touched = new Set<Lock>()
  for (const grant of endSession(step, session, touched)) {
    endGrant(step.state, grant, 'session_closed', { isTaken: kind === 'revokeSession' || isTakenBy(by, grant) })
    touched.add(grant.lock)
  }
  serveAll(step, touched)
}

/**
 * Ends the session and its waits, in the order of their sequence, and adds their locks to `touched`. Returns its grants
 * in the order of their tokens: the caller ends them with all others that are due, or queues would be served too early
 * (H6).
 */
export function endSession(step: Step, session: Session, touched: Set<Lock>): readonly Request[] {
  const { state } = step
  state.sessions.delete(session.id)
  state.openings.delete(session.requestId)
  removeSorted(state.sessionsBySequence, session)
  unschedule(state.deadlines, session)
  noteEnd(state, session)
  noteForgotten(state, session.id, forgetSession(state.remembered, session.id))
  rememberSession(state, session)

  const requests = [...session.requests.values()]
  session.requests.clear()
  for (const wait of waitsInOrder(requests)) {
    endWait(step, wait, 'session_ended')
    for (const lock of awaitedBy(state, wait)) touched.add(lock)
  }
  return grantsInOrder(requests)
}

export function waitsInOrder(requests: Iterable<Request>): readonly Request[] {
  return [...requests].filter((request) => request.token === null).sort((a, b) => a.sequence - b.sequence)
}

export function grantsInOrder(requests: Iterable<Request>): readonly Request[] {
  return [...requests].filter((request) => request.token !== null).sort((a, b) => (a.token ?? 0) - (b.token ?? 0))
}
