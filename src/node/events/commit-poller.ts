// Lets a follower with event listeners learn of commits early. The leader announces a commit only with its next entries or
// heartbeat, so in a quiet cluster an event would wait for up to a heartbeat interval. A linearizable read makes the leader
// start a heartbeat round at once, and that round carries the commit index.
import type { NodeId } from '../../base/ids.ts'
import type { RaftState } from '../../raft/state.ts'
import type { ReadRequest } from '../calls/read-rounds.ts'

/**
 * Each committed entry postpones the next poll, so a busy cluster gets none. Its next entries announce the commits at no
 * cost, also to a spare follower that gets them in bundles (core/thrifty-sender.ts).
 */
const quietMsPerEntry = 5
const quietMaxMs = 100
/** A poll can overtake the commit. The pause before the next one doubles, because the quorum may have slow disks. */
const firstPauseMs = 1
/** Over a slower link, a poll gains little on the next heartbeat, and the reads of clients would wait for its round. */
const roundTripMaxMs = 25

export interface CommitPollerDeps {
  readonly core: { readonly raft: Pick<RaftState, 'role' | 'commitIndex' | 'durability'> }
  readonly events: { readonly listeners: number }
  health(): { of(member: NodeId): { readonly roundTripMs: number } }
  read(request: ReadRequest): void
}

export class CommitPoller {
  readonly #deps: CommitPollerDeps
  #commitIndex = 0
  #nextPollAt = -Infinity
  #pauseMs = firstPauseMs
  #isPolling = false

  constructor(deps: CommitPollerDeps) {
    this.#deps = deps
  }

  /** Whether this node follows a nearby leader and has listeners. It then needs a turn after each write. */
  get isActive(): boolean {
    const { role } = this.#deps.core.raft
    if (this.#deps.events.listeners === 0 || role.kind !== 'follower' || role.leader === null) return false
    return this.#deps.health().of(role.leader).roundTripMs <= roundTripMaxMs
  }

  /** When `turn` must run next, or Infinity if this node awaits no commit. */
  get dueAt(): number {
    const { commitIndex, durability } = this.#deps.core.raft
    return this.isActive && !this.#isPolling && durability.durableIndex > commitIndex ? this.#nextPollAt : Infinity
  }

  turn(now: number): void {
    const { commitIndex } = this.#deps.core.raft
    if (commitIndex !== this.#commitIndex) {
      this.#nextPollAt = now + Math.min(quietMaxMs, quietMsPerEntry * (commitIndex - this.#commitIndex))
      this.#commitIndex = commitIndex
      this.#pauseMs = firstPauseMs
    }
    if (now < this.dueAt) return
    this.#nextPollAt = now + this.#pauseMs
    this.#pauseMs *= 2
    this.#isPolling = true
    const ended = (): void => void (this.#isPolling = false)
    this.#deps.read({ ready: ended, noLeader: ended })
  }
}
