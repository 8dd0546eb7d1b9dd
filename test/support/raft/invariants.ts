// The Raft invariants that span several members, or a member and its disk. The world of Raft cores (checks.ts), the
// simulator and the explorer observe their clusters in different ways, and all pass what they see to these functions. Each
// message begins with the number of its check in test/FAILURE-MODES.md. Nothing here calls the core, so a bug in the core
// cannot weaken a check. Invariants within one member's state are in src/raft/invariants.ts.
import { assert } from '../../../src/base/assert.ts'
import type { DiskId, Index, NodeId, Term } from '../../../src/base/ids.ts'
import type { Configuration, Entry, HardState } from '../../../src/raft/entry.ts'
import type { Message, RequestVote, VoterProof } from '../../../src/raft/message.ts'
import { isSameEntry, namingIn, votersAfter } from './log-image.ts'

/** Given log matching, an index and a term identify an entry and all entries before it. */
export interface EntryId {
  readonly index: number
  readonly term: Term
}

/** Whether a log has the entry, or has trimmed it. */
export type HasEntry = (entry: EntryId) => boolean

export function hasEntryIn(entries: readonly Entry[]): HasEntry {
  return ({ index, term }) => entries[index - 1]?.term === term
}

/** Election safety (§5.2). Records the leader, and returns whether it is new. */
export function checkOneLeader(leaders: Map<Term, NodeId>, id: NodeId, term: Term): boolean {
  const known = leaders.get(term)
  assert(known === undefined || known === id, () => `1: ${known} and ${id} lead term ${term}`)
  leaders.set(term, id)
  return known === undefined
}

/** Log matching (§5.3): in all logs, the same index and term mean the same entry after the same term. */
export class LogMatching {
  readonly #byTerm = new Map<Term, Map<Index, { readonly entry: Entry; readonly prevTerm: number }>>()

  add(entry: Entry, prevTerm: number): void {
    const { index, term } = entry
    const ofTerm = this.#byTerm.get(term) ?? new Map()
    const seen = ofTerm.get(index) ?? { entry, prevTerm }
    this.#byTerm.set(term, ofTerm.set(index, seen))
    assert(seen.prevTerm === prevTerm, () => `3: entry ${index} ${term} follows different terms`)
    assert(isSameEntry(seen.entry, entry), () => `3: entry ${index} ${term} differs between members`)
  }
}

/** Leader completeness (§5.4). `committed` is the last entry that a leader of an earlier term has committed. */
export function checkLeaderHas(
  leader: { id: NodeId; term: Term; has: HasEntry },
  committed: EntryId | undefined,
): void {
  assert(
    committed === undefined || leader.has(committed),
    () => `4: ${leader.id} leads term ${leader.term} without committed entry ${committed?.index}`,
  )
}

/** State machine safety (§5.4.3): the member's entry at its commit index is the one that was first committed there. */
export function checkSameCommit(id: NodeId, index: number, isSame: boolean): void {
  assert(isSame, () => `7: ${id} has committed a different entry ${index} than another node`)
}

/** A leader commits by counting only entries of its own term (§5.4.2). */
export function checkCommitInOwnTerm(leader: { id: NodeId; term: Term; has: HasEntry }, index: number): void {
  const { id, term, has } = leader
  assert(has({ index, term }), () => `8: ${id} commits entry ${index} of an earlier term by counting`)
}

export interface DiskCount {
  /** How many of the voters' disks have an entry, and how many voters there are. */
  readonly on: number
  readonly of: number
}

/** A committed entry is durable on a quorum of at least one of the configurations that may have committed it. */
export function checkOnQuorum(index: number, counts: readonly DiskCount[]): void {
  const isDurable = counts.some(({ on, of }) => on * 2 > of)
  assert(isDurable, () => `6: entry ${index} is committed on ${counts[0]?.on} disks`)
}

export interface VoterDisk {
  readonly diskId: DiskId
  readonly voterSince: Index | null
  /** The log is trimmed up to this index. */
  readonly start: number
}

/**
 * Whether the disk has confirmed that it votes, as of the entry `naming`, which gave it to its member (H28). Trimmed
 * entries are committed, so a log that starts at or after that entry also counts.
 */
export function isConfirmedVoter({ voterSince, start }: Omit<VoterDisk, 'diskId'>, naming: Index): boolean {
  return voterSince !== null && Math.max(voterSince, start) >= naming
}

/** Counts the voters after `entries` whose confirmed disk is among `disksWithEntry`. That disk may have been lost since. */
export function countVoterDisks(
  entries: readonly Entry[],
  initialMembers: Configuration,
  disksWithEntry: (id: NodeId) => readonly VoterDisk[],
): DiskCount {
  const voters = votersAfter(entries, initialMembers)
  const holders = voters.filter(({ id, diskId }) =>
    disksWithEntry(id).some((disk) => disk.diskId === diskId && isConfirmedVoter(disk, namingIn({ entries }, id))),
  )
  return { on: holders.length, of: voters.length }
}

