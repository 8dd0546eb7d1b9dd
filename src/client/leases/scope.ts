// A cancellation scope for the calls of a client, session or campaign. Ending the scope cancels its calls with a reason
// and prevents new ones. A call is also canceled by its caller's signal. That signal may live as long as the process,
// so the listener is removed when the call ends.
import { TransientSet } from '../../base/transient.ts'
import { aborted } from '../types/errors.ts'
import type { HoldfastError } from '../types/errors.ts'
import { listenTo, Stopper } from '../runtime/stop-signal.ts'
import type { StopSignal } from '../runtime/stop-signal.ts'

/** An `AbortSignal`, or the signal of an enclosing call. */
export type CallerSignal = StopSignal & { readonly reason?: unknown }

/** The options of a call that may be nested in another call. */
export type Nested<Options> = Omit<Options, 'signal'> & { readonly signal?: CallerSignal | undefined }

/** The signal of one call, which remembers why the call was first canceled. */
class ScopedCall extends Stopper {
  error: HoldfastError | null = null

  cancel(error: HoldfastError): void {
    this.error ??= error
    this.stop()
  }

  /** Cancels the call when `caller` aborts. Returns the function that unsubscribes. */
  follow(caller: CallerSignal): () => void {
    return listenTo(caller, () => this.cancel(aborted(caller)))
  }
}

export class Scope {
  readonly #calls = new TransientSet<ScopedCall>()
  #endReason: (() => HoldfastError) | null = null
  #idle: (() => void)[] = []

  get hasEnded(): boolean {
    return this.#endReason !== null
  }

  get isIdle(): boolean {
    return this.#calls.size === 0
  }

  /** If the scope has ended, throws its reason as a new error. */
  throwIfEnded(): void {
    if (this.#endReason !== null) throw this.#endReason()
  }

  /** Ends the scope and cancels its calls. Calling it again has no effect. */
  end(why: () => HoldfastError): void {
    if (this.#endReason !== null) return
    this.#endReason = why
    for (const call of this.#calls) call.cancel(why())
  }

  /**
   * Runs a call inside the scope. The call must honor its signal and release anything that it obtains after
   * cancellation: if it resolves, its result is returned even if the scope has ended or the caller has aborted.
   */
  async run<Result>(caller: CallerSignal | undefined, call: (signal: StopSignal) => Promise<Result>): Promise<Result> {
    this.throwIfEnded()
    if (caller?.aborted === true) throw aborted(caller)
    const scoped = new ScopedCall()
    const leave = caller === undefined ? null : scoped.follow(caller)
    this.#calls.add(scoped)
    try {
      return await call(scoped)
    } catch (error) {
      // For a canceled call, report the cancellation instead of the call's own error.
      throw scoped.error ?? error
    } finally {
      leave?.()
      this.#calls.delete(scoped)
      this.#notifyIdle()
    }
  }

  /** Resolves once no call is pending. */
  idle(): Promise<void> {
    return new Promise((resolve) => {
      this.#idle.push(resolve)
      this.#notifyIdle()
    })
  }

  #notifyIdle(): void {
    if (this.#calls.size > 0 || this.#idle.length === 0) return
    const waiting = this.#idle
    this.#idle = []
    for (const resolve of waiting) resolve()
  }
}
