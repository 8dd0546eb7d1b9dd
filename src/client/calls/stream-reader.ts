// A resumable subscription to lock events, and the parsing of those events. It opens one stream after another at any
// available node, each resuming after the last event received. It survives outages of any length and fails only if the
// cluster rejects it.
import type { Holder } from '../types/status.ts'
import { LineError, LineReader } from '../../base/line-reader.ts'
import { isHolder } from './responses.ts'
import { isCount, isRecord, isString, orAbsent, orNull, shapeOf } from '../types/shapes.ts'
import type { WatchEvent, WatchOptions, WatchTarget } from '../types/events.ts'
import type { ByteStream } from '../connections/byte-stream.ts'
import type { Platform } from './platform.ts'
import type { Operations } from './operations.ts'
import { isHoldfastError } from '../types/errors.ts'
import type { HoldfastError } from '../types/errors.ts'
import { backoffMs } from '../runtime/backoff.ts'
import { listenTo, sleep } from '../runtime/stop-signal.ts'
import type { StopSignal } from '../runtime/stop-signal.ts'

/** The idle timeout of a stream. A node sends a heartbeat every three seconds. */
const silenceMaxMs = 10_000
const backoff = { firstMs: 100, maxMs: 2000 }
/** How long an unavailable cluster may delay the report of a vacancy. */
const vacancyCheckMs = 1000

export interface SubscriptionDeps {
  readonly environment: Pick<Platform, 'setTimer' | 'random' | 'hasKeyFile'>
  readonly operations: Pick<Operations, 'events' | 'lock'>
}

export interface SubscriptionOptions extends Omit<WatchOptions, 'signal'> {
  readonly watched: WatchTarget
  readonly signal: StopSignal
  /** Called once for each outage that outlasts the timeout of a call. */
  readonly onOutage?: (error: HoldfastError) => void
  /** Called whenever an open stream is given up because not even its heartbeats arrive. */
  readonly onSilence?: () => void
  /** Called once when the key from a file is rejected, and with null when events arrive again. */
  readonly onKeyRejected?: (error: HoldfastError | null) => void
}

/** Events that arrived in the same chunk. */
export type Batch = readonly WatchEvent[]

export class Subscription implements AsyncIterable<Batch> {
  readonly #deps: SubscriptionDeps
  readonly #options: SubscriptionOptions
  #cursor: string | null
  #hasStarted = false
  /** The number of connection attempts since data was last received. */
  #failures = 0
  #isOutageReported = false
  #isKeyRejected = false

  constructor(deps: SubscriptionDeps, options: SubscriptionOptions) {
    this.#deps = deps
    this.#options = options
    this.#cursor = options.after ?? null
  }

  /** Ends when the signal aborts. Throws a HoldfastError if the cluster rejects the subscription. */
  async *[Symbol.asyncIterator](): AsyncGenerator<Batch, void> {
    const { signal } = this.#options
    while (!signal.aborted) {
      try {
        yield* await this.#open()
      } catch (error) {
        if (signal.aborted) return
        this.#onFailure(error)
      }
      await this.#sleep(backoffMs(backoff, this.#failures++, this.#deps.environment.random()))
    }
  }

  /**
   * Reads whether the watched lock has a holder now. Resolves to false if the cluster does not say so in time, and to
   * true if the subscription has ended, which proves no vacancy.
   */
  async isHeld(): Promise<boolean> {
    const { watched, signal } = this.#options
    if (typeof watched !== 'string') return false
    try {
      return (await this.#deps.operations.lock(watched, { signal, timeoutMs: vacancyCheckMs })).holders.length > 0
    } catch (error) {
      if (!isHoldfastError(error)) throw error
      return signal.aborted
    }
  }

  async #open(): Promise<AsyncIterable<Batch>> {
    const { watched, state = true, signal } = this.#options
    const selection = typeof watched === 'string' ? { lock: watched } : { prefix: watched.prefix }
    const query = { after: this.#cursor ?? undefined, state: String(state), ...selection }
    return this.#read(await this.#deps.operations.events(query, { signal }))
  }

  #onFailure(error: unknown): void {
    if (!isHoldfastError(error) || error.code === 'invalid_option') throw error
    // A node issued this cursor, so its rejection means that the cluster was restored from a backup. Start over.
    if (this.#hasStarted && error.code === 'invalid_request' && error.details.field === 'after') {
      this.#cursor = null
      return
    }
    // Keep retrying, because an expired token in the key file may still be replaced.
    if (this.#hasStarted && error.code === 'unauthenticated' && this.#deps.environment.hasKeyFile === true) {
      if (!this.#isKeyRejected) this.#options.onKeyRejected?.(error)
      this.#isKeyRejected = true
      return
    }
    if (error.details.status !== undefined && error.details.status < 500) throw error
    if (!this.#isOutageReported) this.#options.onOutage?.(error)
    this.#isOutageReported = true
  }

  async *#read(stream: ByteStream): AsyncGenerator<Batch, void> {
    const { signal } = this.#options
    const parser = new EventParser(this.#cursor)
    const leave = listenTo(signal, () => stream.close())
    try {
      while (!signal.aborted && !parser.isBroken) {
        const silence = this.#deps.environment.setTimer(silenceMaxMs, () => {
          stream.close()
          this.#options.onSilence?.()
        })
        const chunk = await stream.read()
        silence.cancel()
        if (chunk === null) return
        const events = parser.take(chunk)
        this.#cursor = parser.cursor
        if (events.length === 0) continue
        this.#markConnected()
        yield events
      }
    } finally {
      leave()
      stream.close()
    }
  }

