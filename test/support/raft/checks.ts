// Checks invariants that span several members, or a member and its disk (C01-C11, C13-C15, C17; DESIGN 3, 4, 6). The
// world runs them after every step and for every message sent; the core's `checkState` covers a single member. They
// compare against the world's whole history, not only its current state.
import { assert } from '../../../src/base/assert.ts'
import { asIndex } from '../../../src/base/ids.ts'
import type { ClusterTime, Index, NodeId, Term } from '../../../src/base/ids.ts'
import type { Apply, Persist, ReadReady } from '../../../src/raft/effect.ts'
import type { Configuration, Entry } from '../../../src/raft/entry.ts'
import type { Message, VoterProof } from '../../../src/raft/message.ts'
import { lastTerm } from '../../../src/raft/log.ts'
import { currentDisk } from '../../../src/raft/voter-disks.ts'
import { majority } from '../../../src/raft/quorum.ts'
import type { RaftState } from '../../../src/raft/state.ts'
import type { Disk } from './disk.ts'
import { emptyPrefix, imageTermAt, namingIn, payloadText, prefixAt, votersAfter } from './log-image.ts'
import type { LogImage, PrefixNames } from './log-image.ts'

export interface History {
  readonly names: PrefixNames
  readonly initialMembers: Configuration
  /** The leader of each term. */
  readonly leaderOf: Map<Term, NodeId>
  /** The vote that each disk of a member *sent* in each term. */
  readonly votes: Map<string, NodeId>
  /** The log prefix that ends with the entry of this term and index. */
  readonly prefixOf: Map<string, number>
  /** The prefix committed at each index, from 1, and the term of the leader that committed it. */
  readonly committed: number[]
  readonly committedIn: Term[]
  /** The entries of that prefix, as a log that is never trimmed. */
  readonly committedLog: LogImage
  /** The real time at which the entry at the end of a prefix was created. */
  readonly madeAt: Map<number, number>
  /** How many entries were committed anywhere when a read was requested. */
  readonly readsAt: Map<number, number>
  /** Cluster time at the start of the run. */
  readonly startTime: number
}

/** The part of a member that the checks need. */
export interface ObservedMember {
  readonly id: NodeId
  readonly state: RaftState
  /** The log in memory and the state of the disk. */
  readonly log: LogImage
  readonly disk: Disk
  /** An independently computed upper bound for a leader's cluster time; null if the member is not a leader. */
  timeBound: TimeBound | null
}

interface TimeBound {
  readonly term: Term
  time: number
  at: number
  /** Time of the last committed entry of its own term. */
  committed: number | null
}

export function createHistory(names: PrefixNames, startTime: ClusterTime | 0, initialMembers: Configuration): History {
  const committed: number[] = []
  return {
    names,
    initialMembers,
    leaderOf: new Map(),
    votes: new Map(),
    prefixOf: new Map(),
    committed,
    committedIn: [],
    committedLog: { entries: [], prefixes: committed, start: asIndex(0) },
    madeAt: new Map(),
    readsAt: new Map(),
    startTime,
  }
}

/** Log Matching, for an entry that was just appended to a log or was there at the start. */
export function checkLogMatching(history: History, log: LogImage, entry: Entry): void {
  const place = `${entry.term}/${entry.index}`
  const prefix = prefixAt(log, entry.index)
  assert(prefix !== null, `entry ${place} is in the log`)
  const known = history.prefixOf.get(place)
  assert(known === undefined || known === prefix, `log matching: two logs differ at or before ${place}`)
  history.prefixOf.set(place, prefix)
}

/** Called before a step at the member's time `now`. A leader's time advances by at most 200 ms per step. */
export function advanceTimeBound(member: ObservedMember, now: number): void {
  const { timeBound } = member
  if (timeBound === null) return
  timeBound.time += Math.min(200, Math.max(0, now - timeBound.at))
  timeBound.at = now
}

/** Checks a write that a step requested; `member.log` already includes it. `at` is real time. */
export function checkPersist(history: History, member: ObservedMember, write: Persist, at: number): void {
  const { state } = member
  const leads = state.role.kind === 'leader'
  assert(!leads || write.truncateFrom === null, `${member.id} leads term ${state.currentTerm} and drops entries`)
  for (const entry of write.entries) {
    checkLogMatching(history, member.log, entry)
    assert(entry.time >= (member.log.entries[entry.index - 2]?.time ?? 0), 'cluster time never runs backwards')
    if (leads) checkStamp(history, member, entry, at)
  }
}

/** S5 and H5, for an entry that a leader has just created. */
function checkStamp(history: History, member: ObservedMember, entry: Entry, at: number): void {
  const { state, log } = member
  const before = log.entries[entry.index - 2]
  const timeBefore = before?.time ?? 0
  member.timeBound =
    member.timeBound?.term === state.currentTerm ? member.timeBound : initialTimeBound(state, timeBefore)
  const { time, committed } = member.timeBound
  assert(entry.time <= Math.max(timeBefore, time), 'cluster time moves by at most 200 ms a step')
  assert(
    entry.time <= Math.max(timeBefore, (committed ?? -Infinity) + 2000),
    'cluster time stops 2 s after the last commit',
  )
  assert(entry.time <= history.startTime + at, 'cluster time never passes real time')
  const madeBefore = before === undefined ? 0 : (history.madeAt.get(prefixAt(log, before.index) ?? emptyPrefix) ?? 0)
  // Stamps are rounded down, so the next one may gain up to a millisecond.
  assert(entry.time - timeBefore <= at - madeBefore + 1, 'cluster time never runs faster than real time')
  history.madeAt.set(prefixAt(log, entry.index) ?? emptyPrefix, at)
}

