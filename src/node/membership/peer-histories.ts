// What this node remembers about the disks of the other members (DESIGN 6): the highest epoch seen of each, and the
// newest entry that each acknowledged to us as the leader. A disk can lose its newest writes without any trace that it
// could notice itself. Its peers notice, because it comes back with less than it had confirmed. Changes are stored with
// the next write that happens anyway.
//
// A whole machine can go back, too, to a snapshot with its memory. Its process notices nothing and goes on with the
// log, the term and the votes of then. So we also remember what the present process has said of its log, and compare it
// with what it says when a link begins: the reversal has broken all links.
import type { RejectReason } from '../../codec/frame.ts'
import type { Introduction } from '../../codec/introduction.ts'
import { asIndex, asProcessEpoch, asTerm } from '../../base/ids.ts'
import type { DiskId, Index, NodeId, ProcessEpoch, Term } from '../../base/ids.ts'
import type { Message } from '../../raft/message.ts'
import type { PeerHistory } from '../../storage/log-store.ts'
import { hasGoneBack, isBehind, unfounded } from '../links/peer-process.ts'
import type { PeerProcess } from '../links/peer-process.ts'

type Loss = Extract<RejectReason, 'old_run' | 'lost_data'>

export class PeerHistories {
  readonly #peers: Map<NodeId, PeerHistory>
  readonly #processes = new Map<NodeId, { -readonly [Field in keyof PeerProcess]: PeerProcess[Field] }>()
  #hasChanges = false

  constructor(stored: readonly PeerHistory[]) {
    this.#peers = new Map(stored.map((witness) => [witness.node, witness]))
    for (const { node, diskId, epoch, ackEpoch, ackTerm: term, ackIndex: lastIndex } of stored) {
      const end = epoch === ackEpoch ? { term, lastIndex } : unfounded
      this.#processes.set(node, { diskId, epoch, ...end, tells: true, hasDenied: false })
    }
  }

  /** What the present process of a peer has said so far; null if nothing. */
  processOf(node: NodeId): PeerProcess | null {
    const process = this.#processes.get(node)
    return process === undefined ? null : { ...process }
  }

  /**
   * Whether a peer with this introduction has lost data; null if we do not know of any loss. `process`: what we knew of
   * it before it introduced itself. Later messages may have arrived before the introduction, on another link.
   */
  refusalOf(peer: Introduction, process: PeerProcess | null): Loss | null {
    const { node, diskId, epoch, disk } = peer
    if (process !== null && hasGoneBack(peer, process)) return 'lost_data'
    const known = this.#peers.get(node)
    if (known === undefined || known.diskId !== diskId) return null
    if (epoch < known.epoch) return 'old_run'
    // That is the disk at the start of the peer's process, so it lacks what the same process confirmed later.
    if (epoch <= known.ackEpoch) return null
    return isBehind(disk, { term: known.ackTerm, lastIndex: known.ackIndex }) ? 'lost_data' : null
  }

  /** `tells`: whether the peer said where its log ends. */
  met(node: NodeId, diskId: DiskId, epoch: ProcessEpoch, tells = true): void {
    const process = this.#processes.get(node)
    // What it said before the founding, when nobody tells, may arrive last, on another link.
    if (process?.diskId === diskId && process.epoch === epoch) process.tells ||= tells
    const known = this.#peers.get(node)
    if (known?.diskId === diskId && known.epoch >= epoch) return
    const ack =
      known?.diskId === diskId ? known : { ackTerm: asTerm(0), ackIndex: asIndex(0), ackEpoch: asProcessEpoch(0) }
    const { ackTerm, ackIndex, ackEpoch } = ack
    this.#peers.set(node, { node, diskId, epoch, ackTerm, ackIndex, ackEpoch })
    this.#processes.set(node, { diskId, epoch, ...unfounded, tells, hasDenied: false })
    this.#hasChanges = true
  }

  /**
   * To be called for every message of the core that a peer sends. Returns false if the peer has gone back in time: then
   * its links must be closed, so that it introduces itself again and is refused.
   */
  heard(node: NodeId, message: Message): boolean {
    const process = this.#processes.get(node)
    // Pre-votes may name a term that the sender has not entered.
    if (process === undefined || message.kind === 'preVote' || message.kind === 'preVoteResponse') return true
    const { term } = message
    if (message.kind === 'appendAccepted') this.#acknowledged(node, term, message.matchIndex)
    if (term < process.term) return true
    const lastIndex = endIn(message)
    if (term > process.term) Object.assign(process, { term, lastIndex })
    else if (lastIndex > process.lastIndex) process.lastIndex = lastIndex
    // A link keeps its order, so this is no older answer. If a peer says where its log ends, only that is compared.
    if (message.kind === 'appendRejected' && !process.tells && message.rejectedIndex <= process.lastIndex)
      // If it has acknowledged nothing to us in this term, it may only tell us that our own term is over.
      process.hasDenied ||= this.#peers.get(node)?.ackTerm === term
    return !process.hasDenied
  }

  /** The peer's latest known process has the log of `term` on disk up to `index`. */
  #acknowledged(node: NodeId, term: Term, index: Index): void {
    const known = this.#peers.get(node)
    if (known === undefined) return
    const isNewer = term > known.ackTerm || (term === known.ackTerm && index > known.ackIndex)
    if (!isNewer) return
    const { diskId, epoch } = known
    this.#peers.set(node, { node, diskId, epoch, ackTerm: term, ackIndex: index, ackEpoch: epoch })
    this.#hasChanges = true
  }

  /** The records for the next batch; null if the disk has them already. */
  takeChanges(): readonly PeerHistory[] | null {
    if (!this.#hasChanges) return null
    this.#hasChanges = false
    return [...this.#peers.values()]
  }
}

/**
 * An entry that the sender keeps for as long as the term lasts: a leader never truncates, and a follower not what it
 * has in common with the leader.
 */
function endIn(message: Message): Index {
  if (message.kind === 'appendAccepted') return message.matchIndex
  return asIndex(message.kind === 'appendEntries' ? message.prevLogIndex + message.entries.length : 0)
}
