// A resumable subscription to lock events, and the parsing of those events. It opens one stream after another at any
// available node, each resuming after the last event received. It survives outages of any length and fails only if the
// cluster rejects it.
//
// Nodes of release 0.1.0 have no event stream. There a single lock is polled, and each change is reported as a reset.
import type { LockStatus } from '../calls/answers.ts'
import type { ByteStream } from '../calls/byte-stream.ts'
import type { Operations } from '../calls/operations.ts'
import type { Platform } from '../calls/platform.ts'
import { HoldfastError, isHoldfastError } from '../shared/errors.ts'
import { pause } from '../shared/pause.ts'
import { listenTo } from '../shared/stop-signal.ts'
import type { StopSignal } from '../shared/stop-signal.ts'
import { EventParser } from './event-parser.ts'
import type { WatchTarget, WatchEvent, WatchOptions } from '../shared/event-types.ts'

/** The idle timeout of a stream. A node sends a heartbeat every three seconds. */
const silenceMaxMs = 10_000
const pauseMinMs = 100
const pauseMaxMs = 2000
const pollDefaultMs = 1000
/** After this many polls the event stream is tried again, because the nodes may have been upgraded. */
const pollsMax = 30

export interface SubscriptionDeps {
  readonly environment: Pick<Platform, 'setTimer' | 'random' | 'hasKeyFile'>
  readonly operations: Pick<Operations, 'events' | 'lock'>
}

export interface SubscriptionOptions extends Omit<WatchOptions, 'signal'> {
  readonly watched: WatchTarget
  readonly signal: StopSignal
  /** The polling interval for nodes without an event stream. */
  readonly pollMs?: number
  /** Called once for each outage that outlasts the timeout of a call. */
  readonly onOutage?: (error: HoldfastError) => void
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
  /** A fingerprint of the last poll's result; null after a stream was opened. */
  #polled: string | null = null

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
      await this.#pause(this.#deps.environment.random() * Math.min(pauseMaxMs, pauseMinMs * 2 ** this.#failures++))
    }
  }

  async #open(): Promise<AsyncIterable<Batch>> {
    const { watched, state = true, signal } = this.#options
    const selection = typeof watched === 'string' ? { lock: watched } : { prefix: watched.prefix }
    const query = { after: this.#cursor ?? undefined, state: String(state), ...selection }
    try {
      return this.#read(await this.#deps.operations.events(query, { signal }))
    } catch (error) {
      if (!isHoldfastError(error) || error.code !== 'not_found') throw error
      if (typeof watched === 'string') return this.#poll(watched)
      const message = 'not_found: nodes of 0.1.0 send no events, so only a single lock can be watched there'
      throw new HoldfastError('not_found', message, { details: error.details })
    }
  }

  #onFailure(error: unknown): void {
    if (!isHoldfastError(error) || error.code === 'invalid_option') throw error
    // A node issued this cursor, so its rejection means that the cluster was restored from a backup. Start over.
    if (this.#hasStarted && error.code === 'invalid_request' && error.details.field === 'after') {
      this.#cursor = null
      return
    }
    // During a rolling upgrade, only some nodes have the event stream.
    if (this.#hasStarted && error.code === 'not_found') return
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
    this.#polled = null
    try {
      while (!signal.aborted && !parser.isBroken) {
        const silence = this.#deps.environment.setTimer(silenceMaxMs, () => stream.close())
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

  async *#poll(lock: string): AsyncGenerator<Batch, void> {
    const { signal, state = true, pollMs = pollDefaultMs } = this.#options
    for (let polls = 0; polls < pollsMax; polls++) {
      const now = await this.#deps.operations.lock(lock, { signal })
      const found = JSON.stringify([
        now.holders.map(({ token, mode, metadata }) => [token, mode, metadata]),
        now.queue.map(({ sequence }) => sequence),
      ])
      this.#markConnected()
      this.#cursor = null
      if (found !== this.#polled)
        yield [{ id: null, type: 'reset' }, ...(state ? stateOf(now) : []), { id: null, type: 'synced' }]
      this.#polled = found
      await this.#pause(pollMs)
    }
  }

  #markConnected(): void {
    this.#hasStarted = true
    this.#failures = 0
    this.#isOutageReported = false
    if (this.#isKeyRejected) this.#options.onKeyRejected?.(null)
    this.#isKeyRejected = false
  }

  #pause(delayMs: number): Promise<void> {
    return pause(this.#deps.environment, { delayMs, signal: this.#options.signal }).catch(() => {})
  }
}

function stateOf({ lock, holders, queue, queueLength }: LockStatus): Batch {
  return [
    ...holders.map((holder): WatchEvent => ({ id: null, type: 'held', lock, queueLength, holder })),
    ...queue.map((waiter): WatchEvent => ({ id: null, type: 'waiting', lock, queueLength, waiter })),
  ]
}