  #markConnected(): void {
    this.#hasStarted = true
    this.#failures = 0
    this.#isOutageReported = false
    if (this.#isKeyRejected) this.#options.onKeyRejected?.(null)
    this.#isKeyRejected = false
  }

  #sleep(delayMs: number): Promise<void> {
    return sleep(this.#deps.environment, { delayMs, signal: this.#options.signal }).catch(() => {})
  }
}

/** The limit for one line of the stream. Real events are far smaller. */
const lineBytesMax = 1024 * 1024

const ofLock = { lock: isString, queueLength: isCount }
const holds = shapeOf({ ...ofLock, holder: isHolder })
const ends = shapeOf({ ...ofLock, holder: isHolder, endedBy: isString, reason: orAbsent(isString) })
const waiter = shapeOf({ sequence: isCount, session: orNull(isString), owner: orNull(isString), waitedMs: isCount })
const waits = shapeOf({ ...ofLock, waiter })
const shapes = new Map<unknown, (event: unknown) => boolean>(
  Object.entries({
    granted: holds,
    changed: holds,
    revoked: holds,
    held: holds,
    resting: holds,
    released: ends,
    expired: ends,
    broken: ends,
    rested: ends,
    queued: waits,
    left: waits,
    waiting: waits,
    reset: isRecord,
    synced: isRecord,
  } satisfies Record<WatchEvent['type'], unknown>),
)

/** Parses a node's server-sent events. Event types that a later version added are skipped, but advance the cursor. */
export class EventParser {
  /** The position from which to resume after the returned events; null to start over. */
  cursor: string | null
  /** Set when the stream contained malformed data. The parser then ignores all further input. */
  isBroken = false
  readonly #lines = new LineReader(lineBytesMax)
  #id = ''
  #data = ''

  constructor(cursor: string | null) {
    this.cursor = cursor
  }

  /** Consumes a chunk and returns the events that it completes. */
  take(chunk: Uint8Array): readonly WatchEvent[] {
    const events: WatchEvent[] = []
    try {
      for (const line of this.isBroken ? [] : this.#lines.take(chunk)) {
        if (line.startsWith('id:')) this.#id = line.slice('id:'.length).trim()
        else if (line.startsWith('data:')) this.#data = line.slice('data:'.length)
        else if (line.trim() === '' && this.#data !== '') this.#complete(events)
      }
    } catch (error) {
      if (!(error instanceof LineError || error instanceof SyntaxError)) throw error
      this.isBroken = true
    }
    return events
  }

  #complete(events: WatchEvent[]): void {
    const id = this.#id === '' ? null : this.#id
    const event: { readonly type?: unknown } = { id, ...JSON.parse(this.#data) }
    this.#data = ''
    if (isEvent(event)) events.push(event)
    else if (shapes.has(event.type) || !isString(event.type)) throw new SyntaxError('an event lacks a field')
    this.cursor = id
  }
}

function isEvent(event: { readonly type?: unknown }): event is WatchEvent {
  return shapes.get(event.type)?.(event) === true
}

export interface FirstHolder {
  /** The longest-standing holder; null if the lock is free. */
  readonly holder: Holder | null
  readonly queueLength: number
}

/**
 * Yields a lock's first holder initially and whenever it or its metadata changes. The gap in a handover to the next
 * waiter is not reported, because no client could have found the lock free. But waiters do not prove a handover, because
 * the lock may be withheld from them. If no further event has arrived, a read of the lock decides.
 */
export async function* firstHolders(subscription: Subscription): AsyncGenerator<FirstHolder, void> {
  let holders = new Map<number, Holder>()
  let queueLength = 0
  let isSynced = false
  let lastYielded: string | null = null
  for await (const batch of subscription) {
    for (const [index, event] of batch.entries()) {
      if ('lock' in event) queueLength = event.queueLength
      if ('holder' in event) {
        if (event.endedBy === undefined) holders.set(event.holder.token, event.holder)
        else holders.delete(event.holder.token)
      } else if (event.type === 'reset') {
        holders.clear()
        queueLength = 0
        isSynced = false
      } else if (event.type === 'synced') {
        // Sort by token, because new grants may have been interleaved with the events of the initial state.
        holders = new Map([...holders].sort(([a], [b]) => a - b))
        isSynced = true
      }
      const [holder = null] = holders.values()
      const now = JSON.stringify([holder?.token, holder?.metadata])
      if (!isSynced || now === lastYielded) continue
      const next = batch[index + 1]
      if (holder === null && next?.type === 'resting') continue
      if (holder === null && queueLength > 0 && (next !== undefined || (await subscription.isHeld()))) continue
      lastYielded = now
      yield { holder, queueLength }
    }
  }
}
