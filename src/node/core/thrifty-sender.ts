// Sends the messages of the core, and is thrifty with them (Moraru et al., EPaxos, 6.2). A commit needs only a majority,
// but every append costs its receiver a wake-up, a write and an answer. So while entries follow each other closely, the
// members that the last commit did not need get theirs several at a time. To the core that is a slower network.
//
// Now and then all are sent an entry at once, so the fastest are needed again. If one of those stalls, the others get
// what was held back after a few milliseconds, and take its place.
import type { NodeId } from '../../ids.ts'
import type { Send } from '../../raft/effect.ts'
import type { RaftState } from '../../raft/state.ts'

/** An entry is sent at once to a member that was sent nothing for this long. */
const bundleMs = 10
/** What was held back is sent when nothing was added to it for this long. */
const patienceMs = 4
/** A member whose clients waited for one of so many last entries will have more that do. */
const awaitedEntries = 64

interface Recipient {
  held: Send[]
  sentAt: number
  /** Of the last append. A new round is a heartbeat, or confirms reads. */
  round: number
  isSpare: boolean
}

export class ThriftySender {
  readonly #raft: RaftState
  readonly #send: (send: Send) => void
  readonly #recipients = new Map<NodeId, Recipient>()
  #dueAt = Infinity

  constructor(raft: RaftState, send: (send: Send) => void) {
    this.#raft = raft
    this.#send = send
  }

  /** When `turn` has something to do; Infinity if nothing is held back. */
  get dueAt(): number {
    return this.#dueAt
  }

  /** Messages to one member keep their order. */
  send(send: Send): void {
    const recipient = this.#recipients.get(send.to)
    if (recipient === undefined) return this.#send(send)
    recipient.held.push(send)
    if (this.#canWait(send, recipient)) this.#dueAt = this.#raft.now + patienceMs
    else this.#release(recipient)
  }

  /** To be called when the commit index has moved. */
  committed(): void {
    const { role, commitIndex, voters } = this.#raft
    if (role.kind !== 'leader') return
    for (const [member, { voterMatchIndex }] of role.progress) {
      // A learner has to show how well it keeps up.
      const isSpare = voterMatchIndex < commitIndex && voters.includes(member)
      const recipient = this.#recipients.get(member)
      if (recipient === undefined) this.#recipients.set(member, { held: [], sentAt: -Infinity, round: 0, isSpare })
      else recipient.isSpare = isSpare
    }
  }

  turn(now: number): void {
    if (now < this.#dueAt) return
    this.#dueAt = Infinity
    for (const [member, recipient] of this.#recipients) {
      if (recipient.held.length > 0) this.#release(recipient)
      if (!this.#raft.members.includes(member)) this.#recipients.delete(member)
    }
  }

  #canWait({ to, message }: Send, { isSpare, sentAt, round }: Recipient): boolean {
    const { role, now, commitIndex } = this.#raft
    if (!isSpare || now - sentAt >= bundleMs || role.kind !== 'leader' || role.transfer !== null) return false
    if (message.kind !== 'appendEntries' || message.entries.length === 0 || message.round !== round) return false
    const progress = role.progress.get(to)
    const isCatchingUp = message.prevLogIndex < commitIndex
    return progress?.mode === 'replicate' && !isCatchingUp && progress.commitAwaited + awaitedEntries < commitIndex
  }

  #release(recipient: Recipient): void {
    const { held } = recipient
    recipient.held = []
    recipient.sentAt = this.#raft.now
    for (const send of held) {
      if (send.message.kind === 'appendEntries') recipient.round = send.message.round
      this.#send(send)
    }
  }
}
