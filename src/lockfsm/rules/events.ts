// Emits the watch events of an entry. Every node identifies an event by its log entry and its position within that
// entry. Changing which events an entry emits, or their order, therefore requires a new cluster version
// (state/version.ts). Otherwise a watcher that resumes on another node would miss events (H62).
//
// An unclaimed grant has no events, because its client must not conclude from one that it holds the lock (H95).
import type { GrantEndReason, HolderEventType } from '../../base/enums.ts'
import { isUnclaimed } from '../state/deadlines.ts'
import type { RawEvent, LockEvent } from '../state/event.ts'
import type { HolderView } from '../state/outcome.ts'
import type { LockState, Request } from '../state/state.ts'
import type { Revocation } from '../state/lock-options.ts'
import {
  expiryOf,
  identityField,
  keyFieldsOf,
  revocationFields,
  runFieldsOf,
  modeFieldsOf,
  tokenOf,
} from './results.ts'
import { isCooldown } from './holders.ts'

const eventTypeByEndReason: Readonly<Record<GrantEndReason, HolderEventType>> = {
  released: 'released',
  session_closed: 'released',
  expired: 'expired',
  unclaimed: 'expired',
  max_hold: 'expired',
  revoked: 'expired',
  broken: 'broken',
}

export function emitHolderEvent(state: LockState, type: 'granted' | 'changed' | 'resting', grant: Request): void {
  if (!isUnclaimed(state, grant)) state.events.push(rawEventOf(state, type, grant))
}

export function emitRevokedEvent(state: LockState, grant: Request, { reason }: Revocation): void {
  if (!isUnclaimed(state, grant)) state.events.push(rawEventOf(state, 'revoked', grant, null, reason))
}

export function emitEndEvent(
  state: LockState,
  grant: Request,
  endedBy: GrantEndReason,
  reason: string | null,
  isForced: boolean,
): void {
  if (isUnclaimed(state, grant)) return
  const type = isCooldown(grant) ? 'rested' : eventTypeByEndReason[endedBy]
  const event = rawEventOf(state, type, grant, endedBy, reason)
  event.isForced = isForced
  state.events.push(event)
}

/** Call when a grant that watchers have seen becomes unclaimed. For them, it ends now. */
export function emitUnclaimedEvent(state: LockState, grant: Request): void {
  state.events.push(rawEventOf(state, 'expired', grant, 'unclaimed'))
}

/** Multi-lock waiters are in no queue, so they emit no queue events. */
export function emitWaiterEvent(state: LockState, type: 'queued' | 'left', wait: Request): void {
  if (wait.options.others === null) state.events.push(rawEventOf(state, type, wait))
}

export function rawEventOf(
  state: LockState,
  type: LockEvent['type'],
  request: Request,
  endedBy: GrantEndReason | null = null,
  reason: string | null = null,
): RawEvent {
  const { lock, token } = request
  return {
    type,
    lock: lock.name,
    queueLength: lock.queue.length,
    sequence: request.sequence,
    session: request.session?.id ?? null,
    owner: request.owner,
    options: request.options,
    ageMs: state.time - request.since,
    token,
    expiresInMs: token === null || endedBy !== null ? 0 : Math.max(0, expiryOf(request) - state.time),
    metadata: token === null ? null : request.metadata,
    endedBy,
    reason,
    isForced: false,
  }
}

export function eventOf(facts: Readonly<RawEvent>): LockEvent {
  const { type, lock, queueLength, sequence, session, owner, options, ageMs, expiresInMs, metadata, endedBy, reason } =
    facts
  if (type === 'queued' || type === 'left' || type === 'waiting') {
    const waiter = {
      sequence,
      session,
      owner,
      mode: options.mode,
      waitedMs: ageMs,
      ...modeFieldsOf(facts),
      ...identityField(options.identity),
    }
    return { type, lock, queueLength, waiter }
  }
  const mode = type === 'resting' || type === 'rested' ? 'resting' : options.mode
  const holder: HolderView = {
    session,
    owner,
    mode,
    token: tokenOf(facts),
    sequence,
    heldMs: ageMs,
    expiresInMs,
    metadata,
    ...modeFieldsOf(facts),
    ...runFieldsOf(facts),
    ...keyFieldsOf(facts, expiresInMs),
    ...identityField(options.identity),
    ...revocationFields(options.revocation),
  }
  return { type, lock, queueLength, holder, endedBy, reason, ...(facts.isForced && { forced: true }) }
}
