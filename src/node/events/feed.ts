// Delivers lock events to this node's listeners. A listener is idle, due for a page, or blocked by backpressure. Due
// listeners get one page each per round. With more listeners a round takes longer and pages hold more events, which
// amortizes the cost of each write. A listener without events gets periodic progress notices, or is dropped.
import type { Index, LockName } from '../../base/ids.ts'
import { listenersCutOffAfterMs } from '../../base/timeouts.ts'
import type { Selection } from '../../lockfsm/views/current-state-events.ts'
import type { LockState } from '../../lockfsm/state/state.ts'
import type { Host, Timer } from '../host/host.ts'
import type { EventHistory, HistoryPage, PastEvent, PastEventsPage, Timestamp } from './history.ts'
import { Pacer } from '../host/pacer.ts'
import type { Pace } from '../host/pacer.ts'
import type { Cursor, DropReason, Page } from './page.ts'
import { EventReader } from './reader.ts'
import type { Subscription } from './reader.ts'
import { RenewalHints } from './renewal-hints.ts'

export const listenersMax = 10_000
const checkEveryMs = 1000
const progressAfterMs = 2000
const tooSlowAfterMs = 10_000
/**
 * Locks take priority, so event delivery gets a tenth of the time. The burst is enough to notify a thousand listeners of
 * a new leader without a pause. Time that goes unused is saved for listeners that need the current state, and is enough
 * to send 10,000 locks without a pause. Calls run between the slices. A step that overruns by more than `debtMaxMs` was
 * probably interrupted by the garbage collector or another process.
 */
const deliveryPace: Pace = {
  share: 0.1,
  sliceMs: 1,
  sliceMaxMs: 5,
  stepsMax: Infinity,
  burstMs: 20,
  savingsMaxMs: 100,
  debtMaxMs: 5,
}

/** The output stream of one listener. */
export interface EventSink {
  /** Whether earlier pages are still buffered. */
  readonly isFull: boolean
  /** Calls `drained` once, when the buffered pages have been sent. */
  whenDrained(drained: () => void): void
  send(page: Page): void
  end(): void
}

export interface FeedDeps {
  readonly host: Host
  readonly table: LockState
  readonly history: EventHistory
  readonly fitness: { readonly canStreamEvents: boolean }
}

interface Listener {
  readonly sink: EventSink
  readonly reader: EventReader
  readonly topic: Topic<Listener>
  sentAt: number
}

interface Round {
  /**
   * All pages of the round end at this index, so that listeners of one topic stay at the same cursor and share pages.
   */
  readonly until: Index
  /** Served from the end of the array. */
  readonly listeners: Listener[]
  readonly cache: Map<Topic<Listener>, Map<string, HistoryPage>>
}

export class EventFeed {
  /** How many listeners were dropped because they did not read, for metrics. */
  tooSlow = 0
  readonly hints: RenewalHints
  readonly #deps: FeedDeps
  readonly #listeners = new Set<Listener>()
  readonly #topics = new Topics<Listener>()
  readonly #due = new Set<Listener>()
  readonly #pacer: Pacer
  #round: Round | null = null
  #nextCheck: Timer | null = null
  #readyAt = 0
  #isStopped = false

  constructor(deps: FeedDeps) {
    this.#deps = deps
    this.hints = new RenewalHints(deps.host)
    this.#pacer = new Pacer(deps.host, deliveryPace)
  }

  get listeners(): number {
    return this.#listeners.size
  }

  /** Whether any node could have issued the cursor. Like `listen`, it must be called after a linearizable read. */
  isValidCursor(cursor: Cursor): boolean {
    return this.#deps.history.isValidCursor(cursor)
  }

  lastOf(lock: LockName, page: PastEventsPage): readonly PastEvent[] {
    return this.#deps.history.lastOf(lock, page, this.#timestamp())
  }

