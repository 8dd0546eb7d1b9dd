// Builds the pages for one listener. It resumes from its cursor if the history still covers it. Otherwise, or without a
// cursor, it gets a reset and the current state. Events that occur meanwhile are interleaved with the pages of the
// state in chronological order, so older information never follows newer.
import { currentStateEvents } from '../../lockfsm/views/current-state-events.ts'
import type { Selection } from '../../lockfsm/views/current-state-events.ts'
import { eventOf } from '../../lockfsm/rules/events.ts'
import type { RawEvent } from '../../lockfsm/state/event.ts'
import type { LockState } from '../../lockfsm/state/state.ts'
import type { EventHistory, HistoryPage } from './history.ts'
import { eventBytes, pageBytes } from './page.ts'
import type { Cursor, PageItem, Page } from './page.ts'

export interface Subscription {
  readonly selection: Selection
  /** Null to begin with a reset. */
  readonly after: Cursor | null
  /** Whether a reset is followed by the current state. */
  readonly withState: boolean
}

/** A cursor older than any history, which forces a reset. */
const beforeAll: Cursor = { index: 0, number: 0 }

export class EventReader {
  readonly #history: EventHistory
  readonly #table: LockState
  readonly #subscription: Subscription
  #cursor: Cursor
  /** The part of the current state that remains to be sent; null except during a reset. */
  #state: Iterator<RawEvent, unknown> | null = null
  #isSynced = false

  constructor(history: EventHistory, table: LockState, subscription: Subscription) {
    this.#history = history
    this.#table = table
    this.#subscription = subscription
    this.#cursor = subscription.after ?? beforeAll
  }

  /** The cursor from which the listener can resume, at any node, after the pages sent so far. */
  get cursor(): Cursor | null {
    return this.#state === null && this.#cursor !== beforeAll ? this.#cursor : null
  }

  /** Whether the listener has caught up since it connected or was last reset. */
  get isSynced(): boolean {
    return this.#isSynced
  }

  /** Whether the listener has been sent all events up to the entry at `index`. */
  isPast(index: number): boolean {
    return this.#isSynced && this.#cursor.index > index
  }

  /** Advances the cursor past events that the listener has not selected. */
  skipTo(cursor: Cursor): void {
    this.#cursor = cursor
  }

  /** Returns a non-empty page. `readShared` reads a range of the history that other listeners may get as well. */
  nextPage(readShared: (after: Cursor) => HistoryPage): Page {
    if (!this.#history.covers(this.#cursor)) return this.#reset()
    if (!this.#isSynced) return this.#catchUp()
    const { page, next } = readShared(this.#cursor)
    this.#cursor = next
    return page.length > 0 ? page : [{ cursor: next, event: { type: 'progress' } }]
  }

  #reset(): Page {
    const { selection, withState } = this.#subscription
    this.#cursor = this.#history.end
    this.#state = withState ? currentStateEvents(this.#table, selection) : [].values()
    this.#isSynced = false
    return [{ cursor: null, event: { type: 'reset' } }, ...this.#restOfState()]
  }

  #catchUp(): Page {
    const { applied } = this.#history
    const { page, next } = this.#history.read(this.#subscription.selection, this.#cursor, applied)
    this.#cursor = next
    const events = this.#state === null ? page : page.map(({ event }) => ({ cursor: null, event }))
    return next.index > applied ? [...events, ...this.#restOfState()] : events
  }

  /** The next page of the current state. The last one ends with `synced`. */
  #restOfState(): Page {
    const page: PageItem[] = []
    for (let bytes = 0; bytes < pageBytes;) {
      const next = this.#state?.next()
      if (next === undefined || next.done === true) {
        this.#state = null
        this.#isSynced = true
        return [...page, { cursor: this.#cursor, event: { type: 'synced' } }]
      }
      page.push({ cursor: null, event: eventOf(next.value) })
      bytes += eventBytes(next.value)
    }
    return page
  }
}
