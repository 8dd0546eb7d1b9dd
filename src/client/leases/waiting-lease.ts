// The lease of a dedicated session whose request is still queued. No lock is held yet, so a missed deadline is no
// reason to give up the queue position: cluster time stops while there is no leader, and the session survives the
// outage. When the local deadline passes, the client asks the cluster whether the session still exists.
import type { OperationOptions } from '../calls/operations.ts'
import { laterOf } from '../runtime/clock.ts'
import type { Period, Timers } from '../runtime/clock.ts'
import { hasSessionEnded, isHoldfastError, sessionEnded } from '../types/errors.ts'
import type { HoldfastError } from '../types/errors.ts'
import type { LeaseHandle } from './renewal/lease-manager.ts'
import type { ClientContext } from './context.ts'
import type { Validity } from './lock.ts'
import { retry } from '../runtime/backoff.ts'
import { Stopper } from '../runtime/stop-signal.ts'
import type { StopSignal } from '../runtime/stop-signal.ts'
import { hasUsableValidity } from './acquire.ts'

export interface WaitingLeaseDeps {
  readonly environment: Timers & { random(): number }
  hold(lost: (reason: HoldfastError) => void, validity: Validity): LeaseHandle
  /** Rejects with an error that `hasSessionEnded` accepts if the session no longer exists. */
  renew(signal: StopSignal): Promise<Validity>
  /** Called once, when the cluster reports that the session no longer exists. */
  lost(reason: HoldfastError): void
}

/** The delays are short, because after an outage the session survives only for the rest of its TTL. */
const backoff = { firstMs: 250, maxMs: 500 }

export class WaitingLease implements LeaseHandle {
  readonly #deps: WaitingLeaseDeps
  readonly #stopper = new Stopper()
  #handle: LeaseHandle

  constructor(deps: WaitingLeaseDeps, validity: Validity) {
    this.#deps = deps
    this.#handle = this.#hold(validity)
  }

  /** The lease has no local deadline. It lasts until `lost` is called. */
  remainingMs(): number {
    return Infinity
  }

  valid(): Period {
    return this.#handle.valid()
  }

  forget(): void {
    this.#stopper.stop()
    this.#handle.forget()
  }

  letExpire(): void {
    this.forget()
  }

  #hold(validity: Validity): LeaseHandle {
    return this.#deps.hold((reason) => void this.#confirmLoss(reason), validity)
  }

  async #confirmLoss(reason: HoldfastError): Promise<void> {
    const signal = this.#stopper
    const shouldRetry = (error: unknown): boolean => isHoldfastError(error) && !hasSessionEnded(error)
    try {
      const validity = await retry(this.#deps.environment, { backoff, signal, shouldRetry }, () =>
        this.#deps.renew(signal),
      )
      if (!signal.aborted) this.#handle = this.#hold(validity)
    } catch {
      if (!signal.aborted) this.#deps.lost(reason)
    }
  }
}

/**
 * Renews a dedicated session directly, without the renewer. Rejects with `session_ended` if a lock was taken from the
 * session, because the renewal then proves nothing about its lock.
 */
export async function renewDedicated(
  { operations }: ClientContext,
  request: { readonly session: string; readonly ttlMs?: number } & OperationOptions,
): Promise<Validity> {
  const { lost, ...validity } = await operations.renewSession(request)
  if (lost > 0) throw sessionEnded(request.session, undefined)
  return validity
}

interface GrantAfterWait extends OperationOptions {
  readonly session: string
  readonly ttlMs: number
  readonly granted: Validity
  /** The latest known validity period of the session. */
  readonly known: Period
}

/**
 * Determines the validity of a lock that was granted after a wait. After an outage, neither the grant nor the last
 * renewal proves that the session still exists, so it is renewed first. Returns null if that fails.
 */
export async function validAfterWait(
  context: ClientContext,
  { session, cluster, ttlMs, granted, known, signal, timeoutMs }: GrantAfterWait,
): Promise<Validity | null> {
  const now = context.environment.clock.now()
  const { from: sentAt, ms: validForMs } = laterOf({ from: granted.sentAt, ms: granted.validForMs }, known, now)
  if (hasUsableValidity(context, { sentAt, validForMs, ttlMs })) return granted
  return renewDedicated(context, { session, cluster, signal, timeoutMs }).catch((error: unknown) => {
    if (!isHoldfastError(error)) throw error
    return null
  })
}
