// Tracks the Raft promises made on behalf of each disk: votes, acknowledgments, and the terms of its messages (C10,
// C11). Promises belong to a disk, not to a member. A replacement disk does not know those of the lost disk, and must
// not vote or acknowledge before it is a voter (H28).
import { assert } from '../../../src/base/assert.ts'
import { asIndex, asTerm } from '../../../src/base/ids.ts'
import type { DiskId, Index, NodeId, Term } from '../../../src/base/ids.ts'
import { termAt } from '../../../src/raft/log.ts'
import type { Message, VoterProof } from '../../../src/raft/message.ts'
import type { DurableDisk } from '../../../src/testing/memory-disk.ts'
import type { Machine } from '../machines/machine.ts'

interface PromiseRecord {
  /** The highest term of any message sent for this disk, across process restarts. */
  term: Term
  /** The latest acknowledgment that the disk sent as a voter. */
  ackTerm: Term
  ackIndex: Index
}

/** A Raft message and the disk on whose behalf it is sent. */
export interface SentMessage {
  readonly voter: VoterProof | null
  readonly message: Message
}

export class DiskPromises {
  readonly #votes = new Map<string, NodeId>()
  readonly #byDisk = new Map<DiskId, PromiseRecord>()

  /** A message must not promise what is not on disk, and no disk votes twice in a term. */
  sent(from: Machine, to: NodeId, { voter, message }: SentMessage): void {
    const disk = from.disk.durable()
    const { meta } = disk
    assert(meta !== null, () => `11: ${from.id} speaks without a name`)
    const isItself = voter === null || (meta.voterSince !== null && voter.disk === meta.diskId)
    assert(
      isItself,
      () => `H28: ${from.id} speaks as ${voter?.disk}, its disk is ${meta.diskId}, counted: ${meta.voterSince}`,
    )
    const isPreVote = message.kind === 'preVote' || message.kind === 'preVoteResponse'
    assert(
      isPreVote || disk.hardState.currentTerm >= message.term,
      () => `11: ${from.id} speaks in a term it has not stored`,
    )
    const promised = this.#promisedBy(meta.diskId)
    if (!isPreVote && message.term > promised.term) promised.term = message.term
    if (message.kind === 'requestVoteResponse' && message.granted) this.#vote(from, voter, message.term, to)
    if (message.kind === 'requestVote') this.#vote(from, voter, message.term, from.id)
    if (message.kind === 'appendAccepted') this.#checkAcknowledged(from, message.matchIndex)
    const isNewer =
      message.kind === 'appendAccepted' &&
      voter !== null &&
      (message.term > promised.ackTerm || (message.term === promised.ackTerm && message.matchIndex > promised.ackIndex))
    if (isNewer) Object.assign(promised, { ackTerm: message.term, ackIndex: message.matchIndex })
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
    const vote = this.#votes.get(`${meta.diskId} ${currentTerm}`) ?? votedFor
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

  #vote(voter: Machine, proof: VoterProof | null, term: Term, candidate: NodeId): void {
    const { meta, hardState } = voter.disk.durable()
    assert(proof !== null, () => `H28: ${voter.id} votes in term ${term}, but does not count`)
    const key = `${meta?.diskId} ${term}`
    const given = this.#votes.get(key) ?? candidate
    assert(given === candidate, () => `10: ${voter.id} votes in term ${term} for ${given} and for ${candidate}`)
    this.#votes.set(key, candidate)
    const isStored =
      hardState.currentTerm > term || (hardState.currentTerm === term && hardState.votedFor === candidate)
    assert(isStored, () => `11: ${voter.id} votes in term ${term} without having stored it`)
  }

  #promisedBy(diskId: DiskId): PromiseRecord {
    const known = this.#byDisk.get(diskId) ?? { term: asTerm(0), ackTerm: asTerm(0), ackIndex: asIndex(0) }
    this.#byDisk.set(diskId, known)
    return known
  }
}
