// Invariants of a single member, relating its Raft state, its disk and its messages (C09-C11, C17). Invariants within
// the Raft state are covered by the core's own `checkState` and `checkTransition`.
import { assert } from '../../../src/base/assert.ts'
import type { Apply } from '../../../src/raft/effect.ts'
import type { Entry } from '../../../src/raft/entry.ts'
import { termAt } from '../../../src/raft/log.ts'
import type { RaftState } from '../../../src/raft/state.ts'
import { checkMessage } from '../../support/raft/invariants.ts'
import { isSameEntry } from '../../support/raft/log-image.ts'
import type { Disk, Envelope } from './member.ts'
import { self } from './symmetry.ts'

/**
 * Checks that the in-memory log equals the disk after all pending writes, and that `durableIndex` is really on disk.
 */
export function checkMemory({ log, durability }: RaftState, disk: Disk, entries: readonly Entry[]): void {
  assert(
    log.lastIndex === entries.length,
    `the log ends at ${log.lastIndex}, what is written of it at ${entries.length}`,
  )
  for (const { index, term } of entries) {
    if (index > log.start.index) assert(termAt(log, index) === term, `entry ${index} is written as it is in memory`)
  }
  const isDurable = isSameUpTo(entries, disk.entries, durability.durableIndex)
  assert(isDurable, `entries up to ${durability.durableIndex} are believed to be durable`)
}

/** Checks that the term on disk never decreases and a vote on disk never changes, even across restarts. */
export function checkStored({ hardState: before }: Disk, { hardState: after }: Disk): void {
  assert(after.currentTerm >= before.currentTerm, 'the term on a disk never decreases')
  const isKept =
    after.currentTerm > before.currentTerm || before.votedFor === null || after.votedFor === before.votedFor
  assert(isKept, `a vote for ${before.votedFor} is taken back on the disk`)
}

/** Checks that the applied entries match the log. */
export function checkApplied(log: readonly Entry[], { entries }: Apply): void {
  const first = entries[0]?.index ?? 1
  assert(
    isSameUpTo(log.slice(first - 1), entries, entries.length),
    `what is applied from ${first} on is what the log holds`,
  )
}

/** Checks, when a message is sent, that the term, vote and entries that it claims are on disk. */
export function checkSent({ hardState, entries, start, diskId, voterSince }: Disk, { to, happening }: Envelope): void {
  if (happening.kind !== 'message') return
  const bounds = { start, lastIndex: entries.length, lastTerm: entries.at(-1)?.term ?? 0 }
  checkMessage({ ...happening, from: self, to }, { diskId, isVoter: voterSince !== null, hardState, ...bounds }, null)
}

/** Whether both logs reach `index` and are equal up to it. */
function isSameUpTo(a: readonly Entry[], b: readonly Entry[], index: number): boolean {
  return a.length >= index && a.every((entry, at) => at >= index || (b[at] !== undefined && isSameEntry(entry, b[at])))
}
