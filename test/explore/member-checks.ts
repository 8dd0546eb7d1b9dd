// Invariants of a single member, relating its Raft state, its disk and its messages (C09-C11, C17). Invariants within
// the Raft state are covered by the core's own `checkState` and `checkTransition`.
import { assert } from '../../src/base/assert.ts'
import type { NodeId } from '../../src/base/ids.ts'
import type { Apply } from '../../src/raft/effect.ts'
import type { Entry } from '../../src/raft/entry.ts'
import { termAt } from '../../src/raft/log.ts'
import type { RaftState } from '../../src/raft/state.ts'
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
export function checkSent({ hardState, entries, diskId, voterSince }: Disk, { to, happening }: Envelope): void {
  if (happening.kind !== 'message') return
  const { voter, message } = happening
  const { currentTerm, votedFor } = hardState
  assert(currentTerm >= message.term, `it speaks in term ${message.term}, its disk knows ${currentTerm}`)
  assert(
    voter === null || (voter.disk === diskId && voterSince !== null),
    `it speaks as ${voter?.disk}, which does not count`,
  )
  const promised =
    message.kind === 'appendAccepted' ? message.matchIndex : message.kind === 'requestVote' ? message.lastLogIndex : 0
  // The promised entries may have been truncated since, by a later leader or by this term's leader. In the latter case
  // no other candidate can win the term.
  const isOver = currentTerm > message.term || (message.kind === 'requestVote' && entries.at(-1)?.term === message.term)
  assert(isOver || entries.length >= promised, `it promises ${promised}, its disk ends at ${entries.length}`)
  let vote: NodeId | null = null
  if (message.kind === 'requestVote') vote = self
  else if (message.kind === 'requestVoteResponse' && message.granted) vote = to
  const isStored = vote === null || currentTerm > message.term || votedFor === vote
  assert(isStored, `it votes for ${vote} in term ${message.term} before its disk knows`)
  assert(vote === null || voter !== null, `it does not count and votes for ${vote}`)
}

/** Whether both logs reach `index` and are equal up to it. */
export function isSameUpTo(a: readonly Entry[], b: readonly Entry[], index: number): boolean {
  if (a.length < index || b.length < index) return false
  for (let position = 0; position < index; position++) if (!isSame(a[position], b[position])) return false
  return true
}

function isSame(a: Entry | undefined, b: Entry | undefined): boolean {
  if (a === b) return true
  if (a === undefined || b === undefined || a.term !== b.term || a.payload.length !== b.payload.length) return false
  return JSON.stringify(a.note) === JSON.stringify(b.note)
}