/**
 * A peer's disk has every entry up to the leader's match index, unless the peer has a later term. After the peer has lost a
 * disk, only the match index of a voter's current disk must be right.
 */
export function checkProgress(
  leader: {
    term: Term
    entries: readonly Entry[]
    peerDisk: DiskId | null
    matchIndex: number
    voterMatchIndex: number
  },
  peer: { id: NodeId; diskId: DiskId; term: Term; entries: readonly Entry[]; hasLostDisk: boolean },
): void {
  if (peer.term > leader.term) return
  const index = peer.hasLostDisk ? (peer.diskId === leader.peerDisk ? leader.voterMatchIndex : 0) : leader.matchIndex
  const entry = leader.entries[index - 1]
  const isRight = index === 0 || (entry !== undefined && hasEntryIn(peer.entries)(entry))
  assert(isRight, () => `15: the leader of term ${leader.term} believes that ${peer.id} has entry ${index}`)
}

/** A read sees everything that was committed anywhere when it was requested (thesis §6.4). */
export function checkReadIndex(index: number, committedAtRequest: number): void {
  assert(index >= committedAtRequest, () => `27: a stale read at ${index}, after ${committedAtRequest} was committed`)
}

export interface SentMessage {
  readonly from: NodeId
  readonly to: NodeId
  readonly voter: VoterProof | null
  readonly message: Message
}

/** What would survive a power loss at the moment when a message is sent. */
export interface SenderDisk {
  readonly diskId: DiskId
  readonly isVoter: boolean
  readonly hardState: HardState
  /** The log is trimmed up to this index. */
  readonly start: number
  readonly lastIndex: number
  readonly lastTerm: number
}

/** The candidate for which each disk has sent a vote in each term. */
export class Votes {
  readonly #candidates = new Map<string, NodeId>()

  of(diskId: DiskId, term: Term): NodeId | undefined {
    return this.#candidates.get(`${diskId} ${term}`)
  }

  add(diskId: DiskId, term: Term, candidate: NodeId): void {
    this.#candidates.set(`${diskId} ${term}`, candidate)
  }
}

/**
 * A message claims only a voter status, term, vote and entries that are on its sender's disk, and no disk votes twice in a
 * term. `votes` is null for a caller without a history of messages.
 */
export function checkMessage({ from, to, voter, message }: SentMessage, disk: SenderDisk, votes: Votes | null): void {
  const { diskId, isVoter, hardState, lastIndex } = disk
  const { kind, term } = message
  const isItself = voter === null || (voter.disk === diskId && isVoter)
  assert(isItself, () => `H28: ${from} speaks as ${voter?.disk}, its disk is ${diskId}, a voter: ${isVoter}`)
  // A pre-vote names the term after the sender's own, and a granted one names whatever term was asked for.
  const ownTerm = kind === 'preVoteResponse' && message.granted ? 0 : kind === 'preVote' ? term - 1 : term
  assert(hardState.currentTerm >= ownTerm, () => `11: ${from} speaks in a term it has not stored`)
  // A later leader may have truncated the entries since.
  const isOutdated = hardState.currentTerm > term
  const promised = kind === 'appendAccepted' ? message.matchIndex : kind === 'requestVote' ? message.lastLogIndex : 0
  const isKept = lastIndex >= promised || isOutdated || (kind === 'requestVote' && isCampaignOver(message, disk))
  assert(isKept, () => `11: ${from} acknowledges entry ${promised}, which is not on its disk`)
  const candidate = kind === 'requestVote' ? from : kind === 'requestVoteResponse' && message.granted ? to : null
  if (candidate === null) return
  assert(voter !== null, () => `H28: ${from} votes in term ${term}, but does not count`)
  const earlier = votes?.of(diskId, term) ?? candidate
  assert(earlier === candidate, () => `10: ${from} votes in term ${term} for ${earlier} and for ${candidate}`)
  votes?.add(diskId, term, candidate)
  const isStored = isOutdated || hardState.votedFor === candidate
  assert(isStored, () => `11: ${from} votes in term ${term} without having stored it`)
}

/**
 * Whether the candidate's log was replaced while its request waited for the disk, by this term's leader or by a snapshot. It
 * counts no votes after that, so the request is as harmless as one that the network has delayed.
 */
function isCampaignOver({ term, lastLogTerm }: RequestVote, { start, lastIndex, lastTerm }: SenderDisk): boolean {
  const isReplacedBySnapshot = start > 0 && start === lastIndex && lastTerm !== lastLogTerm
  return lastTerm === term || isReplacedBySnapshot
}
