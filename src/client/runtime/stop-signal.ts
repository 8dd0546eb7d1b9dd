// Cancellation signals and a cancelable delay. A user's `AbortSignal` is a `StopSignal`, but internally the client uses
// the lighter `Stopper`: an AbortController per acquire would cost more than everything else the client does for it (30
// us on the benchmark machine), and is almost never needed.
import { aborted } from '../types/errors.ts'
import type { Timers } from './clock.ts'
import { setMaxListeners } from 'node:events'

/** The subset of `AbortSignal` that the client uses. */
export interface StopSignal {
  readonly aborted: boolean
  addEventListener(event: 'abort', listener: () => void, options: { readonly once: true }): void
  removeEventListener(event: 'abort', listener: () => void): void
}

/** Disables Node's leak warning at ten listeners, because one signal may serve hundreds of calls or locks. */
export function allowManyListeners(signal: StopSignal): void {
  if (signal instanceof AbortSignal) setMaxListeners(0, signal)
}

export class Stopper implements StopSignal {
  aborted = false
  /** The first listener is stored inline, because most stoppers have no other. */
  #first: (() => void) | null = null
  /** Further listeners. This is a set because thousands of calls may share one stopper, and each removes its own. */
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
    if (this.hasListeners) (this.#later ??= new Set()).add(listener)
    else this.#first = listener
  }

  removeEventListener(_event: 'abort', listener: () => void): void {
    if (listener === this.#first) this.#first = null
    else this.#later?.delete(listener)
  }

  get hasListeners(): boolean {
    return this.#first !== null || (this.#later?.size ?? 0) > 0
  }
}

interface Relay {
  readonly stopper: Stopper
  readonly stop: () => void
}

const relays = new WeakMap<AbortSignal, Relay>()

/**
 * Calls `listener` when the signal aborts, and returns a function that unsubscribes.
 *
 * Adding a listener to an `AbortSignal` scans all its listeners, and thousands of waits may share one signal. They
 * therefore share a single native listener, which is removed when the last of them unsubscribes.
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
    if (stopper.hasListeners) return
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

/** Resolves when the signal has aborted. Its listener stays until then, so the signal must not outlive the caller. */
export function whenAborted(signal: StopSignal): Promise<void> {
  return new Promise((resolve) => (signal.aborted ? resolve() : listenTo(signal, () => resolve())))
}

/** Resolves after `delayMs`, or rejects with `aborted` if the signal aborts first. */
export function sleep(
  environment: Timers,
  { delayMs, signal }: { readonly delayMs: number; readonly signal: StopSignal | undefined },
): Promise<void> {
  return new Promise((resolve, reject) => {
    if (signal?.aborted === true) {
      reject(aborted(signal))
      return
    }
    const onAbort = (): void => {
      timer.cancel()
      reject(aborted(signal))
    }
    const timer = environment.setTimer(delayMs, () => {
      signal?.removeEventListener('abort', onAbort)
      resolve()
    })
    signal?.addEventListener('abort', onAbort, { once: true })
  })
}

/** Resolves to whether `promise` settles before `delayMs` has passed and the signal aborts. */
export async function settlesWithin(
  environment: Timers,
  promise: Promise<unknown>,
  { delayMs, signal }: { readonly delayMs: number; readonly signal: StopSignal | undefined },
): Promise<boolean> {
  if (signal?.aborted === true) return false
  const waiting = new Stopper()
  const leave = signal === undefined ? null : listenTo(signal, () => waiting.stop())
  const limit = sleep(environment, { delayMs, signal: waiting }).catch(() => {})
  const hasSettled = await Promise.race([Promise.allSettled([promise]).then(() => true), limit.then(() => false)])
  waiting.stop()
  leave?.()
  return hasSettled
}
