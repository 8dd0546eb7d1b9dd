// Requests entries that are no longer in memory (log.ts), either for a lagging follower or to apply them after a
// restart. The shell reads them from disk and responds with `entriesLoaded`.
import { asIndex } from '../base/ids.ts'
import type { Index } from '../base/ids.ts'
import type { Effect } from './effect.ts'
import { windowFirst } from './log.ts'
import type { RaftState } from './state.ts'

/** Maximum number of entries per load. `bytesMax` alone would not bound a run of empty entries. */
const entriesMax = 8192

/** Asks for the entries of `from..to` that are not in memory, or for a prefix of them. Returns the number of the load. */
export function loadOldEntries(state: RaftState, { from, to }: { from: Index; to: Index }, effects: Effect[]): number {
  const load = state.nextLoad++
  state.loads.set(load, from)
  const end = asIndex(Math.min(to, windowFirst(state.log) - 1, from + entriesMax - 1))
  effects.push({ kind: 'loadEntries', load, from, to: end, bytesMax: state.options.appendBytesMax })
  return load
}
