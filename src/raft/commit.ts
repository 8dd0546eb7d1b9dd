// An entry of the leader's own term is committed once a majority has it on disk, and with it every entry before it
// (§5.4.2, Figure 8). Committed entries are handed out to be applied, once and in order (§5.3).
import { assert } from '../base/assert.ts'
import { asIndex } from '../base/ids.ts'
import type { Index } from '../base/ids.ts'
import { ownEntryCommitted } from './cluster-time.ts'
import type { Effect } from './effect.ts'
import type { Entry } from './entry.ts'
import { entryBytes, shrinkWindow, termAt, windowFirst, windowSlice } from './log.ts'
import { loadOldEntries } from './entry-loading.ts'
import { reachedByVoters } from './quorum.ts'
import type { Leader, RaftState } from './state.ts'

/**
 * Advances the commit index to the highest entry that a majority has on disk. The leader's disk counts like any other.
 */
export function advanceCommit(state: RaftState, leader: Leader, effects: Effect[]): void {
  // While a member is being replaced, neither its old disk nor its new one is a voter (H28).
  const index = asIndex(reachedByVoters(state, leader, 'voterMatchIndex', state.durability.durableIndex))
  // Entries of earlier terms are committed only indirectly, by one of our own term after them.
  if (index <= state.commitIndex || termAt(state.log, index) !== state.currentTerm) return
  const committed = windowSlice(state.log, {
    from: asIndex(Math.max(state.commitIndex + 1, leader.termStart)),
    to: index,
    bytesMax: Infinity,
  })
  for (const entry of committed) leader.uncommittedBytes -= entryBytes(entry)
  const last = committed.at(-1)
  assert(last?.index === index, 'entries of the own term stay in memory until they are applied')
  ownEntryCommitted(leader.clock, last.time)
  commitUpTo(state, index, effects)
}

/** Whether completing the leader's own pending writes would advance the commit index. */
export function commitsByOwnDisk(state: RaftState, leader: Leader): boolean {
  return reachedByVoters(state, leader, 'voterMatchIndex', state.log.lastIndex) > state.commitIndex
}

/** Whether the leader has committed an entry of its own term. Until then it does not know what is committed (thesis §6.4). */
export function hasCommittedInTerm(state: RaftState, leader: Leader): boolean {
  return state.commitIndex >= leader.termStart
}

/** Raises the commit index to `index`; it never goes down. */
export function commitUpTo(state: RaftState, index: Index, effects: Effect[]): void {
  if (index <= state.commitIndex) return
  assert(index <= state.log.lastIndex, () => `commit index ${index} beyond the log`)
  state.commitIndex = index
  applyCommitted(state, effects)
}

/** Applies the entries that the shell has read from disk for `applyCommitted`. */
export function entriesToApplyLoaded(state: RaftState, entries: readonly Entry[], effects: Effect[]): void {
  state.applyLoad = null
  apply(state, entries, effects)
  applyCommitted(state, effects)
}

/** Emits committed entries that are not applied yet, after reading them back from disk if necessary. */
export function applyCommitted(state: RaftState, effects: Effect[]): void {
  // A member that lost its state machine applies nothing until it has a snapshot. It can reread entries then.
  if (!state.hasState) return evictEntries(state, state.durability.durableIndex)
  if (state.appliedIndex === state.commitIndex || state.applyLoad !== null) return
  const from = asIndex(state.appliedIndex + 1)
  if (from < windowFirst(state.log)) {
    state.applyLoad = loadOldEntries(state, { from, to: state.commitIndex }, effects)
    return
  }
  apply(state, windowSlice(state.log, { from, to: state.commitIndex, bytesMax: Infinity }), effects)
  evictEntries(state, asIndex(Math.min(state.appliedIndex, state.durability.durableIndex)))
}

function evictEntries({ log, options }: RaftState, keepAbove: Index): void {
  shrinkWindow(log, { bytesMax: options.windowBytesMax, keepAbove })
}

function apply(state: RaftState, entries: readonly Entry[], effects: Effect[]): void {
  const last = entries.at(-1)
  assert(entries[0]?.index === state.appliedIndex + 1 && last !== undefined, 'entries are applied without gaps')
  assert(last.index <= state.commitIndex, 'only committed entries are applied')
  effects.push({ kind: 'apply', entries })
  state.appliedIndex = last.index
}
