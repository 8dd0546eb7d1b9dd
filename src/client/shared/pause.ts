import { aborted } from './endings.ts'
import type { StopSignal } from './stop-signal.ts'
import type { Timers } from './clock.ts'

/** Resolves after `delayMs`, or rejects with `aborted` if the signal aborts first. */
export function pause(
  environment: Timers,
  { delayMs, signal }: { readonly delayMs: number; readonly signal: StopSignal | undefined },
): Promise<void> {
  return new Promise((resolve, reject) => {
    if (signal?.aborted === true) {
      reject(aborted(signal))
      return
    }
    const onAbort = (): void => {
      timer.cancel()
      reject(aborted(signal))
    }
    const timer = environment.setTimer(delayMs, () => {
      signal?.removeEventListener('abort', onAbort)
      resolve()
    })
    signal?.addEventListener('abort', onAbort, { once: true })
  })
}
