// Reads back entries whose bodies are no longer in memory (log.ts): a member lacks them, or they were committed but not
// applied before a restart. The shell does the reading and answers with `entriesLoaded`.
import { asIndex } from '../base/ids.ts'
import type { Index } from '../base/ids.ts'
import type { Effect } from './effect.ts'
import { windowFirst } from './log.ts'
import type { RaftState } from './state.ts'

/** The most entries that one load asks for. `bytesMax` bounds their payloads, and this the number of empty ones. */
const entriesMax = 8192

/** Asks for the entries of `from..to` that are not in memory, or for a prefix of them. Returns the number of the load. */
export function loadOldEntries(state: RaftState, { from, to }: { from: Index; to: Index }, effects: Effect[]): number {
  const load = state.nextLoad++
  state.loads.set(load, from)
  const end = asIndex(Math.min(to, windowFirst(state.log) - 1, from + entriesMax - 1))
  effects.push({ kind: 'loadEntries', load, from, to: end, bytesMax: state.options.appendBytesMax })
  return load
}
