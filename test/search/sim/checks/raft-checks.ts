// Checks the Raft invariants across members (C01-C17 of test/FAILURE-MODES.md) after every event loop turn of every node and
// whenever a frame is sent, against the disk contents that would survive a power loss. Most rules are shared with the other
// harnesses (support/raft/invariants.ts). 10 and 11 are observed in disk-promises.ts, and 16 in voter-disks.ts.
import { checkLog, checkStateExceptLog } from '../../../../src/raft/invariants.ts'
import type { Log } from '../../../../src/raft/log.ts'
import { assert } from '../../../../src/base/assert.ts'
import { asIndex } from '../../../../src/base/ids.ts'
import type { DiskId, Index, NodeId, Term } from '../../../../src/base/ids.ts'
import type { Entry } from '../../../../src/raft/entry.ts'
import { lastTerm, termAt } from '../../../../src/raft/log.ts'
import type { RaftState } from '../../../../src/raft/state.ts'
import type { LogBatch } from '../../../../src/storage/log-store.ts'
import type { DurableDisk } from '../../../../src/testing/memory-disk.ts'
import * as invariants from '../../../support/raft/invariants.ts'
import type { HasEntry, SentMessage } from '../../../support/raft/invariants.ts'
import type { Machine } from '../machines/machine.ts'
import { DiskPromises } from './disk-promises.ts'
import { VoterDisks, entryOf } from './voter-disks.ts'
import { isSameEntry } from '../../../support/raft/log-image.ts'

/** A member's state at its last check. It is discarded when the member's process ends. */
interface MemberState {
  readonly raft: RaftState
  readonly log: LogChecks
  commitIndex: Index
  appliedIndex: Index
  role: RaftState['role']['kind']
  term: Term
  /** The index and term of the member's last log entry. */
  lastIndex: Index
  lastTerm: Term
}

export class RaftChecks {
  /** Leaders so far, one for each term (1). */
  readonly leaders = new Map<Term, NodeId>()
  readonly promises = new DiskPromises()
  readonly #machines: readonly Machine[]
  readonly #committedSink: (entry: Entry) => void
  readonly #logMatching = new invariants.LogMatching()
  /** The committed log, starting at index 1. Its entries must never change (7). */
  readonly #committed: Entry[] = []
  /** For each of those entries, the term of the member that first applied it. It was committed in that term, or earlier. */
  readonly #commitTerms: Term[] = []
  readonly #seen = new Map<NodeId, MemberState>()
  readonly #voterDisks = new VoterDisks()

  /** `committed` is called once for every entry, in order, when the first member has applied it. */
  constructor(machines: readonly Machine[], committed: (entry: Entry) => void) {
    this.#machines = machines
    this.#committedSink = committed
  }

