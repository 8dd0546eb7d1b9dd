// Notices that a helper thread or process no longer reads its messages, although it has not ended.
import { clearInterval, setInterval } from '../../base/real-timers.ts'
import { backoffMs } from './backoff.ts'
import type { Timer } from './clock.ts'

const pingIntervalMs = 500

export interface MonitoredHelper {
  /** How long the helper may stay silent. */
  readonly patienceMs: number
  /** The number of earlier helpers that were replaced. Each doubles the patience, in case the machine is just slow. */
  readonly replacements: number
  /** Sends a message that only makes the helper show progress. */
  ping(): void
  /** A counter that changes whenever the helper has read a message. */
  progress(): number
  /** Called once, when the helper has made no progress for `silentMs`. */
  onSilent(silentMs: number): void
}

/**
 * Pings the helper until the returned timer is canceled. The timer does not keep the process alive.
 *
 * Silence is counted in pings rather than elapsed time. A pause of the whole process, or a blocked event loop, therefore
 * counts as one missed ping however long it lasts.
 */
export function monitorLiveness(helper: MonitoredHelper): Timer {
  const { patienceMs: firstMs, replacements } = helper
  const patienceMs = backoffMs({ firstMs, maxMs: 16 * firstMs }, replacements)
  let [progress, silentMs] = [helper.progress(), 0]
  const timer = setInterval(() => {
    const before = progress
    progress = helper.progress()
    silentMs = progress === before ? silentMs + pingIntervalMs : 0
    if (silentMs < patienceMs) return helper.ping()
    clearInterval(timer)
    helper.onSilent(silentMs)
  }, pingIntervalMs).unref()
  return { cancel: () => clearInterval(timer) }
}