  /**
   * Adds a listener, and returns a function that removes it. Call it after a linearizable read, so that this node has
   * applied every event that the listener saw at other nodes.
   */
  listen(interest: Subscription, sink: EventSink): () => void {
    const { host, history, table } = this.#deps
    const topic = this.#topics.join(interest.selection, history.applied)
    const listener = { sink, topic, reader: new EventReader(history, table, interest), sentAt: host.now() }
    this.#listeners.add(listener)
    this.#readyAt = host.now()
    this.#nextCheck ??= host.setTimer(checkEveryMs, () => this.#check())
    if (this.#isStopped) this.#drop(listener, 'stopping')
    else this.#wake(listener)
    return () => this.#remove(listener)
  }

  /** Call it after each entry is applied. */
  applied(index: Index): void {
    const { history, table } = this.#deps
    // Wake idle listeners before the events are added, so that their cursors skip only up to this entry.
    if (this.#listeners.size > 0) for (const event of table.events) this.#topics.touch(event.lock, index, this.#wake)
    history.add(index, table.events, this.#timestamp())
    this.hints.collect(table.events)
  }

  /** Call it when a snapshot at `index` has replaced the lock table. Every listener gets a reset. */
  installed(index: Index): void {
    for (const listener of this.#listeners) if (listener.topic.idle.has(listener)) this.#wake(listener)
    this.#deps.history.skipTo(index)
  }

  stop(): void {
    this.#isStopped = true
    for (const listener of this.#listeners) this.#drop(listener, 'stopping')
  }

  readonly #wake = (listener: Listener): void => {
    this.#endIdling(listener)
    this.#due.add(listener)
    this.#pacer.add(this.#serveNext)
  }

  #endIdling(listener: Listener): void {
    if (listener.topic.idle.delete(listener)) listener.reader.skipTo(this.#deps.history.end)
  }

  /** Sends one page. Returns whether more listeners are due. */
  readonly #serveNext = (): boolean => {
    const round = (this.#round ??= this.#newRound())
    const listener = round.listeners.pop()
    if (listener !== undefined && this.#listeners.has(listener)) this.#serve(listener, round)
    if (round.listeners.length === 0) this.#round = null
    return this.#round !== null || this.#due.size > 0
  }

  /**
   * Serves the longest-waiting listeners first. Otherwise the same few would fill the buffer of a shared connection.
   */
  #newRound(): Round {
    const listeners = [...this.#due].sort((a, b) => b.sentAt - a.sentAt)
    this.#due.clear()
    return { until: this.#deps.history.applied, listeners, cache: new Map() }
  }

  #serve(listener: Listener, round: Round): void {
    const { sink, reader, topic } = listener
    if (sink.isFull) return sink.whenDrained(() => this.#wake(listener))
    const { host } = this.#deps
    const wasSynced = reader.isSynced
    listener.sentAt = host.now()
    const page = reader.nextPage((after) => this.#readShared(round, topic, after))
    if (reader.isPast(topic.lastIndex)) topic.idle.add(listener)
    else this.#due.add(listener)
    sink.send(page)
    if (!wasSynced) this.#pacer.payFromSavings(host.now() - listener.sentAt)
  }

  #readShared({ cache, until }: Round, topic: Topic<Listener>, after: Cursor): HistoryPage {
    const read = () => this.#deps.history.read(topic.selection, after, Math.min(until, topic.lastIndex))
    const pages = cache.getOrInsertComputed(topic, () => new Map())
    return pages.getOrInsertComputed(`${after.index} ${after.number}`, read)
  }

  #check(): void {
    const { host } = this.#deps
    const now = host.now()
    this.#nextCheck = host.setTimer(checkEveryMs, () => this.#check())
    if (this.#deps.fitness.canStreamEvents) this.#readyAt = now
    for (const listener of this.#listeners) {
      const silentMs = now - listener.sentAt
      if (now - this.#readyAt >= listenersCutOffAfterMs) this.#drop(listener, 'no_leader')
      else if (silentMs >= tooSlowAfterMs && listener.sink.isFull) this.#drop(listener, 'too_slow')
      else if (silentMs >= progressAfterMs && listener.topic.idle.has(listener)) this.#wake(listener)
    }
  }

  #drop(listener: Listener, reason: DropReason): void {
    const { sink, reader } = listener
    if (reason === 'too_slow') this.tooSlow++
    this.#endIdling(listener)
    this.#remove(listener)
    sink.send([{ cursor: reader.cursor, event: { type: 'dropped', reason } }])
    sink.end()
  }

  #remove(listener: Listener): void {
    if (!this.#listeners.delete(listener)) return
    this.#topics.leave(listener.topic, listener)
    if (this.#listeners.size > 0) return
    this.#nextCheck?.cancel()
    this.#nextCheck = null
  }

  #timestamp(): Timestamp {
    return { time: this.#deps.table.time, now: Math.floor(this.#deps.host.now()) }
  }
}

export interface Topic<Member> {
  readonly selection: Selection
  /** Listeners that have been sent all events and wait for the next one. */
  readonly idle: Set<Member>
  members: number
  /** The topic has no events after this index. */
  lastIndex: number
}

/**
 * Indexes listeners by lock name or prefix. Listeners with the same selection form a topic. An event costs one lookup
 * for its lock name and one per distinct prefix length, regardless of the number of topics.
 */
class Topics<Member> {
  /** Keyed by prefix length (`Infinity` for exact names), then by prefix. */
  readonly #byLength = new Map<number, Map<string, Topic<Member>>>()

  /** `applied` is the index of the last applied entry. */
  join(selection: Selection, applied: number): Topic<Member> {
    const { length, text } = keyOf(selection)
    const topics = this.#byLength.getOrInsert(length, new Map())
    const topic = topics.getOrInsert(text, { selection, idle: new Set(), members: 0, lastIndex: applied })
    topic.members++
    return topic
  }

  leave(topic: Topic<Member>, member: Member): void {
    topic.idle.delete(member)
    if (--topic.members > 0) return
    const { length, text } = keyOf(topic.selection)
    const topics = this.#byLength.get(length)
    topics?.delete(text)
    if (topics?.size === 0) this.#byLength.delete(length)
  }

  /** Records that entry `index` has an event for `lock`, and calls `wake` for the idle listeners of matching topics. */
  touch(lock: LockName, index: number, wake: (member: Member) => void): void {
    for (const [length, topics] of this.#byLength) {
      const topic = topics.get(lock.slice(0, length))
      if (topic === undefined || topic.lastIndex === index) continue
      topic.lastIndex = index
      for (const member of topic.idle) wake(member)
    }
  }
}

function keyOf(selection: Selection): { length: number; text: string } {
  if ('lock' in selection) return { length: Infinity, text: selection.lock }
  return { length: selection.prefix.length, text: selection.prefix }
}
