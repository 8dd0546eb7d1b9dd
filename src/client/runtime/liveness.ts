// Notices that a helper thread or process no longer reads its messages, although it has not ended.
import { clearInterval, setInterval } from '../../base/real-timers.ts'
import { backoffMs } from './backoff.ts'
import type { Timer } from './clock.ts'

const pingIntervalMs = 500
/** How long a helper may stay silent. A lease with a TTL of ten seconds survives a replacement after that time. */
const patience = { firstMs: 5000, maxMs: 60_000 }

export interface MonitoredHelper {
  /** The number of earlier helpers that were replaced. Each doubles the patience, in case the machine is just slow. */
  readonly replacements: number
  /** Sends a message that only makes the helper show progress. */
  ping(): void
  /** A counter that starts at 0 and changes whenever the helper has read a message. */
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
  let progress = 0
  let silentMs = 0
  const timer = setInterval(() => {
    const before = progress
    progress = helper.progress()
    silentMs = progress === before ? silentMs + pingIntervalMs : 0
    // On a starved machine, the replacement of a helper that is still starting would start just as slowly.
    const patienceMs = progress === 0 ? patience.maxMs : backoffMs(patience, helper.replacements)
    if (silentMs < patienceMs) return helper.ping()
    clearInterval(timer)
    helper.onSilent(silentMs)
  }, pingIntervalMs).unref()
  return { cancel: () => clearInterval(timer) }
}
