// Tracks the process trees of all running commands with one timer and one reading of /proc. With a reading for each
// command and another in each watchdog, 48 idle commands used half a core.
import { trackEveryMs } from './process-tree.ts'
import { ProcFs } from './procfs.ts'

type Tracker = (snapshot: ProcFs) => void

const trackers = new Set<Tracker>()
let timer: NodeJS.Timeout | undefined

/** Calls `tracker` periodically until the result is disposed of, but never on a system without /proc. */
export function startTracking(tracker: Tracker): Disposable {
  if (trackers.size === 0) timer = setInterval(trackAll, trackEveryMs)
  trackers.add(tracker)
  return {
    [Symbol.dispose]: () => {
      trackers.delete(tracker)
      if (trackers.size === 0) clearInterval(timer)
    },
  }
}

function trackAll(): void {
  const snapshot = ProcFs.ofThisSystem()?.snapshot()
  if (snapshot !== undefined) for (const tracker of trackers) tracker(snapshot)
}
