// Waits for Kubernetes, whose probes, grace periods and backoffs can add up to more than the minute that `until` allows.
import { setTimeout as pause } from 'node:timers/promises'

const timeoutMs = 300_000
const periodMs = 500

/** Polls until the result is neither undefined, false nor an error, and returns it. */
export async function eventually<Value>(what: string, poll: () => Promise<Value | undefined | false>): Promise<Value> {
  let lastError: unknown
  for (const deadline = performance.now() + timeoutMs; performance.now() < deadline; await pause(periodMs)) {
    try {
      const found = await poll()
      if (found !== undefined && found !== false) return found
    } catch (error) {
      lastError = error
    }
  }
  throw new Error(`timed out after ${timeoutMs} ms, waiting until ${what}`, { cause: lastError })
}
