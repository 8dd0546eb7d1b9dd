// One listener's way through the events: what its next page is. It goes on from its cursor while the history reaches
// that far. Otherwise, and at a start without a cursor, it gets a reset and the present state. Events that happen
// meanwhile are sent between the pages of the state, in the order of time, so nothing older follows something newer.
import { presentState } from '../../lockfsm/present.ts'
import type { Selection } from '../../lockfsm/present.ts'
import { eventOf } from '../../lockfsm/rules/events.ts'
import type { EventFacts } from '../../lockfsm/state/event.ts'
import type { LockState } from '../../lockfsm/state/state.ts'
import type { EventHistory, Excerpt } from './history.ts'
import { bytesOf, pageBytes } from './page.ts'
import type { Cursor, Item, Page } from './page.ts'

export interface Interest {
  readonly selection: Selection
  /** Null to begin with a reset. */
  readonly after: Cursor | null
  /** Whether a reset brings the present state. */
  readonly withState: boolean
}

/** No history reaches it. */
const beforeAll: Cursor = { index: 0, number: 0 }

export class EventReader {
  readonly #history: EventHistory
  readonly #lock: LockState
  readonly #interest: Interest
  #cursor: Cursor
  /** The rest of the present state; null except during a reset. */
  #state: Iterator<EventFacts, unknown> | null = null
  #isSynced = false

  constructor(history: EventHistory, lock: LockState, interest: Interest) {
    this.#history = history
    this.#lock = lock
    this.#interest = interest
    this.#cursor = interest.after ?? beforeAll
  }

  /** Where the listener can go on, at any node, after the pages so far. */
  get cursor(): Cursor | null {
    return this.#state === null && this.#cursor !== beforeAll ? this.#cursor : null
  }

  /** Whether it has had everything up to the entry at `index`. */
  isPast(index: number): boolean {
    return this.#isSynced && this.#cursor.index > index
  }

  /** Nothing before the cursor concerns it. */
  skipTo(cursor: Cursor): void {
    this.#cursor = cursor
  }

  /** Never empty. `readShared` gives an excerpt that other listeners may get as well. */
  nextPage(readShared: (after: Cursor) => Excerpt): Page {
    if (!this.#history.reaches(this.#cursor)) return this.#reset()
    if (!this.#isSynced) return this.#catchUp()
    const { page, next } = readShared(this.#cursor)
    this.#cursor = next
    return page.length > 0 ? page : [{ cursor: next, event: { type: 'progress' } }]
  }

  #reset(): Page {
    const { selection, withState } = this.#interest
    this.#cursor = this.#history.end
    this.#state = withState ? presentState(this.#lock, selection) : [].values()
    this.#isSynced = false
    return [{ cursor: null, event: { type: 'reset' } }, ...this.#restOfState()]
  }

  #catchUp(): Page {
    const { applied } = this.#history
    const { page, next } = this.#history.read(this.#interest.selection, this.#cursor, applied)
    this.#cursor = next
    const events = this.#state === null ? page : page.map(({ event }) => ({ cursor: null, event }))
    return next.index > applied ? [...events, ...this.#restOfState()] : events
  }

  /** A page of it, and `synced` if that is all. */
  #restOfState(): Page {
    const page: Item[] = []
    for (let bytes = 0; bytes < pageBytes;) {
      const next = this.#state?.next()
      if (next === undefined || next.done === true) {
        this.#state = null
        this.#isSynced = true
        return [...page, { cursor: this.#cursor, event: { type: 'synced' } }]
      }
      page.push({ cursor: null, event: eventOf(next.value) })
      bytes += bytesOf(next.value)
    }
    return page
  }
}
