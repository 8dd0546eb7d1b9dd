// The latest events that this node has applied, in memory. All listeners read from here, each at its own cursor, so one
// that is behind has no queue of its own. It is kept while nobody listens, too: listeners come from nodes that fail.
import type { ClusterTime, Index, LockName } from '../../ids.ts'
import { isSelected } from '../../lockfsm/present.ts'
import type { Selection } from '../../lockfsm/present.ts'
import type { LockEvent } from '../../lockfsm/state/event.ts'
import { bytesOf, pageBytes } from './page.ts'
import type { Cursor, Item, Page } from './page.ts'

/** About 50,000 events. */
const historyBytes = 16 * 1024 * 1024
const entryBytes = 256

/** By the cluster's clock, and by this node's. */
export interface Moment {
  readonly time: ClusterTime
  readonly now: number
}

interface EntryEvents extends Moment {
  readonly index: Index
  readonly events: readonly LockEvent[]
  readonly bytes: number
}

export interface Excerpt {
  readonly page: Page
  /** How far the history was read for it. */
  readonly next: Cursor
}

export interface PastEvent {
  readonly cursor: Cursor
  readonly event: LockEvent
  readonly agoMs: number
}

export class EventHistory {
  readonly #bytesMax: number
  /** Only those that have events, in the order of the log. */
  #entries: EntryEvents[] = []
  #bytes = 0
  /** All events of the entries after this one are here. */
  #forgotten: Index
  #applied: Index

  constructor(applied: Index, bytesMax = historyBytes) {
    this.#forgotten = applied
    this.#applied = applied
    this.#bytesMax = bytesMax
  }

  get applied(): Index {
    return this.#applied
  }

  /** After all that has been applied. */
  get end(): Cursor {
    return { index: this.#applied + 1, number: 0 }
  }

  /** To be called for every entry. */
  add(index: Index, events: readonly LockEvent[], { time, now }: Moment): void {
    this.#applied = index
    if (events.length === 0) return
    if (this.#bytes > this.#bytesMax) this.#forgetOldest()
    let bytes = entryBytes
    for (const event of events) bytes += bytesOf(event)
    this.#entries.push({ index, events, bytes, time, now })
    this.#bytes += bytes
  }

  /** A snapshot has replaced the entries up to `index`, and it has no events (H61). */
  skipTo(index: Index): void {
    this.#entries = []
    this.#bytes = 0
    this.#forgotten = index
    this.#applied = index
  }

  /** Whether every event after the cursor is here. */
  reaches({ index }: Cursor): boolean {
    return index > this.#forgotten
  }

  /** Whether a node that is no further than this one can have given out the cursor. */
  isPossible(cursor: Cursor): boolean {
    if (!this.reaches(cursor)) return true
    const entry = this.#entries[this.#placeOf(cursor.index)]
    const count = entry?.index === cursor.index ? entry.events.length : 0
    return cursor.index <= this.end.index && cursor.number <= count
  }

  /** A page of the selected events after the cursor, up to the entry at `until`. */
  read(selection: Selection, after: Cursor, until: number): Excerpt {
    const page: Item[] = []
    let bytes = 0
    for (let place = this.#placeOf(after.index); ; place++) {
      const entry = this.#entries[place]
      if (entry === undefined || entry.index > until) break
      const { index, events } = entry
      for (let passed = index === after.index ? after.number : 0; passed < events.length; passed++) {
        const event = events[passed]
        if (event === undefined || !isSelected(selection, event.lock)) continue
        const cursor = { index, number: passed + 1 }
        page.push({ cursor, event })
        bytes += bytesOf(event)
        if (bytes >= pageBytes) return { page, next: cursor }
      }
    }
    return { page, next: until < after.index ? after : { index: until + 1, number: 0 } }
  }

  /** The last events of a lock, the newest first. */
  lastOf(lock: LockName, limit: number, present: Moment): readonly PastEvent[] {
    const found: PastEvent[] = []
    for (const { index, events, time, now } of this.#entries.toReversed()) {
      // Each clock may say too little: cluster time stands still while nothing is held, and a node may apply late.
      const agoMs = Math.floor(Math.max(present.time - time, present.now - now))
      for (let number = events.length; number > 0; number--) {
        const event = events[number - 1]
        if (event?.lock !== lock) continue
        found.push({ cursor: { index, number }, event, agoMs })
        if (found.length === limit) return found
      }
    }
    return found
  }

  /** An eighth at a time, because all the others have to move. */
  #forgetOldest(): void {
    let count = 0
    for (const { index, bytes } of this.#entries) {
      if (this.#bytes <= (this.#bytesMax * 7) / 8) break
      this.#bytes -= bytes
      this.#forgotten = index
      count++
    }
    this.#entries.splice(0, count)
  }

  /** Of the first entry at or after `index`. */
  #placeOf(index: number): number {
    let low = 0
    let high = this.#entries.length
    while (low < high) {
      const middle = (low + high) >> 1
      if ((this.#entries[middle]?.index ?? Infinity) < index) low = middle + 1
      else high = middle
    }
    return low
  }
}
