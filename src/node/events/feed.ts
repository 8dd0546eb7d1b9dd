// Brings events to this node's listeners. A listener is idle, due, or waits for room in its connection. Those that are
// due get a page each, in rounds. The more there are, the longer a round takes and the more events a page has, so the
// cost of a write is shared by more of them. Nobody is left in silence: a listener hears of progress, or is dropped.
import type { Index, LockName } from '../../base/ids.ts'
import type { LockState } from '../../lockfsm/state/state.ts'
import type { Host, Timer } from '../host/host.ts'
import type { EventHistory, Excerpt, PastEvent } from './history.ts'
import { PacedWork } from './paced-work.ts'
import type { Cursor, DropReason, Page } from './page.ts'
import { EventReader } from './reader.ts'
import type { Interest } from './reader.ts'
import { RenewalHints } from './renewal-hints.ts'
import type { Moment } from './slot.ts'
import { Topics } from './topics.ts'
import type { Topic } from './topics.ts'

export const listenersMax = 10_000
const checkEveryMs = 1000
const progressAfterMs = 2000
const tooSlowAfterMs = 10_000
/** Longer than an election takes. After that, silence here no longer means that nothing happens (H63). */
const cutOffAfterMs = 3000

/** The way to one listener. */
export interface Outlet {
  /** Whether earlier pages still wait to leave. */
  readonly isFull: boolean
  /** Calls `drained` once, when they have left. */
  whenDrained(drained: () => void): void
  send(page: Page): void
  end(): void
}

export interface FeedParts {
  readonly host: Host
  readonly lock: LockState
  readonly history: EventHistory
  /** Whether this node follows a leader, and is not far behind. */
  isReady(): boolean
}

interface Listener {
  readonly outlet: Outlet
  readonly reader: EventReader
  readonly topic: Topic<Listener>
  sentAt: number
}

interface Round {
  /** The last entry for all pages of the round. So listeners of a topic stay at one cursor, and share their pages. */
  readonly until: Index
  /** The next is last. */
  readonly listeners: Listener[]
  readonly excerpts: Map<Topic<Listener>, Map<string, Excerpt>>
}

export class EventFeed {
  /** How many listeners were dropped because they did not read, for metrics. */
  tooSlow = 0
  readonly hints: RenewalHints
  readonly #parts: FeedParts
  readonly #listeners = new Set<Listener>()
  readonly #topics = new Topics<Listener>()
  readonly #due = new Set<Listener>()
  readonly #work: PacedWork
  #round: Round | null = null
  #nextCheck: Timer | null = null
  #readyAt = 0
  #isStopped = false

  constructor(parts: FeedParts) {
    this.#parts = parts
    this.hints = new RenewalHints(parts.host)
    this.#work = new PacedWork(parts.host, () => this.#serveNext())
  }

  get listeners(): number {
    return this.#listeners.size
  }

  /** Whether some node can have given out the cursor. To be asked after a read round, like `listen`. */
  isPossible(cursor: Cursor): boolean {
    return this.#parts.history.isPossible(cursor)
  }

  lastOf(lock: LockName, limit: number): readonly PastEvent[] {
    return this.#parts.history.lastOf(lock, limit, this.#moment())
  }