  get lastCommitted(): Index {
    return asIndex(this.#committed.length)
  }

  /** The committed entry at `index`, or null if there is none yet. */
  committedAt(index: Index): Entry | null {
    return this.#committed[index - 1] ?? null
  }

  /** §5.4.3: whether the entry at `index` was committed in `term` or earlier, so that every leader from then on has it. */
  isCommittedBy(term: Term, index: Index): boolean {
    return (this.#commitTerms[index - 1] ?? Infinity) <= term
  }

  /** Whether the machine has the disk that the committed configuration names for it. */
  hasVoterDisk(machine: Machine): boolean {
    return this.#voterDisks.isCommitted(machine)
  }

  written(machine: Machine, batch: LogBatch): void {
    const first = batch.entries[0]
    if (first === undefined) return
    let prevTerm = termOnDisk(machine.disk.durable(), asIndex(first.index - 1))
    for (const entry of batch.entries) {
      assert(prevTerm !== null, () => `3: ${machine.id} writes entry ${entry.index} behind a hole`)
      this.#logMatching.add(entry, prevTerm)
      prevTerm = entry.term
    }
  }

  sent(from: Machine, to: NodeId, sent: Pick<SentMessage, 'voter' | 'message'>): void {
    this.promises.sent(from, to, sent)
  }

  afterTurn(machine: Machine): void {
    const replica = machine.node?.replica
    if (replica === null || replica === undefined) return
    const { raft } = replica.core
    const seen = this.#seenOf(machine, raft)
    checkStateExceptLog(raft)
    seen.log.check(raft.log)
    const ledBefore = seen.role === 'leader' && seen.term === raft.currentTerm
    if (ledBefore) checkAppendOnly(machine, raft, seen)
    if (ledBefore) this.#voterDisks.checkAppended(machine, raft, seen.lastIndex)
    this.#checkLeader(machine, raft, seen)
    this.#checkCommit(machine, raft, seen, ledBefore)
    seen.lastIndex = raft.log.lastIndex
    seen.lastTerm = lastTerm(raft.log)
    this.#checkApplied(machine, raft, seen)
    checkMemoryIsDisk(machine, raft)
  }

  /** Runs a last check, because the process may have applied entries and responded during its final turn. */
  processEnded(machine: Machine): void {
    const raft = machine.node?.replica?.core.raft
    if (raft !== undefined) this.#checkApplied(machine, raft, this.#seenOf(machine, raft))
    this.#seen.delete(machine.id)
  }

  #seenOf(machine: Machine, raft: RaftState): MemberState {
    const known = this.#seen.get(machine.id)
    if (known?.raft === raft) return known
    // 9: a restarted process must not fall below the term that its disk has sent. Entries before its checkpoint were
    // applied by an earlier process.
    const begin = raft.log.start.index
    const term = this.promises.highestTermSent(machine.disk.durable().meta?.diskId ?? null)
    const end = { lastIndex: raft.log.lastIndex, lastTerm: lastTerm(raft.log) }
    const log = new LogChecks()
    const fresh: MemberState = { raft, log, commitIndex: begin, appliedIndex: begin, role: 'follower', term, ...end }
    this.#seen.set(machine.id, fresh)
    return fresh
  }

  #checkLeader(machine: Machine, raft: RaftState, seen: MemberState): void {
    const { currentTerm, role } = raft
    assert(currentTerm >= seen.term, () => `9: the term of ${machine.id} went back`)
    if (role.kind === 'leader' && (seen.role !== 'leader' || seen.term !== currentTerm)) {
      invariants.checkOneLeader(this.leaders, machine.id, currentTerm)
      const last = this.#committed.at(-1)
      if (last !== undefined && this.isCommittedBy(currentTerm, last.index))
        invariants.checkLeaderHas(leaderOf(machine, raft), last)
    }
    seen.role = role.kind
    seen.term = currentTerm
  }

  /** 6, 8: a leader commits only an entry of its own term that is on a majority of disks. */
  #checkCommit(machine: Machine, raft: RaftState, seen: MemberState, ledBefore: boolean): void {
    const { commitIndex } = raft
    assert(commitIndex >= seen.commitIndex, () => `9: the commit index of ${machine.id} went back`)
    // A commit index that a new leader learned as a follower in the same turn was decided by the previous leader.
    const counts = ledBefore || (raft.role.kind === 'leader' && commitIndex >= raft.role.termStart)
    if (counts && commitIndex > seen.commitIndex) {
      invariants.checkCommitInOwnTerm(leaderOf(machine, raft), commitIndex)
      // The leader may have changed the membership in this turn, before or after the commit, so try both
      // configurations.
      const counted = [...new Set([raft.log.lastIndex, Math.max(commitIndex, seen.lastIndex)])].map((end) => {
        const voters = this.#voterDisks.for(machine, raft, end)
        return {
          of: voters.size,
          on: this.#machines.filter((holder) => this.#holds(holder, voters.get(holder.id), raft)).length,
        }
      })
      invariants.checkOnQuorum(commitIndex, counted)
      this.#checkLaterLeaders(machine, raft)
    }
    seen.commitIndex = commitIndex
  }

  /** Whether the member's current disk has, or has acknowledged, the entry that this leader just committed (H28). */
  #holds(machine: Machine, currentDisk: DiskId | undefined, { commitIndex, currentTerm }: RaftState): boolean {
    if (currentDisk === undefined) return false
    if (this.promises.hasAcknowledged(currentDisk, currentTerm, commitIndex)) return true
    const { meta, firstIndex, entryAt } = machine.disk.durable()
    if (meta?.diskId !== currentDisk || meta.voterSince === null) return false
    return commitIndex < firstIndex || entryAt(commitIndex)?.term === currentTerm
  }

  /** 14: when a leader of an older term commits an entry, every leader of a later term has that entry. */
  #checkLaterLeaders(machine: Machine, { currentTerm, commitIndex }: RaftState): void {
    for (const { id, node } of this.#machines) {
      const other = node?.replica?.core.raft
      if (other === undefined || other.role.kind !== 'leader' || other.currentTerm <= currentTerm) continue
      const has = commitIndex < other.log.start.index || termAt(other.log, commitIndex) === currentTerm
      assert(
        has,
        () =>
          `14: ${machine.id} commits entry ${commitIndex} in term ${currentTerm}, ${id} leads ${other.currentTerm} without it`,
      )
    }
  }

  /**
   * 5, 7: every member applies the same entries. An entry is reported as committed when the first member applies it.
   */
  #checkApplied(machine: Machine, raft: RaftState, seen: MemberState): void {
    // Entries covered by a snapshot are skipped here. compaction-checks.ts and replicas.ts compare the states.
    if (raft.log.start.index > seen.appliedIndex) seen.appliedIndex = raft.log.start.index
    for (let index = asIndex(seen.appliedIndex + 1); index <= raft.appliedIndex; index = asIndex(index + 1)) {
      const entry = entryOf(machine, raft, index)
      assert(entry !== null, () => `5: ${machine.id} applied entry ${index}, which it does not have`)
      const committed = this.#committed[index - 1]
      if (committed === undefined) {
        assert(index === this.#committed.length + 1, () => `5: ${machine.id} applied entry ${index} with a gap`)
        this.#committed.push(entry)
        this.#commitTerms.push(raft.currentTerm)
        this.#voterDisks.committed(entry)
        this.#committedSink(entry)
      } else {
        invariants.checkSameCommit(machine.id, index, isSameEntry(committed, entry))
      }
    }
    seen.appliedIndex = raft.appliedIndex
  }
}

