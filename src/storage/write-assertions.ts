// Assertions that every log store implementation applies to its writes. A failure is a bug in the caller, not disk
// damage (see damage.ts).
import { assert } from '../base/assert.ts'
import { asClusterVersion } from '../base/ids.ts'
import type { ClusterTime, ClusterVersion, Index, Term } from '../base/ids.ts'
import type { Entry, HardState } from '../raft/entry.ts'
import type { CompletedInstall, InstallMarker, LogBatch } from './log-store.ts'

/** The last entry of a log, or the log's start if it is empty. */
export interface LastEntry {
  readonly index: Index
  readonly term: Term
  readonly time: ClusterTime
}

export function assertEntryFollows(before: LastEntry, entry: Entry): void {
  assert(entry.index === before.index + 1, () => `entry ${entry.index} is written after ${before.index}`)
  assert(entry.term >= before.term, () => `entry ${entry.index} has term ${entry.term} after ${before.term}`)
  assert(entry.time >= before.time, () => `entry ${entry.index} has time ${entry.time} after ${before.time}`)
}

/** Terms never decrease, a vote never changes within its term, and no entry has a term above the current one. */
export function assertHardStateFollows(before: HardState, after: HardState, lastTerm: Term): void {
  const { currentTerm, votedFor } = after
  assert(currentTerm >= before.currentTerm, () => `the term goes back from ${before.currentTerm} to ${currentTerm}`)
  assert(currentTerm >= lastTerm, () => `an entry of term ${lastTerm} in term ${currentTerm}`)
  const isOtherVote = currentTerm === before.currentTerm && before.votedFor !== null && votedFor !== before.votedFor
  assert(!isOtherVote, () => `the vote of term ${currentTerm} changes from ${before.votedFor} to ${votedFor}`)
}

/** A trim must end after the log's start (`after`), at an entry that is already durable and is kept (`upTo`). */
export function assertTrims(trimTo: Index, { after, upTo }: { readonly after: Index; readonly upTo: Index }): void {
  assert(
    after < trimTo && trimTo <= upTo,
    () => `a trim to ${trimTo} of a log behind ${after} that is durable up to ${upTo}`,
  )
}

/** A snapshot install must first be marked in the log, and must not move the log's start backward. */
export function assertInstalls(mark: InstallMarker | null, { start }: CompletedInstall, startedAt: Index): void {
  assert(
    mark?.index === start.index && mark.term === start.term && mark.generation === start.generation,
    () => `an install at ${start.index} without its mark`,
  )
  assert(start.index >= startedAt, () => `an install at ${start.index} in a log that begins behind ${startedAt}`)
}

/** Entries after a snapshot may be kept only if the log has the snapshot's last entry (§5.3). */
export function assertKeepsTail(start: InstallMarker, held: LastEntry & { readonly chain: string }): void {
  const isSame = held.index === start.index && held.term === start.term && held.chain === start.chain
  assert(
    isSame,
    () => `a tail is kept behind ${start.index} (${start.term}), but the log has ${held.index} (${held.term})`,
  )
}

/** The highest cluster version that was ever in a log, after `batch`. */
export function versionAfter(before: ClusterVersion, { entries, installed }: LogBatch): ClusterVersion {
  let version = Math.max(before, installed?.version ?? 0)
  for (const { note } of entries) if (note?.kind === 'versionRaised') version = Math.max(version, note.version)
  return asClusterVersion(version)
}
