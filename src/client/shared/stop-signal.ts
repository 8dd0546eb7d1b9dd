// Signals that end an exchange or a pause from outside. A user's `AbortSignal` is one. For the client's own use there
// is a lighter one: an AbortController for every acquire costs more than everything else that the client does for it
// (30 us on the benchmark machine), and is almost never needed.
import { setMaxListeners } from 'node:events'

/** The part of `AbortSignal` that we need. */
export interface StopSignal {
  readonly aborted: boolean
  addEventListener(event: 'abort', listener: () => void, options: { readonly once: true }): void
  removeEventListener(event: 'abort', listener: () => void): void
}

/** One signal may serve hundreds of calls or locks. This keeps Node.js from warning of a leak after ten listeners. */
export function allowManyListeners(signal: StopSignal): void {
  if (signal instanceof AbortSignal) setMaxListeners(0, signal)
}

export class Stopper implements StopSignal {
  aborted = false
  /** Most have no other listener. */
  #first: (() => void) | null = null
  /** A set, because thousands of calls may share one stopper, and each removes its own listener. */
  #later: Set<() => void> | null = null

  stop(): void {
    if (this.aborted) return
    this.aborted = true
    const listeners = [this.#first, ...(this.#later ?? [])]
    this.#first = null
    this.#later = null
    for (const listener of listeners) listener?.()
  }

  addEventListener(_event: 'abort', listener: () => void): void {
    if (this.aborted || listener === this.#first) return
    if (this.isHeard) (this.#later ??= new Set()).add(listener)
    else this.#first = listener
  }

  removeEventListener(_event: 'abort', listener: () => void): void {
    if (listener === this.#first) this.#first = null
    else this.#later?.delete(listener)
  }

  get isHeard(): boolean {
    return this.#first !== null || (this.#later?.size ?? 0) > 0
  }
}

interface Relay {
  readonly stopper: Stopper
  readonly stop: () => void
}

const relays = new WeakMap<AbortSignal, Relay>()

/**
 * Calls `listener` when the caller's signal fires. Returns a function that ends this.
 *
 * An `AbortSignal` searches all its listeners for each one that is added, and thousands of waits may share a signal. So
 * all of them share one listener, which is removed with the last of them.
 */
export function listenTo(signal: StopSignal, listener: () => void): () => void {
  if (!(signal instanceof AbortSignal)) {
    signal.addEventListener('abort', listener, { once: true })
    return () => signal.removeEventListener('abort', listener)
  }
  const { stopper, stop } = relays.get(signal) ?? relay(signal)
  stopper.addEventListener('abort', listener)
  return () => {
    stopper.removeEventListener('abort', listener)
    if (stopper.isHeard) return
    signal.removeEventListener('abort', stop)
    relays.delete(signal)
  }
}

function relay(signal: AbortSignal): Relay {
  const stopper = new Stopper()
  const stop = (): void => stopper.stop()
  signal.addEventListener('abort', stop, { once: true })
  relays.set(signal, { stopper, stop })
  return { stopper, stop }
}
