// Sends Raft messages using the thrifty optimization (Moraru et al., EPaxos, 6.2). A commit needs only a quorum, but
// each AppendEntries costs its receiver a wake-up, a write and a response. So under load, appends to spare voters
// (those that the last commit did not need) are delayed and bundled. To the Raft core this looks like a slower
// network.
//
// Periodically all voters get an entry without delay, so that the fastest form the quorum again. If one of them stalls,
// the spare voters get their delayed entries after a few milliseconds and take its place.
//
// This adds 15 % of throughput for one caller, 23 % for a contended lock, 5 % with 16 calls in flight and none with 64.
import type { NodeId } from '../../base/ids.ts'
import type { Send } from '../../raft/effect.ts'
import type { Entry } from '../../raft/entry.ts'
import { entryBytes } from '../../raft/log.ts'
import type { AppendEntries } from '../../raft/message.ts'
import type { RaftState } from '../../raft/state.ts'

/** Each member gets an undelayed append at least this often. */
const bundleMs = 50
/** Delayed appends are sent when the commit index has not advanced for this long. */
const stallTimeoutMs = 4
/** Appends to a member are not delayed if its clients waited for one of this many most recent entries. */
const awaitedEntries = 64

/** Consecutive appends that will be sent as one. */
interface Bundle {
  readonly first: AppendEntries
  readonly voter: Send['voter']
  readonly entries: Entry[]
  leaderCommit: AppendEntries['leaderCommit']
  bytes: number
}

interface Recipient {
  delayed: Bundle | null
  sentAt: number
  /** The heartbeat round of the last append sent. A new round is never delayed: it is a heartbeat or confirms reads. */
  round: number
  isSpare: boolean
}

type OutgoingMessage = Pick<Send, 'to' | 'voter' | 'message'>

export class ThriftySender {
  readonly #raft: RaftState
  readonly #send: (send: OutgoingMessage) => void
  readonly #recipients = new Map<NodeId, Recipient>()
  #dueAt = Infinity

  constructor(raft: RaftState, send: (send: OutgoingMessage) => void) {
    this.#raft = raft
    this.#send = send
  }

  /** When `turn` must run next, or Infinity if no appends are delayed. */
  get dueAt(): number {
    return this.#dueAt
  }

  /** Sends or delays a message. Messages to the same member stay in order. */
  send(send: OutgoingMessage): void {
    const { to, voter, message } = send
    const recipient = this.#recipients.get(to)
    if (recipient === undefined) return this.#send(send)
    if (message.kind === 'appendEntries' && this.#canWait(to, message, recipient)) {
      recipient.delayed ??= { first: message, voter, entries: [], leaderCommit: message.leaderCommit, bytes: 0 }
      addTo(recipient.delayed, message)
      this.#dueAt = Math.min(this.#dueAt, this.#raft.now + stallTimeoutMs)
      return
    }
    this.#flush(to, recipient)
    if (message.kind === 'appendEntries') {
      recipient.round = message.round
      if (message.entries.length > 0) recipient.sentAt = this.#raft.now
    }
    this.#send(send)
  }

  /** Call when the commit index advances. */
  committed(): void {
    const { role, commitIndex, voters, now } = this.#raft
    if (role.kind !== 'leader') return
    if (this.#dueAt < Infinity) this.#dueAt = now + stallTimeoutMs
    for (const [member, { voterMatchIndex }] of role.progress) {
      // Appends to learners are never delayed, because their promotion depends on how well they keep up.
      const isSpare = voterMatchIndex < commitIndex && voters.includes(member)
      const recipient = this.#recipients.get(member)
      if (recipient === undefined) this.#recipients.set(member, { delayed: null, sentAt: -Infinity, round: 0, isSpare })
      else recipient.isSpare = isSpare
    }
  }

  turn(now: number): void {
    if (now < this.#dueAt) return
    this.#dueAt = Infinity
    for (const [member, recipient] of this.#recipients) {
      this.#flush(member, recipient)
      if (!this.#raft.members.includes(member)) this.#recipients.delete(member)
    }
  }

  #canWait(to: NodeId, append: AppendEntries, { isSpare, sentAt, round, delayed }: Recipient): boolean {
    const { role, now, commitIndex, options } = this.#raft
    if (!isSpare || now - sentAt >= bundleMs || role.kind !== 'leader' || role.transfer !== null) return false
    if (append.entries.length === 0 || append.round !== round) return false
    if (delayed !== null && !continues(delayed, append)) return false
    // Keep a bundle within the core's size limit for an append, and well below its limit on in-flight appends.
    const bytes = append.entries.reduce((sum, entry) => sum + entryBytes(entry), delayed?.bytes ?? 0)
    if (bytes > options.appendBytesMax || 2 * (delayed?.entries.length ?? 0) >= options.inflightMessagesMax)
      return false
    const progress = role.progress.get(to)
    const isCatchingUp = append.prevLogIndex < commitIndex
    return progress?.mode === 'replicate' && !isCatchingUp && progress.commitAwaited + awaitedEntries < commitIndex
  }

  #flush(to: NodeId, recipient: Recipient): void {
    if (recipient.delayed === null) return
    const { first, voter, entries, leaderCommit } = recipient.delayed
    const { kind, term, prevLogIndex, prevLogTerm, round } = first
    recipient.delayed = null
    const { role, currentTerm } = this.#raft
    // Drop the bundle if this node is no longer leader in that term, or the recipient is no longer a member.
    if (role.kind !== 'leader' || term !== currentTerm || !role.progress.has(to)) return
    this.#send({ to, voter, message: { kind, term, prevLogIndex, prevLogTerm, entries, leaderCommit, round } })
  }
}

function continues({ first, entries }: Bundle, { term, prevLogIndex }: AppendEntries): boolean {
  return term === first.term && prevLogIndex === first.prevLogIndex + entries.length
}

function addTo(bundle: Bundle, { entries, leaderCommit }: AppendEntries): void {
  bundle.leaderCommit = leaderCommit
  for (const entry of entries) {
    bundle.entries.push(entry)
    bundle.bytes += entryBytes(entry)
  }
}
