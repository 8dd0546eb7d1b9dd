// Acquires a lock however long the wait. A wait longer than one request allows gets a dedicated session, which preserves
// the queue position across connections. If that session ends during the wait, the request queues again with a new one;
// nothing was held yet, so nothing is lost.
import { retry } from '../runtime/backoff.ts'
import { categoryOf } from '../types/errors.ts'
import { callMaxMs } from '../settings/options.ts'
import { acquireWithoutSession, WaitBudget, waitDefaultMs } from '../leases/acquire.ts'
import type { InternalAcquireOptions } from '../leases/acquire.ts'
import type { ClientContext } from '../leases/context.ts'
import type { EnterTerm } from './lead.ts'
import type { HeldLock } from '../leases/lock.ts'
import type { Nested } from '../leases/scope.ts'
import { HeldSession } from './session.ts'

const backoff = { firstMs: 10, maxMs: 1000 }

export function acquireLock(context: ClientContext, name: string, options: InternalAcquireOptions): Promise<HeldLock> {
  const { waitMs = waitDefaultMs } = options
  return (waitMs > callMaxMs ? acquireInDedicatedSession : acquireWithoutSession)(context, name, options)
}

/**
 * `onOpened` receives each session as soon as it exists. `openTimeoutMs` limits the call that opens one, which by default
 * is retried through an outage for as long as the caller is willing to wait.
 */
export function acquireInDedicatedSession(
  context: ClientContext,
  name: string,
  options: Nested<InternalAcquireOptions> & { readonly openTimeoutMs?: number | undefined },
  onOpened?: (session: HeldSession) => void,
): Promise<HeldLock> {
  const { ttlMs, timeoutMs = context.options.timeoutMs } = options
  const wait = new WaitBudget(context, options)
  return context.scope.run(options.signal, (signal) => {
    const shouldRetry = (error: unknown): boolean => categoryOf(error) === 'ended' && wait.leftMs > 0
    return retry(context.environment, { backoff, signal, shouldRetry }, async () => {
      const { openTimeoutMs = wait.leftMs + timeoutMs } = options
      // Losing the session before the grant is no reason to end the process.
      const settings = {
        onLost: 'abort',
        isDedicated: true,
        ttlMs,
        timeoutMs: openTimeoutMs,
        signal,
      } as const
      const session = await HeldSession.open(context, settings, onOpened)
      const remainder = {
        ...options,
        waitMs: wait.attemptMs,
        totalWaitMs: options.waitMs,
        requestedAt: wait.beganAt,
        signal,
      }
      return session.take(name, remainder).catch((error: unknown) => {
        session.closeInBackground()
        throw error
      })
    })
  })
}

/** Gives each term of `lead` a session of its own, so that the campaign outlasts the loss of one. */
export function inDedicatedSessions(context: ClientContext): EnterTerm {
  let session: HeldSession | null = null
  return async (name, options) => {
    await session?.closeLost(options.signal)
    return acquireInDedicatedSession(context, name, options, (opened) => (session = opened))
  }
}
