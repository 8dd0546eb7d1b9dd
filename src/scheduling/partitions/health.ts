// Decides what the failures of a worker's work mean: when the work restarts, when its partition is offered to the other
// workers, and how long the worker is a standby.

/** After this many consecutive failures, a partition is offered to the other workers. */
export const failuresMax = 3
const retryDefaultMs = 1000
/** Longer than the usual timeouts of requests and of TCP connects. */
const healthyAfterDefaultMs = 180_000

export interface RetryPolicy {
  readonly retryMs: number
  readonly delayMaxMs: number
  /** An attempt that lasts longer ends a streak of failures. */
  readonly healthyAfterMs: number
}

/** The consecutive failures of a partition. */
export interface Streak {
  readonly count: number
  /** How long the last attempt ran before it failed. */
  readonly lastedMs: number
}

export interface Health {
  readonly isHealthy: boolean
  /** The partitions that keep failing, with the cause of the last failure. */
  readonly failing: ReadonlyMap<string, string>
  readonly hung: ReadonlySet<string>
  /** The time within which work that keeps failing would make this worker a standby, judging by its past failures. */
  readonly trialMs: number
}

export function retryPolicyOf(options: {
  readonly retryMs?: number | undefined
  readonly healthyAfterMs?: number | undefined
}): RetryPolicy {
  const { retryMs = retryDefaultMs } = options
  const delayMaxMs = 32 * retryMs
  return { retryMs, delayMaxMs, healthyAfterMs: options.healthyAfterMs ?? Math.max(healthyAfterDefaultMs, delayMaxMs) }
}

/** The delay after this many failures. An attempt that outlasts the longest delay needs no further backoff. */
export function restartDelayMs({ count, lastedMs }: Streak, { retryMs, delayMaxMs }: RetryPolicy): number {
  return lastedMs > delayMaxMs ? retryMs : retryMs * Math.min(32, 2 ** (count - 1))
}

/** The time within which the next attempt would fail if the cause, such as a timeout, persists. */
export function suspectMs({ count, lastedMs }: Streak, { healthyAfterMs }: RetryPolicy): number {
  return count < 2 ? 0 : Math.min(1.5 * lastedMs, healthyAfterMs)
}

/** How long a worker is a standby after the last failure of a streak that has reached `failuresMax`. */
export function standbyMs(streak: Streak, policy: RetryPolicy): number {
  return policy.retryMs * Math.min(128, 16 * 2 ** (streak.count - failuresMax)) + suspectMs(streak, policy)
}

/** An attempt that runs this long ends the standby that its partition has caused, so a group recovers soon after an outage. */
export function provenMs(streak: Streak, policy: RetryPolicy): number {
  return 8 * policy.retryMs + suspectMs(streak, policy)
}

export function trialMs(streaks: Iterable<Streak>, policy: RetryPolicy): number {
  return policy.delayMaxMs + failuresMax * Math.max(0, ...Array.from(streaks, (streak) => suspectMs(streak, policy)))
}

/** What a worker without timers of its own reports about its work. */
export interface WorkReport {
  readonly failures: readonly (Streak & {
    readonly partition: string
    readonly cause: string
    readonly agoMs: number
  })[]
  readonly hung: readonly string[]
  /** How long the worker has held a partition that it works on, or null. */
  readonly heldMs: (partition: string) => number | null
}

export function healthOf({ failures, hung, heldMs }: WorkReport, policy: RetryPolicy): Health {
  const attemptMs = (failure: WorkReport['failures'][number]): number =>
    Math.min(heldMs(failure.partition) ?? -Infinity, failure.agoMs - restartDelayMs(failure, policy))
  const recent = failures.filter(
    (each) =>
      each.count >= failuresMax && each.agoMs < standbyMs(each, policy) && attemptMs(each) < provenMs(each, policy),
  )
  // A partition counts as failing until its new attempt has clearly outlasted the one that failed.
  const failing = recent.filter((each) => attemptMs(each) < suspectMs(each, policy))
  return {
    isHealthy: recent.length === 0 && hung.length === 0,
    // The order of the report must not change the member's record.
    failing: new Map(
      failing.map(({ partition, cause }) => [partition, cause] as const).sort(([a], [b]) => (a < b ? -1 : 1)),
    ),
    hung: new Set(hung.toSorted()),
    trialMs: trialMs(failures, policy),
  }
}
