import { asClusterTime, asLockName, asSequence } from '../../base/ids.ts'
import type { ClusterTime } from '../../base/ids.ts'
import type { RawEvent } from '../../lockfsm/state/event.ts'
import { defaultStoredOptions } from '../../lockfsm/state/terms.ts'
import { eventBytes } from './page.ts'

/** An instant as cluster time (`time`) and as whole milliseconds on this node's clock (`now`). */
export interface Timestamp {
  time: ClusterTime
  now: number
}

/**
 * A reusable slot for one event in the history's ring buffer. Slots are overwritten rather than allocated: new objects
 * would live just long enough to be promoted to the old generation, which costs more than all other work for an event.
 */
export interface Slot extends RawEvent, Timestamp {
  index: number
  number: number
  bytes: number
}

const noLock = asLockName('')

export function createSlot(): Slot {
  return {
    index: 0,
    number: 0,
    bytes: 0,
    time: asClusterTime(0),
    now: 0,
    type: 'left',
    lock: noLock,
    queueLength: 0,
    sequence: asSequence(1),
    session: null,
    owner: null,
    options: defaultStoredOptions,
    ageMs: 0,
    token: null,
    expiresInMs: 0,
    metadata: null,
    endedBy: null,
    reason: null,
  }
}

/** Copies an event into a slot, except for the owner, which the history interns. */
export function fillSlot(
  slot: Slot,
  facts: Readonly<RawEvent>,
  index: number,
  ordinal: number,
  { time, now }: Timestamp,
): void {
  slot.index = index
  slot.number = ordinal
  slot.bytes = eventBytes(facts)
  slot.time = time
  slot.now = now
  slot.type = facts.type
  slot.lock = facts.lock
  slot.queueLength = facts.queueLength
  slot.sequence = facts.sequence
  slot.session = facts.session
  slot.options = facts.options
  slot.ageMs = facts.ageMs
  slot.token = facts.token
  slot.expiresInMs = facts.expiresInMs
  slot.metadata = facts.metadata
  slot.endedBy = facts.endedBy
  slot.reason = facts.reason
}

/** Drops the slot's references to values that may be large. */
export function clearSlot(slot: Slot): void {
  slot.lock = noLock
  slot.owner = null
  slot.options = defaultStoredOptions
  slot.metadata = null
}
