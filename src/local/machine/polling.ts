// Waits for a condition that gives no notification.
import { setTimeout as sleep } from 'node:timers/promises'

const pollMs = 50

/** Returns false if the condition is still not met after `timeoutMs`. */
export async function pollUntil(isMet: () => boolean | Promise<boolean>, timeoutMs = Infinity): Promise<boolean> {
  const deadline = performance.now() + timeoutMs
  for (;;) {
    // The last attempt starts after the deadline, so that a stall of the machine cannot cause a timeout.
    const isLast = performance.now() >= deadline
    if (await isMet()) return true
    if (isLast) return false
    await sleep(pollMs)
  }
}
