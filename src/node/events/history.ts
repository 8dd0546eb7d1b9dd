// An in-memory ring buffer of the latest events that this node has applied. Every listener reads from it at its own
// cursor, so a slow listener needs no queue. It is filled even without listeners, because they fail over from other
// nodes.
import type { Index, LockName } from '../../base/ids.ts'
import { isSelected } from '../../lockfsm/present.ts'
import type { Selection } from '../../lockfsm/present.ts'
import { eventOf } from '../../lockfsm/rules/events.ts'
import type { EventFacts, LockEvent } from '../../lockfsm/state/event.ts'
import { memoized } from './memo.ts'
import { pageBytes } from './page.ts'
import type { Cursor, Item, Page } from './page.ts'
import { clear, createSlot, fill } from './slot.ts'
import type { Moment, Slot } from './slot.ts'

const eventsMax = 50_000
const bytesMax = 16 * 1024 * 1024

export interface Excerpt {
  readonly page: Page
  /** The cursor at which the next read continues. */
  readonly next: Cursor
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
  readonly #oneCopyOf = memoized((owner: string) => owner)
  /** Looks up an event by its ordinal. All listeners get the same object, so that it is encoded only once. */
  readonly #event = memoized((before: number) => eventOf(this.#at(before - this.#forgotten)))
  #forgotten = 0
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
  add(index: Index, events: readonly EventFacts[], moment: Moment): void {
    this.#applied = index
    let number = 0
    for (const facts of events) {
      while (this.#count === this.#capacity || this.#bytes > bytesMax) this.#forgetOldest()
      const slot = this.#at(this.#count++)
      fill(slot, facts, index, ++number, moment)
      slot.owner = facts.owner === null ? null : this.#oneCopyOf(facts.owner)
      this.#bytes += slot.bytes
    }
  }

  /** Clears the history when a snapshot, which carries no events, has replaced the entries up to `index` (H60). */
  skipTo(index: Index): void {
    while (this.#count > 0) this.#forgetOldest()
    this.#applied = index
    this.#start = this.end
  }

  /** Whether the history contains every event after the cursor. */
  reaches(cursor: Cursor): boolean {
    return !isBefore(cursor, this.#start)
  }

  /** Whether a node that has applied no more than this one could have issued the cursor. */
  isPossible(cursor: Cursor): boolean {
    if (cursor.number === 0) return cursor.index <= this.end.index
    const passed = this.#countUpTo(cursor)
    return !isBefore(passed === 0 ? this.#start : this.#at(passed - 1), cursor)
  }

  /** A page of the selected events after the cursor, up to the entry at `until`. */
  read(selection: Selection, after: Cursor, until: number): Excerpt {
    const page: Item[] = []
    let bytes = 0
    for (let place = this.#countUpTo(after); place < this.#count; place++) {
      const slot = this.#at(place)
      if (slot.index > until) break
      if (!isSelected(selection, slot.lock)) continue
      const cursor = cursorOf(slot)
      page.push({ cursor, event: this.#event(this.#forgotten + place) })
      bytes += slot.bytes
      if (bytes >= pageBytes) return { page, next: cursor }
    }
    return { page, next: until < after.index ? after : { index: until + 1, number: 0 } }
  }

  /** The latest events of a lock, newest first. */
  lastOf(lock: LockName, limit: number, present: Moment): readonly PastEvent[] {
    const found: PastEvent[] = []
    for (let place = this.#count - 1; place >= 0 && found.length < limit; place--) {
      const slot = this.#at(place)
      if (slot.lock !== lock) continue
      // Either clock may underestimate the age: cluster time stops while no lock is held, and a node may apply an entry
      // late.
      const agoMs = Math.max(present.time - slot.time, present.now - slot.now)
      found.push({ cursor: cursorOf(slot), event: eventOf(slot), agoMs })
    }
    return found
  }

  /** Position 0 is the oldest event. */
  #at(place: number): Slot {
    return (this.#slots[(this.#forgotten + place) % this.#capacity] ??= createSlot())
  }

  #forgetOldest(): void {
    const oldest = this.#at(0)
    this.#start = cursorOf(oldest)
    this.#bytes -= oldest.bytes
    this.#forgotten++
    this.#count--
    clear(oldest)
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
