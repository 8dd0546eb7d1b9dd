// Detects peers that have lost data (DESIGN 6). For each peer's disk, this node stores the highest epoch seen and the
// last entry that the peer acknowledged while this node was leader. A disk that loses its latest writes cannot detect
// that itself, but its peers see it return with less than it acknowledged. Changes are stored with the next log write.
//
// A VM can also be rolled back to a memory snapshot, after which its process continues with an old log, term and vote.
// So this node also tracks the log position that each peer's current process has reported. A rollback breaks all links,
// and the position is checked at the next handshake.
import type { RejectReason } from '../../codec/frame.ts'
import type { Handshake } from '../../codec/handshake.ts'
import { asIndex, asProcessEpoch, asTerm } from '../../base/ids.ts'
import type { DiskId, Index, NodeId, ProcessEpoch, Term } from '../../base/ids.ts'
import type { Message } from '../../raft/message.ts'
import type { PeerHistory } from '../../storage/log-store.ts'
import { wasRolledBack, isBehind, emptyLogEnd } from '../links/peer-process.ts'
import type { PeerProcess } from '../links/peer-process.ts'

type DataLoss = Extract<RejectReason, 'old_run' | 'lost_data'>

export class PeerHistories {
  readonly #peers: Map<NodeId, PeerHistory>
  readonly #processes = new Map<NodeId, { -readonly [Field in keyof PeerProcess]: PeerProcess[Field] }>()
  #hasChanges = false

  constructor(stored: readonly PeerHistory[]) {
    this.#peers = new Map(stored.map((history) => [history.node, history]))
    for (const { node, diskId, epoch, ackEpoch, ackTerm: term, ackIndex: lastIndex } of stored) {
      const end = epoch === ackEpoch ? { term, lastIndex } : emptyLogEnd
      this.#processes.set(node, { diskId, epoch, ...end })
    }
  }

  /** The log position that a peer's current process has reported so far, or null. */
  processOf(node: NodeId): PeerProcess | null {
    const process = this.#processes.get(node)
    return process === undefined ? null : { ...process }
  }

  /**
   * Returns a rejection reason if the handshake shows that the peer has lost data, otherwise null. `process` must be
   * captured before the handshake, because newer messages may overtake the handshake on the other link.
   */
  validatePeer(peer: Handshake, process: PeerProcess | null): DataLoss | null {
    const { node, diskId, epoch, disk } = peer
    if (process !== null && wasRolledBack(peer, process)) return 'lost_data'
    const known = this.#peers.get(node)
    if (known === undefined || known.diskId !== diskId) return null
    if (epoch < known.epoch) return 'old_run'
    // `disk` is the log position at the peer's startup, so it cannot include entries that the same process
    // acknowledged.
    if (epoch <= known.ackEpoch) return null
    return isBehind(disk, { term: known.ackTerm, lastIndex: known.ackIndex }) ? 'lost_data' : null
  }

  /** Records a peer's accepted handshake. */
  peerAccepted(node: NodeId, diskId: DiskId, epoch: ProcessEpoch): void {
    const known = this.#peers.get(node)
    if (known?.diskId === diskId && known.epoch >= epoch) return
    const ack =
      known?.diskId === diskId ? known : { ackTerm: asTerm(0), ackIndex: asIndex(0), ackEpoch: asProcessEpoch(0) }
    const { ackTerm, ackIndex, ackEpoch } = ack
    this.#peers.set(node, { node, diskId, epoch, ackTerm, ackIndex, ackEpoch })
    this.#processes.set(node, { diskId, epoch, ...emptyLogEnd })
    this.#hasChanges = true
  }

  /** Call for every Raft message from a peer. */
  onMessage(node: NodeId, message: Message): void {
    const process = this.#processes.get(node)
    // Pre-vote messages may carry a term that the sender has not entered.
    if (process === undefined || message.kind === 'preVote' || message.kind === 'preVoteResponse') return
    const { term } = message
    if (message.kind === 'appendAccepted') this.#acknowledged(node, term, message.matchIndex)
    if (term < process.term) return
    const lastIndex = retainedIndexOf(message)
    if (term > process.term) Object.assign(process, { term, lastIndex })
    else if (lastIndex > process.lastIndex) process.lastIndex = lastIndex
  }

  /** Records that the peer's latest process has stored the log up to `index` in `term`. */
  #acknowledged(node: NodeId, term: Term, index: Index): void {
    const known = this.#peers.get(node)
    if (known === undefined) return
    const isNewer = term > known.ackTerm || (term === known.ackTerm && index > known.ackIndex)
    if (!isNewer) return
    const { diskId, epoch } = known
    this.#peers.set(node, { node, diskId, epoch, ackTerm: term, ackIndex: index, ackEpoch: epoch })
    this.#hasChanges = true
  }

  /** Returns the histories to store with the next write, or null if they are unchanged. */
  takeChanges(): readonly PeerHistory[] | null {
    if (!this.#hasChanges) return null
    this.#hasChanges = false
    return [...this.#peers.values()]
  }
}

/**
 * The highest index that the sender must keep for the rest of the term. A leader never truncates its log, and a
 * follower never truncates entries that match the leader's.
 */
function retainedIndexOf(message: Message): Index {
  if (message.kind === 'appendAccepted') return message.matchIndex
  return asIndex(message.kind === 'appendEntries' ? message.prevLogIndex + message.entries.length : 0)
}
