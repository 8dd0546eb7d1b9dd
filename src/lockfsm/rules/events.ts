// The events of an entry, noted by the rules as things happen. An event is known at every node by its entry and its
// number there. So which events an entry has, and in what order, is a rule like any other: to change it takes a new
// cluster version (state/version.ts), or a listener that goes on at another node would miss some (H63).
import type { GrantEnding, HolderEventType, WaiterEventType } from '../../words.ts'
import type { HolderEvent, WaiterEvent } from '../state/event.ts'
import type { LockState, Request } from '../state/state.ts'
import { holderView, shareOf } from './answers.ts'
import { isRest } from './rest.ts'

const endings: Readonly<Record<GrantEnding, HolderEventType>> = {
  released: 'released',
  session_closed: 'released',
  expired: 'expired',
  unclaimed: 'expired',
  max_hold: 'expired',
  broken: 'broken',
}

export function announceHolder(state: LockState, type: 'granted' | 'changed' | 'resting', grant: Request): void {
  state.events.push(holderEvent(state, type, grant))
}

export function announceEnd(state: LockState, grant: Request, endedBy: GrantEnding, reason: string | null): void {
  state.events.push(holderEvent(state, isRest(grant) ? 'rested' : endings[endedBy], grant, endedBy, reason))
}

/** A wait for several locks joins no queue. */
export function announceWaiter(state: LockState, type: 'queued' | 'left', wait: Request): void {
  if (wait.terms.others === null) state.events.push(waiterEvent(state, type, wait))
}

export function holderEvent(
  state: LockState,
  type: HolderEventType,
  grant: Request,
  endedBy: GrantEnding | null = null,
  reason: string | null = null,
): HolderEvent {
  const { name, queue } = grant.lock
  return { type, lock: name, queueLength: queue.length, holder: holderView(state, grant), endedBy, reason }
}

export function waiterEvent(state: LockState, type: WaiterEventType, wait: Request): WaiterEvent {
  const { lock, sequence, session, owner, terms, since } = wait
  const waiter = {
    sequence,
    session: session?.id ?? null,
    owner,
    mode: terms.mode,
    waitedMs: state.time - since,
    ...shareOf(wait),
  }
  return { type, lock: lock.name, queueLength: lock.queue.length, waiter }
}