function initialTimeBound(state: RaftState, time: number): TimeBound {
  return { term: state.currentTerm, time, at: state.now, committed: null }
}

/** Called after every step. */
export function checkMember(
  history: History,
  member: ObservedMember,
  all: readonly ObservedMember[],
  commitBefore: Index,
): void {
  const { state, log } = member
  assert(log.start === state.log.start.index, 'every trim is written')
  assert(log.entries.length === state.log.lastIndex, 'every change of the log is written')
  assert(imageTermAt(log, state.log.lastIndex) === lastTerm(state.log), 'the terms kept in memory are those of the log')
  assert((log.entries.at(-1)?.time ?? 0) === state.log.lastTime, 'the time kept in memory is that of the log')
  // C17: what the member believes to be durable is on its disk, entry by entry.
  const durable = prefixAt(log, state.durability.durableIndex)
  assert(
    durable === prefixAt(member.disk.log, state.durability.durableIndex),
    `${member.id} believes that more is durable than its disk has`,
  )
  if (state.role.kind === 'leader') checkLeader(history, member)
  else member.timeBound = null
  if (state.commitIndex > commitBefore) checkCommit(history, member, all)
}

function checkLeader(history: History, member: ObservedMember): void {
  const { state } = member
  const known = history.leaderOf.get(state.currentTerm)
  assert(
    known === undefined || known === member.id,
    `election safety: ${known} and ${member.id} lead term ${state.currentTerm}`,
  )
  if (known !== undefined) return
  history.leaderOf.set(state.currentTerm, member.id)
  // A candidate of an earlier term may still win after a later leader has committed more.
  const committed = asIndex(history.committedIn.findLastIndex((term) => term < state.currentTerm) + 1)
  const same = prefixAt(member.log, committed) === (history.committed[committed - 1] ?? emptyPrefix)
  assert(same, `leader completeness: ${member.id} leads term ${state.currentTerm} without committed entry ${committed}`)
}

function checkCommit(history: History, member: ObservedMember, all: readonly ObservedMember[]): void {
  const { state, log } = member
  const known = asIndex(Math.min(state.commitIndex, history.committed.length))
  const same = known === 0 || prefixAt(log, known) === history.committed[known - 1]
  assert(same, `state machine safety: ${member.id} commits another entry at or before ${known}`)
  if (state.role.kind === 'leader') {
    const last = log.entries[state.commitIndex - 1]
    assert(last?.term === state.currentTerm, 'a leader commits by counting only entries of its own term')
    if (member.timeBound !== null) member.timeBound.committed = last.time
  }
  if (state.commitIndex <= history.committed.length) return
  assert(state.role.kind === 'leader', `${member.id} commits ${state.commitIndex} before any leader does`)
  const prefix = prefixAt(log, state.commitIndex)
  // H28: count only current disks that are confirmed voters. One of them may have been lost since it acknowledged.
  const voters = votersAfter(log.entries, history.initialMembers)
  const durableOn = all.filter(({ id, disk }) => {
    const voterSince = voters.find((voter) => voter.id === id)?.diskId
    const naming = namingIn(log, id)
    if (disk.diskId === voterSince)
      return isConfirmedVoter(disk, naming) && prefixAt(disk.log, state.commitIndex) === prefix
    const former = disk.lost.find(({ diskId }) => diskId === voterSince)
    return former !== undefined && isConfirmedVoter(former, naming) && former.everDurable.has(prefix ?? 0)
  }).length
  assert(
    durableOn >= majority(voters.length),
    `committed on quorum: ${state.commitIndex} is durable on ${durableOn} only`,
  )
  history.committedLog.entries.push(...log.entries.slice(history.committed.length, state.commitIndex))
  for (const name of log.prefixes.slice(history.committed.length, state.commitIndex)) {
    history.committed.push(name)
    history.committedIn.push(state.currentTerm)
  }
}

/**
 * Whether the disk has confirmed its voter status as of the entry `naming`. Trimmed entries are committed, so a log
 * that starts at or after that entry also counts.
 */
function isConfirmedVoter({ voterSince, log }: Pick<Disk, 'voterSince' | 'log'>, naming: Index): boolean {
  return voterSince !== null && (voterSince >= naming || log.start >= naming)
}

