// Sends the messages of the core, and is thrifty with them (Moraru et al., EPaxos, 6.2). A commit needs only a majority,
// but every append costs its receiver a wake-up, a write and an answer. So while entries follow each other closely, the
// members that the last commit did not need get many in one append. To the core that is a slower network.
//
// Now and then all are sent an entry at once, so the fastest are needed again. If one of those stalls, the others get
// what was held back after a few milliseconds, and take its place.
import type { NodeId } from '../../base/ids.ts'
import type { Send } from '../../raft/effect.ts'
import type { Entry } from '../../raft/entry.ts'
import { entryBytes } from '../../raft/log.ts'
import type { AppendEntries } from '../../raft/message.ts'
import type { RaftState } from '../../raft/state.ts'

/** An entry is sent at once to a member that was sent none at once for this long. */
const bundleMs = 50
/** What was held back is sent when nothing was committed for this long. */
const patienceMs = 4
/** A member whose clients waited for one of so many last entries will have more that do. */
const awaitedEntries = 64

/** Appends that follow each other without a gap. */
interface Bundle {
  readonly first: AppendEntries
  readonly voter: Send['voter']
  readonly entries: Entry[]
  leaderCommit: AppendEntries['leaderCommit']
  bytes: number
}

interface Recipient {
  held: Bundle | null
  sentAt: number
  /** Of the last append. A new round is a heartbeat, or confirms reads. */
  round: number
  isSpare: boolean
}

type Addressed = Pick<Send, 'to' | 'voter' | 'message'>

export class ThriftySender {
  readonly #raft: RaftState
  readonly #send: (send: Addressed) => void
  readonly #recipients = new Map<NodeId, Recipient>()
  #dueAt = Infinity

  constructor(raft: RaftState, send: (send: Addressed) => void) {
    this.#raft = raft
    this.#send = send
  }

  /** When `turn` has something to do; Infinity if nothing is held back. */
  get dueAt(): number {
    return this.#dueAt
  }

  /** Messages to one member keep their order. */
  send(send: Addressed): void {
    const { to, voter, message } = send
    const recipient = this.#recipients.get(to)
    if (recipient === undefined) return this.#send(send)
    if (message.kind === 'appendEntries' && this.#canWait(to, message, recipient)) {
      recipient.held ??= { first: message, voter, entries: [], leaderCommit: message.leaderCommit, bytes: 0 }
      addTo(recipient.held, message)
      this.#dueAt = Math.min(this.#dueAt, this.#raft.now + patienceMs)
      return
    }
    this.#release(to, recipient)
    if (message.kind === 'appendEntries') {
      recipient.round = message.round
      if (message.entries.length > 0) recipient.sentAt = this.#raft.now
    }
    this.#send(send)
  }

  /** To be called when the commit index has moved. */
  committed(): void {
    const { role, commitIndex, voters, now } = this.#raft
    if (role.kind !== 'leader') return
    if (this.#dueAt < Infinity) this.#dueAt = now + patienceMs
    for (const [member, { voterMatchIndex }] of role.progress) {
      // A learner has to show how well it keeps up.
      const isSpare = voterMatchIndex < commitIndex && voters.includes(member)
      const recipient = this.#recipients.get(member)
      if (recipient === undefined) this.#recipients.set(member, { held: null, sentAt: -Infinity, round: 0, isSpare })
      else recipient.isSpare = isSpare
    }
  }

  turn(now: number): void {
    if (now < this.#dueAt) return
    this.#dueAt = Infinity
    for (const [member, recipient] of this.#recipients) {
      this.#release(member, recipient)
      if (!this.#raft.members.includes(member)) this.#recipients.delete(member)
    }
  }

  #canWait(to: NodeId, append: AppendEntries, { isSpare, sentAt, round, held }: Recipient): boolean {
    const { role, now, commitIndex, options } = this.#raft
    if (!isSpare || now - sentAt >= bundleMs || role.kind !== 'leader' || role.transfer !== null) return false
    if (append.entries.length === 0 || append.round !== round) return false
    if (held !== null && !continues(held, append)) return false
    // No append grows beyond what the core would make, and the core does not run out of room for appends under way.
    const bytes = append.entries.reduce((sum, entry) => sum + entryBytes(entry), held?.bytes ?? 0)
    if (bytes > options.appendBytesMax || 2 * (held?.entries.length ?? 0) >= options.inflightMessagesMax) return false
    const progress = role.progress.get(to)
    const isCatchingUp = append.prevLogIndex < commitIndex
    return progress?.mode === 'replicate' && !isCatchingUp && progress.commitAwaited + awaitedEntries < commitIndex
  }

  #release(to: NodeId, recipient: Recipient): void {
    if (recipient.held === null) return
    const { first, voter, entries, leaderCommit } = recipient.held
    const { kind, term, prevLogIndex, prevLogTerm, round } = first
    recipient.held = null
    const { role, currentTerm } = this.#raft
    // Only a leader sends appends, and only to its members.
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
