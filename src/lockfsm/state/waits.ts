// An index of all waiting requests, by session and then by sequence. It finds the waits of a session without passing its
// grants, and lets a search through all waits continue in a later entry (rules/sweep.ts).
import { addOrdered, deleteOrdered, orderedFrom } from '../collections/ordered.ts'
import type { LockState, Request, Session } from './state.ts'

/** A position in the index. `session` is the sequence of the session, or 0 without one. */
export interface WaitPosition {
  readonly session: number
  readonly sequence: number
}

const sessionOf = ({ session }: Request): number => session?.sequence ?? 0

export function isWaitBefore(a: Request, b: Request): boolean {
  return a.session === b.session ? a.sequence < b.sequence : sessionOf(a) < sessionOf(b)
}

export function positionOf(wait: Request): WaitPosition {
  return { session: sessionOf(wait), sequence: wait.sequence }
}

export function addWait(state: LockState, wait: Request): void {
  addOrdered(state.waits, wait)
  state.waiting += 1
  if (wait.session !== null) wait.session.waiting += 1
}

export function removeWait(state: LockState, wait: Request): void {
  deleteOrdered(state.waits, wait)
  state.waiting -= 1
  if (wait.session !== null) wait.session.waiting -= 1
}

/** No wait may begin or end during the iteration. */
export function waitsAfter(state: LockState, { session, sequence }: WaitPosition): Iterable<Request> {
  return orderedFrom(state.waits, (wait) => (sessionOf(wait) - session || wait.sequence - sequence) <= 0)
}

/** In the order of their sequence. No wait may begin or end during the iteration. */
export function* waitsOf(state: LockState, session: Session): Generator<Request> {
  if (session.waiting === 0) return
  for (const wait of waitsAfter(state, { session: session.sequence, sequence: 0 })) {
    if (wait.session !== session) return
    yield wait
  }
}
