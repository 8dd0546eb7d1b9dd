// Checks the world of Raft cores after every step and for every message sent, against its whole history. It passes what it
// observes to the shared invariants (invariants.ts), and adds those of cluster time and of a member's own writes (C02, C17;
// DESIGN 3, 4, 6).
import { assert } from '../../../src/base/assert.ts'
import { asIndex } from '../../../src/base/ids.ts'
import type { ClusterTime, Index, NodeId, Term } from '../../../src/base/ids.ts'
import type { Apply, Persist, ReadReady } from '../../../src/raft/effect.ts'
import type { Configuration, Entry } from '../../../src/raft/entry.ts'
import type { Message, VoterProof } from '../../../src/raft/message.ts'
import { lastTerm } from '../../../src/raft/log.ts'
import { currentDisk } from '../../../src/raft/voter-disks.ts'
import type { RaftState } from '../../../src/raft/state.ts'
import type { Disk } from './disk.ts'
import * as invariants from './invariants.ts'
import { hasEntryIn, isConfirmedVoter, LogMatching, Votes } from './invariants.ts'
import type { SentMessage } from './invariants.ts'
import { emptyPrefix, imageTermAt, isSameEntry, membersAfter, namingIn, prefixAt, votersAfter } from './log-image.ts'
import type { LogImage, PrefixNames } from './log-image.ts'

export interface History {
  readonly names: PrefixNames
  readonly initialMembers: Configuration
  /** The leader of each term. */
  readonly leaderOf: Map<Term, NodeId>
  readonly votes: Votes
  readonly logMatching: LogMatching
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
    votes: new Votes(),
    logMatching: new LogMatching(),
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
  history.logMatching.add(entry, log.entries[entry.index - 2]?.term ?? 0)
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
  assert(!leads || write.truncateFrom === null, () => `${member.id} leads term ${state.currentTerm} and drops entries`)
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
    () => `${member.id} believes that more is durable than its disk has`,
  )
  if (state.role.kind === 'leader') checkLeader(history, member)
  else member.timeBound = null
  if (state.commitIndex > commitBefore) checkCommit(history, member, all)
}

function checkLeader(history: History, { id, state, log }: ObservedMember): void {
  const term = state.currentTerm
  if (!invariants.checkOneLeader(history.leaderOf, id, term)) return
  // A candidate of an earlier term may still win after a later leader has committed more.
  const committed = history.committedLog.entries[history.committedIn.findLastIndex((by) => by < term)]
  invariants.checkLeaderHas({ id, term, has: hasEntryIn(log.entries) }, committed)
}

function checkCommit(history: History, member: ObservedMember, all: readonly ObservedMember[]): void {
  const { id, state, log } = member
  const { commitIndex, currentTerm: term } = state
  const known = asIndex(Math.min(commitIndex, history.committed.length))
  invariants.checkSameCommit(id, known, known === 0 || prefixAt(log, known) === history.committed[known - 1])
  if (state.role.kind === 'leader') {
    invariants.checkCommitInOwnTerm({ id, term, has: hasEntryIn(log.entries) }, commitIndex)
    if (member.timeBound !== null) member.timeBound.committed = log.entries[commitIndex - 1]?.time ?? null
  }
  if (commitIndex <= history.committed.length) return
  assert(state.role.kind === 'leader', () => `${id} commits ${commitIndex} before any leader does`)
  const prefix = prefixAt(log, commitIndex)
  const count = invariants.countVoterDisks(log.entries, history.initialMembers, (voter) => {
    const disk = all.find((each) => each.id === voter)?.disk
    if (disk === undefined) return []
    const lost = disk.lost.filter(({ everDurable }) => everDurable.has(prefix ?? 0))
    return (prefixAt(disk.log, commitIndex) === prefix ? [disk, ...lost] : lost).map(voterDiskOf)
  })
  invariants.checkOnQuorum(commitIndex, [count])
  history.committedLog.entries.push(...log.entries.slice(history.committed.length, commitIndex))
  for (const name of log.prefixes.slice(history.committed.length, commitIndex)) {
    history.committed.push(name)
    history.committedIn.push(term)
  }
}

