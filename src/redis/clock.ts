// The time and the timers of the Redis ports. The simulator replaces them.
import type { Host } from '../node/host/host.ts'

export type Clock = Pick<Host, 'now' | 'setTimer' | 'defer'>

/** Its timers do not keep the process running. */
export const processClock: Clock = {
  now: () => performance.now(),
  setTimer: (delayMs, fire) => {
    const timer = setTimeout(fire, delayMs).unref()
    return { cancel: () => clearTimeout(timer) }
  },
  defer: (run) => void setImmediate(run),
}
