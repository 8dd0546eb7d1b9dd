// An index of all waiting requests, ordered by session and then by sequence number. It finds a session's waiters
// without scanning its grants, and lets a scan of all waiters resume in a later entry (rules/sweep.ts).
import { addOrdered, deleteOrdered, orderedFrom } from '../collections/ordered-set.ts'
import type { LockState, Request, Session } from './state.ts'
import type { WaitPosition } from './record-types.ts'
import { sessionSequenceOf } from './state.ts'
import { countWait } from './usage.ts'

export function positionOf(wait: Request): WaitPosition {
  return { session: sessionSequenceOf(wait), sequence: wait.sequence }
}

export function addWait(state: LockState, wait: Request): void {
  addOrdered(state.waits, wait)
  countWait(state, wait, 1)
  if (wait.session !== null) wait.session.waiting += 1
}

export function removeWait(state: LockState, wait: Request): void {
  deleteOrdered(state.waits, wait)
  countWait(state, wait, -1)
  if (wait.session !== null) wait.session.waiting -= 1
}

/** Iterates the waiters after a position. No waiter may be added or removed during the iteration. */
export function waitsAfter(state: LockState, { session, sequence }: WaitPosition): Iterable<Request> {
  return orderedFrom(state.waits, (wait) => (sessionSequenceOf(wait) - session || wait.sequence - sequence) <= 0)
}

/** Iterates a session's waiters in sequence order. No waiter may be added or removed during the iteration. */
export function* waitsOf(state: LockState, session: Session): Generator<Request> {
  if (session.waiting === 0) return
  for (const wait of waitsAfter(state, { session: session.sequence, sequence: 0 })) {
    if (wait.session !== session) return
    yield wait
  }
}
