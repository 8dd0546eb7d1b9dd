// Clients, sessions and candidacies are scopes: calls are made inside them. When a scope ends, its calls are cancelled
// with the reason, and no new one can start. A call also ends with its caller's signal. Listeners are removed from that
// signal as soon as the call is over, because it may live as long as the process.
import { TransientSet } from '../../base/transient.ts'
import { aborted } from '../shared/endings.ts'
import type { HoldfastError } from '../shared/errors.ts'
import { listenTo, Stopper } from '../shared/stop-signal.ts'
import type { StopSignal } from '../shared/stop-signal.ts'

/** An `AbortSignal`, or the signal of an enclosing call. */
export type CallerSignal = StopSignal & { readonly reason?: unknown }

/** The options of a call that may be part of another call. */
export type Nested<Options> = Omit<Options, 'signal'> & { readonly signal?: CallerSignal | undefined }

export class Scope {
  readonly #calls = new TransientSet<(error: HoldfastError) => void>()
  #over: (() => HoldfastError) | null = null
  #idle: (() => void)[] = []

  get isOver(): boolean {
    return this.#over !== null
  }

  get isIdle(): boolean {
    return this.#calls.size === 0
  }

  /** Throws the reason why the scope has ended, as a new error each time. */
  throwIfOver(): void {
    if (this.#over !== null) throw this.#over()
  }

  /** Ends the scope. Only the first call counts. */
  end(why: () => HoldfastError): void {
    if (this.#over !== null) return
    this.#over = why
    for (const giveUp of this.#calls) giveUp(why())
  }

  /**
   * Runs a call inside the scope. The call has to obey its signal, and has to give back whatever it obtains too late:
   * if it resolves, its result is passed on, even if the scope or the caller's signal has ended meanwhile.
   */
  async run<Result>(caller: CallerSignal | undefined, call: (signal: StopSignal) => Promise<Result>): Promise<Result> {
    this.throwIfOver()
    if (caller?.aborted === true) throw aborted(caller)
    const stopper = new Stopper()
    let reason: HoldfastError | null = null
    const giveUp = (error: HoldfastError): void => {
      reason ??= error
      stopper.stop()
    }
    const onAbort = (): void => giveUp(aborted(caller))
    const leave = caller === undefined ? () => {} : listenTo(caller, onAbort)
    this.#calls.add(giveUp)
    try {
      return await call(stopper)
    } catch (error) {
      // If the call was cancelled, that is the reason to report, whatever error it ended with.
      throw reason ?? error
    } finally {
      leave()
      this.#calls.delete(giveUp)
      this.#tellIdle()
    }
  }

  /** Resolves once no call is under way. */
  idle(): Promise<void> {
    return new Promise((resolve) => {
      this.#idle.push(resolve)
      this.#tellIdle()
    })
  }

  #tellIdle(): void {
    if (this.#calls.size > 0 || this.#idle.length === 0) return
    const waiting = this.#idle
    this.#idle = []
    for (const resolve of waiting) resolve()
  }
}
