// The lease of a session in which a request waits in line. Nothing is held yet, so a deadline is no reason to give up
// the place: while the cluster has no leader its time stands still, and the session outlives the outage. So when its
// lease is lost, the store is asked whether the session has ended.
import type { Terms } from '../calls/operations.ts'
import { laterOf } from '../shared/clock.ts'
import type { Period, Timers } from '../shared/clock.ts'
import { sessionEnded } from '../shared/endings.ts'
import { hasSessionEnded, isHoldfastError } from '../shared/errors.ts'
import type { HoldfastError } from '../shared/errors.ts'
import type { LeaseHandle } from '../renewal/lease-manager.ts'
import type { ClientContext } from './client-context.ts'
import type { Validity } from './lock.ts'
import { pause } from '../shared/pause.ts'
import { Stopper } from '../shared/stop-signal.ts'
import type { StopSignal } from '../shared/stop-signal.ts'
import { isUseful } from './take-lock.ts'

export interface WaitingLeaseParts {
  readonly environment: Timers & { random(): number }
  hold(lost: (reason: HoldfastError) => void, validity: Validity): LeaseHandle
  /** Rejects with `session_ended` or `session_unknown` if the store no longer has it. */
  renew(signal: StopSignal): Promise<Validity>
  /** Called once, when the store no longer has it. */
  lost(reason: HoldfastError): void
}

/** The store keeps the session for what is left of its TTL after the outage, so it is asked often. */
const askAgainMs = 500

export class WaitingLease implements LeaseHandle {
  readonly #parts: WaitingLeaseParts
  readonly #over = new Stopper()
  #handle: LeaseHandle

  constructor(parts: WaitingLeaseParts, validity: Validity) {
    this.#parts = parts
    this.#handle = this.#hold(validity)
  }

  /** It lasts until `lost` is called. */
  remainingMs(): number {
    return Infinity
  }

  valid(): Period {
    return this.#handle.valid()
  }

  forget(): void {
    this.#over.stop()
    this.#handle.forget()
  }

  letRunOut(): void {
    this.forget()
  }

  #hold(validity: Validity): LeaseHandle {
    return this.#parts.hold((reason) => void this.#ask(reason), validity)
  }

  async #ask(reason: HoldfastError): Promise<void> {
    while (!this.#over.aborted) {
      try {
        const validity = await this.#parts.renew(this.#over)
        if (!this.#over.aborted) this.#handle = this.#hold(validity)
        return
      } catch (error) {
        if (hasSessionEnded(error)) return this.#parts.lost(reason)
        if (!isHoldfastError(error)) throw error
      }
      const delayMs = this.#parts.environment.random() * askAgainMs
      await pause(this.#parts.environment, { delayMs, signal: this.#over }).catch(() => {})
    }
  }
}

/**
 * Renews a session that exists for one lock, outside the renewer. Rejects with `session_ended` if a lock was taken from
 * it, because the renewal then says nothing about that lock.
 */
export async function renewForOne(
  { operations }: ClientContext,
  asked: { readonly session: string; readonly ttlMs?: number } & Terms,
): Promise<Validity> {
  const { lost, ...validity } = await operations.renewSession(asked)
  if (lost > 0) throw sessionEnded(asked.session, undefined)
  return validity
}

interface Granted extends Terms {
  readonly session: string
  readonly ttlMs: number
  readonly granted: Validity
  /** Until when the session is held, as far as we know. */
  readonly known: Period
}

/**
 * How long a lock is held that was granted after a wait. After an outage, neither the grant nor the last renewal shows
 * that the session is still there, so it is renewed first. Null if that fails.
 */
export async function validAfterWait(
  context: ClientContext,
  { session, ttlMs, granted, known, signal, timeoutMs }: Granted,
): Promise<Validity | null> {
  const now = context.environment.clock.now()
  const { from: sentAt, ms: validForMs } = laterOf({ from: granted.sentAt, ms: granted.validForMs }, known, now)
  if (isUseful(context, { sentAt, validForMs, ttlMs })) return granted
  return renewForOne(context, { session, signal, timeoutMs }).catch((error: unknown) => {
    if (!isHoldfastError(error)) throw error
    return null
  })
}
