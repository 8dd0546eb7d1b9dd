// Exponential backoff, and the retry loop that uses it. Every delay between retries in the client comes from here.
import type { Timers } from './clock.ts'
import { sleep } from './stop-signal.ts'
import type { StopSignal } from './stop-signal.ts'

/** A delay that starts at `firstMs` and doubles with each consecutive failure, up to `maxMs`. */
export interface Backoff {
  readonly firstMs: number
  readonly maxMs: number
}

/**
 * The delay before a retry. `retries` is the number of retries so far, so it is 0 after the first failure. Pass a random
 * `jitter` from 0 to 1 wherever clients that failed together must not retry together.
 */
export function backoffMs({ firstMs, maxMs }: Backoff, retries: number, jitter = 1): number {
  // Without the limit on the exponent, a `firstMs` of 0 would eventually be multiplied by infinity.
  return jitter * Math.min(maxMs, firstMs * 2 ** Math.min(retries, 64))
}

export interface RetryPolicy {
  readonly backoff: Backoff
  /** Ends the loop during a delay, which then rejects with `aborted`. */
  readonly signal: StopSignal | undefined
  /** Whether to try again after this error. `failures` includes it. */
  shouldRetry(error: unknown, failures: number): boolean
}

/** Calls `send` until it succeeds, with jittered backoff. Rejects with the first error that is not to be retried. */
export async function retry<Result>(
  environment: Timers & { random(): number },
  policy: RetryPolicy,
  send: () => Promise<Result>,
): Promise<Result> {
  for (let retries = 0; ; retries++) {
    try {
      return await send()
    } catch (error) {
      if (!policy.shouldRetry(error, retries + 1)) throw error
    }
    const delayMs = backoffMs(policy.backoff, retries, environment.random())
    await sleep(environment, { delayMs, signal: policy.signal })
  }
}