/** Checks that a peer's disk has every entry up to the leader's match index, unless the peer has a later term (C15). */
export function checkMatch(leader: ObservedMember, peer: NodeId, disk: Disk): void {
  const { currentTerm, role } = leader.state
  if (role.kind !== 'leader' || disk.hardState.currentTerm > currentTerm) return
  const progress = role.progress.get(peer)
  // The leader's match index for a wiped disk is stale until the next contact. Only the match index of a voter's current disk
  // must be right.
  const isSame = disk.diskId === currentDisk(leader.state, peer)
  const match =
    (disk.lost.length === 0 ? progress?.matchIndex : isSame ? progress?.voterMatchIndex : null) ?? asIndex(0)
  assert(prefixAt(disk.log, match) === prefixAt(leader.log, match), `${leader.id} believes that ${peer} has ${match}`)
}

/**
 * Called after a write that dropped entries. Everything ever committed is durable on a disk of every majority of the
 * voters (C06). Of an even number that may be half of them, while a change of members is under way.
 */
export function checkStillDurable(history: History, members: readonly Pick<ObservedMember, 'id' | 'disk'>[]): void {
  const committed = asIndex(history.committed.length)
  const prefix = history.committed.at(-1) ?? emptyPrefix
  const voters = votersAfter(history.committedLog.entries, history.initialMembers)
  // Count a wiped disk too: it may have had the entry, and must get it again before it is a voter.
  const durableOn = members.filter(({ id, disk }) => {
    const named = voters.find((voter) => voter.id === id)?.diskId
    if (named === undefined) return false
    const isDurableVoter = disk.diskId === named && isConfirmedVoter(disk, namingIn(history.committedLog, id))
    return !isDurableVoter || prefixAt(disk.log, committed) === prefix
  }).length
  assert(durableOn * 2 >= voters.length, `committed entry ${committed} is durable on ${durableOn} disks only`)
}

export function checkApply(member: ObservedMember, effect: Apply, applied: number): void {
  let next = applied + 1
  for (const entry of effect.entries) {
    assert(entry.index === next++, 'entries are applied once, in order, without gaps')
    const own = member.log.entries[entry.index - 1]
    const same = own?.term === entry.term && own.time === entry.time && payloadText(own) === payloadText(entry)
    assert(same, `what is applied at ${entry.index} is what the log holds`)
  }
  assert(next - 1 <= member.state.commitIndex, 'only committed entries are applied')
}

/** Linearizability: a read sees everything that was committed anywhere when it was requested. */
export function checkRead(history: History, effect: ReadReady): void {
  const atLeast = history.readsAt.get(effect.id)
  assert(atLeast !== undefined, `read ${effect.id} was asked for`)
  assert(
    effect.index >= atLeast,
    `stale read ${effect.id}: at ${effect.index}, ${atLeast} were committed when it began`,
  )
}

/**
 * The prefix that a message claims to be on the sender's disk, computed when the message is created; null if it claims
 * none.
 */
export function promisedPrefix(log: LogImage, message: Message): number | null {
  if (message.kind !== 'appendAccepted' && message.kind !== 'requestVote') return null
  const index = message.kind === 'appendAccepted' ? message.matchIndex : message.lastLogIndex
  const prefix = prefixAt(log, index)
  assert(prefix !== null, `${message.kind} promises entry ${index} of a log that ends at ${log.entries.length}`)
  return prefix
}

/**
 * Called when a message is sent: its claims must be on disk, and a vote must not contradict an earlier one (C10, C11).
 */
export function checkSent(
  history: History,
  disk: Disk,
  sent: { from: NodeId; to: NodeId; voter: VoterProof | null; message: Message; promised: number | null },
): void {
  const { from, voter, message, promised } = sent
  assert(
    voter === null || (voter.disk === disk.diskId && isConfirmedVoter(disk, namingIn(disk.log, from))),
    `${from} speaks as ${voter?.disk}, but is ${disk.diskId}`,
  )
  const { currentTerm, votedFor } = disk.hardState
  // A pre-vote names the term after the sender's own. A granted pre-vote names whatever later term was asked for, so it
  // proves nothing here.
  const isGrant = message.kind === 'preVoteResponse' && message.granted
  const spokenIn = isGrant ? 0 : message.kind === 'preVote' ? message.term - 1 : message.term
  assert(currentTerm >= spokenIn, `${from} speaks in term ${spokenIn}, its disk knows ${currentTerm}`)
  assert(
    promised === null || promised === emptyPrefix || disk.everDurable.has(promised),
    `${from} promises entries that its disk never had`,
  )
  if (message.kind === 'appendAccepted' && message.term === currentTerm) {
    assert(
      prefixAt(disk.log, message.matchIndex) === promised,
      `${from} acknowledges entries that its disk no longer has`,
    )
  }
  const voted =
    message.kind === 'requestVote' ? from : message.kind === 'requestVoteResponse' && message.granted ? sent.to : null
  if (voted === null) return
  assert(voter !== null, `${from} votes for ${voted} although its disk is not a voter`)
  const isStored = currentTerm > message.term || votedFor === voted
  assert(isStored, `${from} votes for ${voted} in term ${message.term} before its disk knows`)
  const place = `${voter.disk} in ${message.term}`
  const before = history.votes.get(place)
  assert(before === undefined || before === voted, `${place} votes for ${before} and for ${voted}`)
  history.votes.set(place, voted)
}
