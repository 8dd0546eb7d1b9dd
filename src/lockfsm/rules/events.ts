// Emits the watch events of an entry. Every node identifies an event by its log entry and its position within that
// entry. Changing which events an entry emits, or their order, therefore requires a new cluster version
// (state/version.ts). Otherwise a watcher that resumes on another node would miss events (H62).
import type { GrantEnding, HolderEventType } from '../../base/enums.ts'
import type { EventFacts, LockEvent } from '../state/event.ts'
import type { HolderView } from '../state/outcome.ts'
import type { LockState, Request } from '../state/state.ts'
import type { Revocation } from '../state/terms.ts'
import { livesUntil, owned, revokedBy, runOf, shareOf, tokenOf } from './answers.ts'
import { isRest } from './sharing.ts'

const endings: Readonly<Record<GrantEnding, HolderEventType>> = {
  released: 'released',
  session_closed: 'released',
  expired: 'expired',
  unclaimed: 'expired',
  max_hold: 'expired',
  revoked: 'expired',
  broken: 'broken',
}

export function announceHolder(state: LockState, type: 'granted' | 'changed' | 'resting', grant: Request): void {
  state.events.push(factsOf(state, type, grant))
}

export function announceRevocation(state: LockState, grant: Request, { reason }: Revocation): void {
  state.events.push(factsOf(state, 'revoked', grant, null, reason))
}

export function announceEnd(state: LockState, grant: Request, endedBy: GrantEnding, reason: string | null): void {
  state.events.push(factsOf(state, isRest(grant) ? 'rested' : endings[endedBy], grant, endedBy, reason))
}

/** Multi-lock waiters are in no queue, so they emit no queue events. */
export function announceWaiter(state: LockState, type: 'queued' | 'left', wait: Request): void {
  if (wait.terms.others === null) state.events.push(factsOf(state, type, wait))
}

export function factsOf(
  state: LockState,
  type: LockEvent['type'],
  request: Request,
  endedBy: GrantEnding | null = null,
  reason: string | null = null,
): EventFacts {
  const { lock, token } = request
  return {
    type,
    lock: lock.name,
    queueLength: lock.queue.length,
    sequence: request.sequence,
    session: request.session?.id ?? null,
    owner: request.owner,
    terms: request.terms,
    ageMs: state.time - request.since,
    token,
    expiresInMs: token === null || endedBy !== null ? 0 : Math.max(0, livesUntil(request) - state.time),
    metadata: token === null ? null : request.metadata,
    endedBy,
    reason,
  }
}

export function eventOf(facts: Readonly<EventFacts>): LockEvent {
  const { type, lock, queueLength, sequence, session, owner, terms, ageMs, expiresInMs, metadata, endedBy, reason } =
    facts
  if (type === 'queued' || type === 'left' || type === 'waiting') {
    const waiter = {
      sequence,
      session,
      owner,
      mode: terms.mode,
      waitedMs: ageMs,
      ...shareOf(facts),
      ...owned(terms.identity),
    }
    return { type, lock, queueLength, waiter }
  }
  const mode = type === 'resting' || type === 'rested' ? 'resting' : terms.mode
  const holder: HolderView = {
    session,
    owner,
    mode,
    token: tokenOf(facts),
    sequence,
    heldMs: ageMs,
    expiresInMs,
    metadata,
    ...shareOf(facts),
    ...runOf(facts),
    ...owned(terms.identity),
    ...revokedBy(terms.revocation),
  }
  return { type, lock, queueLength, holder, endedBy, reason }
}
