// Spreads blocking steps over the turns of the event loop. A spawn or a scan of /proc takes milliseconds, and a renewal
// needs several turns. If every command took a step in each turn, a worker with many partitions would lose its locks.
import { setImmediate as nextTurn } from 'node:timers/promises'

let lastTurn = Promise.resolve()

/** Resolves for one caller in each turn, in the order of the calls. */
export function awaitTurn(): Promise<void> {
  lastTurn = lastTurn.then(() => nextTurn())
  return lastTurn
}
