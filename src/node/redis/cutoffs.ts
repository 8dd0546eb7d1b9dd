// Detects that this node may have been cut off from the network: it loses or finds a leader after a long silence. Its
// Redis clients may then have moved to another node without being able to close their connections (H84). A leadership
// transfer and a prompt election do not count.
import type { Term } from '../../base/ids.ts'
import { reachedByVoters } from '../../raft/quorum.ts'
import type { RaftState } from '../../raft/state.ts'
import type { Stalls } from '../host/stalls.ts'

/** A stall of this length says nothing about the network, so it does not count as silence. */
const stallMs = 300
/** Followers can replace a leader after the minimum election timeout, so a shorter silence counts for a leader. */
const leaderSilenceShare = 0.6

export class Cutoffs {
  /** Increases when a cutoff is detected, and again when the node finds a leader after it. */
  count = 0
  readonly #stalls: Stalls
  #turnAt: number | null = null
  #contactAt = -Infinity
  #silentMs = 0
  #wasLeader = false
  /** The term of the last known leader, or null during a cutoff. */
  #leaderTerm: Term | null = null

  constructor(stalls: Stalls) {
    this.#stalls = stalls
  }

  /** Call in each turn, after the Raft core has handled its input and before any command is sent. */
  turn(raft: RaftState, now: number): void {
    const { role, options } = raft
    if (this.#turnAt !== null && this.#stalls.resumedAt(stallMs) <= this.#turnAt) this.#silentMs += now - this.#turnAt
    this.#turnAt = now

    const limitMs = this.#wasLeader ? options.electionTimeoutMinMs * leaderSilenceShare : options.electionTimeoutMaxMs
    const contactAt = lastContactAt(raft, now)
    const leaderTerm = contactAt === null ? null : raft.currentTerm
    const isCutoff = leaderTerm !== this.#leaderTerm && this.#silentMs >= limitMs
    if (isCutoff) this.count++
    if (isCutoff || leaderTerm !== null) this.#leaderTerm = leaderTerm
    this.#wasLeader = role.kind === 'leader'

    if (contactAt === null || contactAt <= this.#contactAt) return
    this.#contactAt = contactAt
    this.#silentMs = 0
  }
}

/** When this node last heard from its leader or, as the leader, from a quorum. Null if it knows no leader. */
function lastContactAt(raft: RaftState, now: number): number | null {
  const { role } = raft
  if (role.kind === 'leader') return reachedByVoters(raft, role, 'contactAt', now)
  return role.kind === 'follower' && role.leader !== null ? role.leaderHeardAt : null
}
