// Sends one holder's metadata updates in order. Each update has a higher revision than all earlier ones, including
// those with an unknown outcome, so a delayed update cannot overwrite a newer one (H59).
import { elapsedMs } from '../runtime/clock.ts'
import type { Time } from '../runtime/clock.ts'
import { aborted, HoldfastError, isHoldfastError } from '../types/errors.ts'
import { checkMetadata } from '../settings/options.ts'
import { listenTo } from '../runtime/stop-signal.ts'
import type { CallOptions } from '../types/locks.ts'

export interface Proclamation extends CallOptions {
  readonly metadata: Readonly<Record<string, unknown>>
  readonly revision: number
}

export interface ProclaimerDeps {
  readonly time: Time
  /** The default timeout of an update. */
  readonly timeoutMs: number
}

export class Proclaimer {
  readonly #deps: ProclaimerDeps
  readonly #send: (proclamation: Proclamation) => Promise<void>
  #revision = 0
  #last: Promise<unknown> = Promise.resolve()

  constructor(deps: ProclaimerDeps, send: (proclamation: Proclamation) => Promise<void>) {
    this.#deps = deps
    this.#send = send
  }

  /** `prepare` is called once all earlier updates have settled. It returns the metadata to send, or throws. */
  async proclaim(
    given: Proclamation['metadata'],
    options: CallOptions,
    prepare = (metadata: Proclamation['metadata']): Proclamation['metadata'] => metadata,
  ): Promise<void> {
    checkMetadata(given)
    // Copy the metadata, because the caller may modify it while this update is queued.
    const copy: Proclamation['metadata'] = JSON.parse(JSON.stringify(given))
    const { signal, timeoutMs = this.#deps.timeoutMs } = options
    const { clock } = this.#deps.time
    const from = clock.now()
    const sendNext = (): Promise<void> => {
      const metadata = prepare(copy)
      checkMetadata(metadata)
      const leftMs = Math.max(1, Math.ceil(timeoutMs - elapsedMs({ from, to: clock.now() })))
      return this.#send({ metadata, revision: ++this.#revision, signal, timeoutMs: leftMs })
    }
    const done = this.#awaitEarlier(timeoutMs, signal)
      .then(sendNext)
      .catch((error: unknown) => {
        if (!isHoldfastError(error) || error.code !== 'revision_stale') throw error
        // Another process has proclaimed with this token, for example the one from which the lock was adopted.
        this.#revision = error.details.revision ?? this.#revision
        return sendNext()
      })
    this.#last = Promise.allSettled([this.#last, done]).then(() => {})
    return done
  }

  /** Resolves when all earlier updates have settled. */
  async #awaitEarlier(timeoutMs: number, signal: CallOptions['signal']): Promise<void> {
    if (signal?.aborted === true) throw aborted(signal)
    const tooLate = "unreachable: nothing was done, because an earlier update of this lock's metadata is still pending"
    let end = (): void => {}
    await new Promise((resolve, reject) => {
      const timer = this.#deps.time.setTimer(timeoutMs, () => reject(new HoldfastError('unreachable', tooLate)))
      const leave = signal === undefined ? null : listenTo(signal, () => reject(aborted(signal)))
      end = () => {
        timer.cancel()
        leave?.()
      }
      void this.#last.then(resolve)
    }).finally(() => end())
  }
}
