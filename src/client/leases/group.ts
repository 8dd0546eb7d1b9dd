// The locks of a multi-lock, as users hold them.
import type { NamedGrant } from '../calls/acquisition.ts'
import type { HoldfastError } from '../types/errors.ts'
import { createLiveController } from './live-signal.ts'
import { checkOptionsAfter } from '../settings/option-table.ts'
import type { LockGroup } from '../types/locks.ts'
import type { ClientContext, EndOptions } from './context.ts'
import type { HeldLock, HeldLocks } from './lock.ts'

/** The group is lost as soon as one of its locks is, and releases the rest in one request. */
export class HeldGroup implements LockGroup {
  readonly locks: HeldLocks
  readonly #context: ClientContext
  readonly #session: string | undefined
  readonly #controller = createLiveController(this)

  constructor(context: ClientContext, locks: HeldLocks, session?: string) {
    this.locks = locks
    this.#context = context
    this.#session = session
    for (const { signal } of locks) {
      if (signal.aborted) this.#controller.abort(signal.reason)
      else signal.addEventListener('abort', () => this.#controller.abort(signal.reason), { once: true })
    }
  }

  get signal(): AbortSignal {
    // Check the clock first: after a suspension, a deadline may have passed before any timer has fired.
    this.remainingMs()
    return this.#controller.signal
  }

  /** The error with which one of the locks was lost; null if none was. */
  get loss(): HoldfastError | null {
    return this.locks.find((lock) => lock.loss !== null)?.loss ?? null
  }

  /** The error with which one of the locks was revoked; null if none was. */
  get revocation(): HoldfastError | null {
    return this.locks.find((lock) => lock.revocation !== null)?.revocation ?? null
  }

  remainingMs(): number {
    return Math.min(...this.#unreleased().map((lock) => lock.remainingMs()))
  }

  assertHeld(): void {
    for (const lock of this.#unreleased()) lock.assertHeld()
  }

  release(options: EndOptions = {}): Promise<void> {
    return checkOptionsAfter(this.#release({ ...options }), 'group.release', options)
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.release()
  }

  async #release({ signal, timeoutMs }: EndOptions): Promise<void> {
    const { cluster } = this.locks[0]
    const locks: NamedGrant[] = []
    let response: Promise<(grant: NamedGrant) => boolean> | null = null
    // Each lock decides synchronously whether it needs a release, and one request in the next microtask covers them
    // all.
    const together = async (grant: NamedGrant): Promise<boolean> => {
      locks.push(grant)
      response ??= Promise.resolve().then(() =>
        this.#context.operations.releaseAll({ locks, session: this.#session, cluster, signal, timeoutMs }),
      )
      return (await response)(grant)
    }
    const ends = await Promise.allSettled(
      this.locks.map((lock) => lock.release({ by: () => together({ lock: lock.name, token: lock.token }) })),
    )
    for (const end of ends) if (end.status === 'rejected') throw end.reason
  }

  /** The locks that have not been released, or all locks once every one has been. */
  #unreleased(): readonly HeldLock[] {
    const left = this.locks.filter((lock) => lock.remainingMs() > 0 || lock.loss !== null)
    return left.length > 0 ? left : this.locks
  }
}
