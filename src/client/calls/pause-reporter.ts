// Tells the application through `onTrouble` that a call is waiting because an operator has paused its lock.
import { describePause } from '../../base/pause-text.ts'
import type { Pause } from '../types/status.ts'
import type { Trouble } from '../types/locks.ts'

/** A cluster has no more pauses than this at a time. */
const rememberedMax = 256

/** Returns a function that reports each pause once, however many calls wait for its locks. */
export function createPauseReporter(onTrouble: (trouble: Trouble) => void): (lock: string, pause: Pause) => void {
  const reported = new Set<string>()
  return (lock, pause) => {
    const key = `${pause.pausedAt} ${pause.scope}`
    if (reported.has(key)) return
    if (reported.size === rememberedMax) reported.clear()
    reported.add(key)
    onTrouble({
      kind: 'paused',
      message: `still waiting for lock ${lock}: ${pause.scope} is ${describePause(pause)}`,
      lock,
    })
  }
}