  /**
   * To be called after a read round, so that this node has applied whatever the listener has seen elsewhere. The
   * returned function is to be called when the listener is gone.
   */
  listen(interest: Interest, outlet: Outlet): () => void {
    const { host, history, lock } = this.#parts
    const topic = this.#topics.join(interest.selection, history.applied)
    const listener = { outlet, topic, reader: new EventReader(history, lock, interest), sentAt: host.now() }
    this.#listeners.add(listener)
    this.#readyAt = host.now()
    this.#nextCheck ??= host.setTimer(checkEveryMs, () => this.#check())
    if (this.#isStopped) this.#drop(listener, 'stopping')
    else this.#wake(listener)
    return () => this.#remove(listener)
  }

  /** To be called right after each entry was applied. */
  applied(index: Index): void {
    const { history, lock } = this.#parts
    // First, so that those who were idle go on before this entry.
    if (this.#listeners.size > 0) for (const event of lock.events) this.#topics.touch(event.lock, index, this.#wake)
    history.add(index, lock.events, this.#moment())
    this.hints.take(lock.events)
  }

  /** To be called when a snapshot at `index` has replaced the lock table. Everybody gets a reset. */
  installed(index: Index): void {
    for (const listener of this.#listeners) if (listener.topic.idle.has(listener)) this.#wake(listener)
    this.#parts.history.skipTo(index)
  }

  stop(): void {
    this.#isStopped = true
    for (const listener of this.#listeners) this.#drop(listener, 'stopping')
  }

  readonly #wake = (listener: Listener): void => {
    this.#endIdling(listener)
    this.#due.add(listener)
    this.#work.wake()
  }

  #endIdling(listener: Listener): void {
    if (listener.topic.idle.delete(listener)) listener.reader.skipTo(this.#parts.history.end)
  }

  /** Returns whether more are due. */
  #serveNext(): boolean {
    const round = (this.#round ??= this.#newRound())
    const listener = round.listeners.pop()
    if (listener !== undefined && this.#listeners.has(listener)) this.#serve(listener, round)
    if (round.listeners.length === 0) this.#round = null
    return this.#round !== null || this.#due.size > 0
  }

  /** Who has waited longest comes first, or on a shared connection the same few would take all the room. */
  #newRound(): Round {
    const listeners = [...this.#due].sort((a, b) => b.sentAt - a.sentAt)
    this.#due.clear()
    return { until: this.#parts.history.applied, listeners, excerpts: new Map() }
  }

  #serve(listener: Listener, round: Round): void {
    const { outlet, reader, topic } = listener
    if (outlet.isFull) return outlet.whenDrained(() => this.#wake(listener))
    const page = reader.nextPage((after) => this.#excerpt(round, topic, after))
    listener.sentAt = this.#parts.host.now()
    if (reader.isPast(topic.lastIndex)) topic.idle.add(listener)
    else this.#due.add(listener)
    outlet.send(page)
  }

  #excerpt({ excerpts, until }: Round, topic: Topic<Listener>, after: Cursor): Excerpt {
    const ofTopic = excerpts.get(topic) ?? new Map<string, Excerpt>()
    const key = `${after.index} ${after.number}`
    const excerpt =
      ofTopic.get(key) ?? this.#parts.history.read(topic.selection, after, Math.min(until, topic.lastIndex))
    excerpts.set(topic, ofTopic.set(key, excerpt))
    return excerpt
  }

  #check(): void {
    const { host } = this.#parts
    const now = host.now()
    this.#nextCheck = host.setTimer(checkEveryMs, () => this.#check())
    if (this.#parts.isReady()) this.#readyAt = now
    for (const listener of this.#listeners) {
      const silentMs = now - listener.sentAt
      if (now - this.#readyAt >= cutOffAfterMs) this.#drop(listener, 'no_leader')
      else if (silentMs >= tooSlowAfterMs && listener.outlet.isFull) this.#drop(listener, 'too_slow')
      else if (silentMs >= progressAfterMs && listener.topic.idle.has(listener)) this.#wake(listener)
    }
  }

  #drop(listener: Listener, reason: DropReason): void {
    const { outlet, reader } = listener
    if (reason === 'too_slow') this.tooSlow++
    this.#endIdling(listener)
    this.#remove(listener)
    outlet.send([{ cursor: reader.cursor, event: { type: 'dropped', reason } }])
    outlet.end()
  }

  #remove(listener: Listener): void {
    if (!this.#listeners.delete(listener)) return
    this.#topics.leave(listener.topic, listener)
    if (this.#listeners.size > 0) return
    this.#nextCheck?.cancel()
    this.#nextCheck = null
  }

  #moment(): Moment {
    return { time: this.#parts.lock.time, now: Math.floor(this.#parts.host.now()) }
  }
}