function voterDiskOf({ diskId, voterSince, log }: Pick<Disk, 'diskId' | 'voterSince' | 'log'>): invariants.VoterDisk {
  return { diskId, voterSince, start: log.start }
}

export function checkMatch(
  { state, log }: ObservedMember,
  id: NodeId,
  { diskId, hardState, lost, log: stored }: Disk,
): void {
  const progress = state.role.kind === 'leader' ? state.role.progress.get(id) : undefined
  if (progress === undefined) return
  const { matchIndex, voterMatchIndex } = progress
  invariants.checkProgress(
    { term: state.currentTerm, entries: log.entries, peerDisk: currentDisk(state, id), matchIndex, voterMatchIndex },
    { id, diskId, term: hardState.currentTerm, entries: stored.entries, hasLostDisk: lost.length > 0 },
  )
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
    const isDurableVoter =
      disk.diskId === named && isConfirmedVoter(voterDiskOf(disk), namingIn(history.committedLog, id))
    return !isDurableVoter || prefixAt(disk.log, committed) === prefix
  }).length
  assert(durableOn * 2 >= voters.length, () => `committed entry ${committed} is durable on ${durableOn} disks only`)
}

export function checkApply(member: ObservedMember, effect: Apply, applied: number): void {
  let next = applied + 1
  for (const entry of effect.entries) {
    assert(entry.index === next++, 'entries are applied once, in order, without gaps')
    const own = member.log.entries[entry.index - 1]
    assert(
      own !== undefined && isSameEntry(own, entry),
      () => `what is applied at ${entry.index} is what the log holds`,
    )
  }
  assert(next - 1 <= member.state.commitIndex, 'only committed entries are applied')
}

export function checkRead(history: History, effect: ReadReady): void {
  const atLeast = history.readsAt.get(effect.id)
  assert(atLeast !== undefined, () => `read ${effect.id} was asked for`)
  invariants.checkReadIndex(effect.index, atLeast)
}

/**
 * The prefix that a message claims to be on the sender's disk, computed when the message is created; null if it claims
 * none.
 */
export function promisedPrefix(log: LogImage, message: Message): number | null {
  if (message.kind !== 'appendAccepted' && message.kind !== 'requestVote') return null
  const index = message.kind === 'appendAccepted' ? message.matchIndex : message.lastLogIndex
  const prefix = prefixAt(log, index)
  assert(prefix !== null, () => `${message.kind} promises entry ${index} of a log that ends at ${log.entries.length}`)
  return prefix
}

/** H28: called when a message is created. Its voter proof must cover the newest entry that names the member's disk. */
export function checkVoterProof(history: History, { id, log, disk }: ObservedMember, voter: VoterProof | null): void {
  if (voter === null) return
  const named = membersAfter(log.entries, history.initialMembers).find((member) => member.id === id)
  assert(
    (named?.diskId ?? disk.diskId) === disk.diskId && voter.since >= namingIn(log, id),
    () => `H28: ${id} speaks as a voter since entry ${voter.since}, although a later entry has named a disk for it`,
  )
}

/** Called when a message is sent. The entries on disk must be the very ones that the message was created for. */
export function checkSent(history: History, disk: Disk, sent: SentMessage & { promised: number | null }): void {
  const { from, voter, message, promised } = sent
  const { diskId, hardState, log } = disk
  // The disk must support the proof. It may also have stored its own replacement since the message was created. That is
  // harmless, because the network could equally have delayed the message past that entry.
  const proven = { entries: history.committedLog.entries.slice(0, voter?.since ?? 0) }
  const isVoter = isConfirmedVoter(voterDiskOf(disk), namingIn(proven, from))
  const bounds = { start: log.start, lastIndex: log.entries.length, lastTerm: log.entries.at(-1)?.term ?? 0 }
  invariants.checkMessage(sent, { diskId, isVoter, hardState, ...bounds }, history.votes)
  assert(
    promised === null || promised === emptyPrefix || disk.everDurable.has(promised),
    () => `${from} promises entries that its disk never had`,
  )
  if (message.kind === 'appendAccepted' && message.term === hardState.currentTerm)
    assert(
      prefixAt(log, message.matchIndex) === promised,
      () => `${from} acknowledges entries that its disk no longer has`,
    )
}
