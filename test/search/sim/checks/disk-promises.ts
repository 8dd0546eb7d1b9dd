// Tracks the Raft promises made on behalf of each disk: votes, acknowledgments, and the terms of its messages (C10,
// C11). Promises belong to a disk, not to a member. A replacement disk does not know those of the lost disk, and must
// not vote or acknowledge before it is a voter (H28).
import { assert } from '../../../../src/base/assert.ts'
import { asIndex, asTerm } from '../../../../src/base/ids.ts'
import type { DiskId, Index, NodeId, Term } from '../../../../src/base/ids.ts'
import { termAt } from '../../../../src/raft/log.ts'
import type { DurableDisk } from '../../../../src/testing/memory-disk.ts'
import { checkMessage, Votes } from '../../../support/raft/invariants.ts'
import type { SentMessage } from '../../../support/raft/invariants.ts'
import type { Machine } from '../machines/machine.ts'

interface PromiseRecord {
  /** The highest term of any message sent for this disk, across process restarts. */
  term: Term
  /** The latest acknowledgment that the disk sent as a voter. */
  ackTerm: Term
  ackIndex: Index
}

export class DiskPromises {
  readonly #votes = new Votes()
  readonly #byDisk = new Map<DiskId, PromiseRecord>()

  sent(from: Machine, to: NodeId, { voter, message }: Pick<SentMessage, 'voter' | 'message'>): void {
    const { meta, hardState, lastIndex, start, entryAt } = from.disk.durable()
    assert(meta !== null, () => `11: ${from.id} speaks without a name`)
    const lastTerm = message.kind === 'requestVote' ? (entryAt(lastIndex) ?? start).term : 0
    const bounds = { start: start.index, lastIndex, lastTerm }
    const disk = { diskId: meta.diskId, isVoter: meta.voterSince !== null, hardState, ...bounds }
    checkMessage({ from: from.id, to, voter, message }, disk, this.#votes)
    const promised = this.#promisedBy(meta.diskId)
    const isPreVote = message.kind === 'preVote' || message.kind === 'preVoteResponse'
    if (!isPreVote && message.term > promised.term) promised.term = message.term
    if (message.kind === 'appendAccepted') this.#checkAcknowledged(from, message.matchIndex)
    const isNewer =
      message.kind === 'appendAccepted' &&
      voter !== null &&
      (message.term > promised.ackTerm || (message.term === promised.ackTerm && message.matchIndex > promised.ackIndex))
    if (isNewer) Object.assign(promised, { ackTerm: message.term, ackIndex: message.matchIndex })
  }

  /** H24: a process epoch is on disk before a peer learns of it, or the next process could use it again. */
  handshakeSent({ id, disk }: Machine, epoch: number): void {
    assert((disk.durable().meta?.epoch ?? 0) >= epoch, () => `11: ${id} sends a process epoch that it has not stored`)
  }

  highestTermSent(diskId: DiskId | null): Term {
    return diskId === null ? asTerm(0) : this.#promisedBy(diskId).term
  }

  /** Whether the disk has validly acknowledged the log of `term` up to `index`. */
  hasAcknowledged(diskId: DiskId, term: Term, index: Index): boolean {
    const { ackTerm, ackIndex } = this.#promisedBy(diskId)
    return ackTerm === term && ackIndex >= index
  }

  /** Whether the disk has lost a term, vote or entry that it had promised. */
  hasForgotten({ meta, hardState, lastIndex }: Pick<DurableDisk, 'meta' | 'hardState' | 'lastIndex'>): boolean {
    if (meta === null) return true
    const { term, ackTerm, ackIndex } = this.#promisedBy(meta.diskId)
    const { currentTerm, votedFor } = hardState
    const vote = this.#votes.of(meta.diskId, currentTerm) ?? votedFor
    return currentTerm < term || vote !== votedFor || (currentTerm === ackTerm && lastIndex < ackIndex)
  }

  /** Resets the expected term after a fault removed promised data. The node cannot detect that loss; its peers must. */
  excuse({ meta, hardState }: DurableDisk): void {
    if (meta === null) return
    const promised = this.#promisedBy(meta.diskId)
    if (hardState.currentTerm < promised.term) promised.term = hardState.currentTerm
  }

  #checkAcknowledged(from: Machine, index: Index): void {
    const raft = from.node?.replica?.core.raft
    const { start, entryAt } = from.disk.durable()
    const stored = index === start.index ? start.term : (entryAt(index)?.term ?? null)
    assert(
      stored !== null || index < start.index,
      () => `11: ${from.id} acknowledges entry ${index}, which is not on its disk`,
    )
    // If the log starts after this index, or soon will, the entry is covered by the applied state.
    const isInLog = raft !== undefined && stored !== null && index >= raft.log.start.index
    assert(!isInLog || termAt(raft.log, index) === stored, () => `11: ${from.id} acknowledges another entry`)
  }

  #promisedBy(diskId: DiskId): PromiseRecord {
    const known = this.#byDisk.get(diskId) ?? { term: asTerm(0), ackTerm: asTerm(0), ackIndex: asIndex(0) }
    this.#byDisk.set(diskId, known)
    return known
  }
}
