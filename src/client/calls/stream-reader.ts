// Reads the events of watches and observers. It opens one stream after another at any available node, each resuming
// after the last event received. It survives outages of any length and fails only if the cluster rejects it.
import type { WatchEvent, WatchOptions, WatchTarget } from '../types/events.ts'
import type { ByteStream } from '../connections/byte-stream.ts'
import { EventParser } from './event-parser.ts'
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

export interface StreamReaderDeps {
  readonly environment: Pick<Platform, 'setTimer' | 'random' | 'hasKeyFile'>
  readonly operations: Pick<Operations, 'events' | 'lock'>
}

export interface StreamReaderOptions extends Omit<WatchOptions, 'signal'> {
  readonly watched: WatchTarget
  readonly signal: StopSignal
  /** Called once for each outage that outlasts the timeout of a call. */
  readonly onOutage?: (error: HoldfastError) => void
  /** Called whenever a stream has ended or could not be opened, before the next attempt. */
  readonly onDisconnect?: () => void
  /** Called whenever an open stream is given up because not even its heartbeats arrive. */
  readonly onSilence?: () => void
  /** Called once when the key from a file is rejected, and with null when events arrive again. */
  readonly onKeyRejected?: (error: HoldfastError | null) => void
}

/** Events that arrived in the same chunk. */
export type Batch = readonly WatchEvent[]

export class StreamReader implements AsyncIterable<Batch> {
  readonly #deps: StreamReaderDeps
  readonly #options: StreamReaderOptions
  #cursor: string | null
  #hasStarted = false
  /** The number of connection attempts since data was last received. */
  #failures = 0
  #isOutageReported = false
  #isKeyRejected = false

  constructor(deps: StreamReaderDeps, options: StreamReaderOptions) {
    this.#deps = deps
    this.#options = options
    this.#cursor = options.after ?? null
  }

  /** Ends when the signal aborts. Throws a HoldfastError if the cluster rejects the watch. */
  async *[Symbol.asyncIterator](): AsyncGenerator<Batch, void> {
    const { signal } = this.#options
    while (!signal.aborted) {
      try {
        yield* await this.#open()
      } catch (error) {
        if (signal.aborted) return
        this.#onFailure(error)
      }
      this.#options.onDisconnect?.()
      await this.#sleep(backoffMs(backoff, this.#failures++, this.#deps.environment.random()))
    }
  }

  /**
   * Reads whether the watched lock has a holder now. Resolves to false if the cluster does not say so in time, and to
   * true if the watch has ended, which proves no vacancy.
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