/**
 * The term of an entry on disk, or of the one before the start of the log; null if there is none. The log in memory
 * cannot tell: it may start after a snapshot that arrived after this write was requested, and whose install waits for
 * this write.
 */
function termOnDisk(disk: DurableDisk, index: Index): Term | null {
  return index === disk.start.index ? disk.start.term : (disk.entryAt(index)?.term ?? null)
}

/** 2: a leader never removes entries from its own log during its term. */
function checkAppendOnly({ id }: Machine, { log, currentTerm }: RaftState, seen: MemberState): void {
  const isKept = seen.lastIndex < log.start.index || termAt(log, seen.lastIndex) === seen.lastTerm
  assert(isKept, () => `2: ${id} leads term ${currentTerm} and drops entry ${seen.lastIndex} of its own log`)
}

/**
 * 17: the entries that a node considers durable survive a power loss. With no write in progress, disk equals memory.
 */
function checkMemoryIsDisk(machine: Machine, { durability, log, currentTerm, votedFor }: RaftState): void {
  const disk = machine.disk.durable()
  const { durableIndex, inFlight: underWay } = durability
  const stored = disk.entryAt(durableIndex)?.term ?? null
  // Until a snapshot is installed, the disk has the old log.
  const isBefore = durableIndex < log.start.index || durableIndex < disk.firstIndex
  assert(isBefore || stored === termAt(log, durableIndex), () => `17: ${machine.id} lost entry ${durableIndex}`)
  if (underWay.length > 0) return
  assert(
    disk.lastIndex === log.lastIndex,
    () => `17: the disk of ${machine.id} ends at ${disk.lastIndex}, its log at ${log.lastIndex}`,
  )
  assert(disk.hardState.currentTerm === currentTerm, () => `17: the disk of ${machine.id} is in another term`)
  assert(disk.hardState.votedFor === votedFor, () => `17: the disk of ${machine.id} has another vote`)
}

function leaderOf({ id }: Machine, { currentTerm, log }: RaftState): { id: NodeId; term: Term; has: HasEntry } {
  return { id, term: currentTerm, has: ({ index, term }) => termAt(log, asIndex(index)) === term }
}

/**
 * Runs the part of `checkState` that scans one member's log, but only if the log has changed, because most turns do not
 * touch it. Entries are never modified in place and replacements are appended, so a log with the same first and last
 * entry and the same totals is unchanged.
 */
export class LogChecks {
  #first: Entry | undefined
  #last: Entry | undefined
  #sums: readonly number[] = []

  /** Throws if the log's fields are inconsistent. */
  check(log: Log): void {
    const { start, lastIndex, lastTime, spans, window, windowBytes } = log
    const first = window[0]
    const last = window.at(-1)
    const sums = [start.index, start.term, lastIndex, lastTime, spans.length, window.length, windowBytes]
    const isAsBefore = this.#first === first && this.#last === last && isSameTotals(this.#sums, sums)
    if (isAsBefore) return
    checkLog(log)
    this.#first = first
    this.#last = last
    this.#sums = sums
  }
}

function isSameTotals(a: readonly number[], b: readonly number[]): boolean {
  return a.length === b.length && a.every((number, place) => number === b[place])
}
