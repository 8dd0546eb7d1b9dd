// Releases a lock or session that was lost for want of a renewal. Leases do not run during an outage, so its grants could
// otherwise block their locks for another TTL afterward. All work under those locks must have ended.
import { backgroundTimersOf } from '../calls/platform.ts'
import { retry } from '../runtime/backoff.ts'
import { leftMs } from '../runtime/clock.ts'
import { categoryOf } from '../types/errors.ts'
import type { ClientContext, EndOptions } from './context.ts'

const backoff = { firstMs: 250, maxMs: 1000 }
/** The timeout of each call, and so the longest that it delays the exit of the process. */
export const lostReleaseMs = 1000

/**
 * Repeats `send` through an outage, for `withinMs` or until the client or the process ends. Resolves to whether it
 * succeeded. Otherwise, the lease expires as its holder was told.
 */
export async function releaseLost(
  { environment, scope }: Pick<ClientContext, 'environment' | 'scope'>,
  withinMs: number,
  send: (options: EndOptions) => Promise<unknown>,
): Promise<boolean> {
  const { clock } = environment
  const retries = { from: clock.now(), ms: withinMs }
  const shouldRetry = (error: unknown): boolean => categoryOf(error) === 'outage' && leftMs(retries, clock.now()) > 0
  const background = { ...backgroundTimersOf(environment), random: () => environment.random() }
  try {
    await scope.run(undefined, (signal) =>
      retry(background, { backoff, signal, shouldRetry }, () => send({ signal, timeoutMs: lostReleaseMs })),
    )
    return true
  } catch {
    return false
  }
}
