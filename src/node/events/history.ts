// An in-memory ring buffer of the latest events that this node has applied. Every listener reads from it at its own
// cursor, so a slow listener needs no queue. It is filled even without listeners, because they fail over from other
// nodes.
import { asClusterTime, asLockName, asSequence } from '../../base/ids.ts'
import type { ClusterTime, Index, LockName } from '../../base/ids.ts'
import type { LockEvent, RawEvent } from '../../lockfsm/state/event.ts'
import { defaultStoredOptions } from '../../lockfsm/state/lock-options.ts'
import { eventBytes, pageBytes } from './page.ts'
import { isSelected } from '../../lockfsm/views/current-state-events.ts'
import type { Selection } from '../../lockfsm/views/current-state-events.ts'
import { eventOf } from '../../lockfsm/rules/events.ts'
import { memoize } from './memoize.ts'
import type { Cursor, PageItem, Page } from './page.ts'

const eventsMax = 50_000
const bytesMax = 16 * 1024 * 1024

export interface HistoryPage {
  readonly page: Page
  /** The cursor at which the next read continues. */
  readonly next: Cursor
}

export interface PastEventsPage {
  /** Only events that are older than this one; null for the latest. */
  readonly before: Cursor | null
  readonly limit: number
}

export interface PastEvent {
  readonly cursor: Cursor
  readonly event: LockEvent
  readonly agoMs: number
}

export class EventHistory {
  readonly #capacity: number
  readonly #slots: Slot[] = []
  /**
   * Interns owner names. Each command carries its own copy, and retaining those would more than double an event's cost.
   */
  readonly #intern = memoize((owner: string) => owner)
  /** Looks up an event by its ordinal. All listeners get the same object, so that it is encoded only once. */
  readonly #event = memoize((before: number) => eventOf(this.#at(before - this.#evicted)))
  #evicted = 0
  #count = 0
  #bytes = 0
  /** The history contains every event after this cursor. */
  #start: Cursor
  #applied: Index

  constructor(applied: Index, capacity = eventsMax) {
    this.#applied = applied
    this.#start = this.end
    this.#capacity = capacity
  }

  get applied(): Index {
    return this.#applied
  }

  /** The cursor after the last applied entry. */
  get end(): Cursor {
    return { index: this.#applied + 1, number: 0 }
  }

  /** Call it for every entry, even one without events. */
  add(index: Index, events: readonly RawEvent[], timestamp: Timestamp): void {
    this.#applied = index
    let number = 0
    for (const facts of events) {
      while (this.#count === this.#capacity || this.#bytes > bytesMax) this.#evictOldest()
      const slot = this.#at(this.#count++)
      fillSlot(slot, facts, index, ++number, timestamp)
      slot.owner = facts.owner === null ? null : this.#intern(facts.owner)
      this.#bytes += slot.bytes
    }
  }

  /** Clears the history when a snapshot, which carries no events, has replaced the entries up to `index` (H60). */
  skipTo(index: Index): void {
    while (this.#count > 0) this.#evictOldest()
    this.#applied = index
    this.#start = this.end
  }

  /** Whether the history contains every event after the cursor. */
  covers(cursor: Cursor): boolean {
    return !isBefore(cursor, this.#start)
  }

  /** Whether a node that has applied no more than this one could have issued the cursor. */
  isValidCursor(cursor: Cursor): boolean {
    if (cursor.number === 0) return cursor.index <= this.end.index
    const passed = this.#countUpTo(cursor)
    return !isBefore(passed === 0 ? this.#start : this.#at(passed - 1), cursor)
  }

  /** A page of the selected events after the cursor, up to the entry at `until`. */
  read(selection: Selection, after: Cursor, until: number): HistoryPage {
    const page: PageItem[] = []
    let bytes = 0
    for (let position = this.#countUpTo(after); position < this.#count; position++) {
      const slot = this.#at(position)
      if (slot.index > until) break
      if (!isSelected(selection, slot.lock)) continue
      const cursor = cursorOf(slot)
      page.push({ cursor, event: this.#event(this.#evicted + position) })
      bytes += slot.bytes
      if (bytes >= pageBytes) return { page, next: cursor }
    }
    return { page, next: until < after.index ? after : { index: until + 1, number: 0 } }
  }

  /** The latest events of a lock, newest first. */
  lastOf(lock: LockName, { before, limit }: PastEventsPage, current: Timestamp): readonly PastEvent[] {
    const found: PastEvent[] = []
    for (let position = this.#count - 1; position >= 0 && found.length < limit; position--) {
      const slot = this.#at(position)
      if (slot.lock !== lock || (before !== null && !isBefore(slot, before))) continue
      // Either clock may underestimate the age: cluster time stops while no lock is held, and a node may apply an entry
      // late.
      const agoMs = Math.max(current.time - slot.time, current.now - slot.now)
      found.push({ cursor: cursorOf(slot), event: eventOf(slot), agoMs })
    }
    return found
  }

  /** Position 0 is the oldest event. */
  #at(position: number): Slot {
    return (this.#slots[(this.#evicted + position) % this.#capacity] ??= createSlot())
  }

  #evictOldest(): void {
    const oldest = this.#at(0)
    this.#start = cursorOf(oldest)
    this.#bytes -= oldest.bytes
    this.#evicted++
    this.#count--
    clearSlot(oldest)
  }

  /** The number of events at or before the cursor. */
  #countUpTo(cursor: Cursor): number {
    let low = 0
    let high = this.#count
    while (low < high) {
      const middle = (low + high) >> 1
      if (isBefore(cursor, this.#at(middle))) high = middle
      else low = middle + 1
    }
    return low
  }
}

function cursorOf({ index, number }: Slot): Cursor {
  return { index, number }
}

function isBefore(a: Cursor, b: Cursor): boolean {
  return a.index < b.index || (a.index === b.index && a.number < b.number)
}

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

function createSlot(): Slot {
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
    isForced: false,
  }
}

/** Copies an event into a slot, except for the owner, which the history interns. */
function fillSlot(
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
  slot.isForced = facts.isForced
}

/** Drops the slot's references to values that may be large. */
function clearSlot(slot: Slot): void {
  slot.lock = noLock
  slot.owner = null
  slot.options = defaultStoredOptions
  slot.metadata = null
}
