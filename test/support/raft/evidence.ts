// Checks the evidence for each decision of a Raft core (C33). A decision without evidence is usually right by luck, and
// does harm only in a much longer history, so these checks fail far sooner than those of outcomes (checks.ts).
//
// They record the messages that each process has received, and what caused them. A quorum is counted from those records
// alone. The core's own tallies of votes, acknowledgments and rounds must never exceed them either.
import { assert } from '../../../src/base/assert.ts'
import { asIndex, asTerm } from '../../../src/base/ids.ts'
import type { DiskId, Index, NodeId, Term } from '../../../src/base/ids.ts'
import { committedConfiguration } from '../../../src/raft/configuration.ts'
import type { Effect, Send } from '../../../src/raft/effect.ts'
import type { Configuration, Entry } from '../../../src/raft/entry.ts'
import type { Input, Received } from '../../../src/raft/input.ts'
import type { AppendEntries, Message } from '../../../src/raft/message.ts'
import type { RaftState } from '../../../src/raft/state.ts'
import { isSameData } from '../same-data.ts'
import type { History, ObservedMember } from './checks.ts'
import { imageTermAt, membersAfter, namingIn, prefixAt } from './log-image.ts'
import type { LogImage } from './log-image.ts'
import { votesOf } from '../../../src/raft/roles.ts'

/** What one voter disk has sent to a process in one term. */
interface Responses {
  hasVoted: boolean
  matchIndex: number
  round: number
  /** The step that created the newest append to which the disk has responded. */
  causeStep: number
}

const noResponses: Readonly<Responses> = { hasVoted: false, matchIndex: 0, round: 0, causeStep: 0 }

/** What one process has received in one term. */
interface TermRecord {
  readonly term: Term
  readonly responses: Map<DiskId, Responses>
  /** The step that created the newest of the received appends, and their highest heartbeat round. */
  appendStep: number
  round: number
  /** The index up to which appends have shown that the log equals the leader's, and the highest commit index in them. */
  verifiedIndex: number
  leaderCommit: number
  /** Identifies the log that the process has described in its own vote requests. */
  campaignLog: number | null
}

interface Read {
  readonly step: number
  /** The lowest index with which a leader has confirmed the read. */
  index: number
}

export class Evidence {
  readonly #history: History
  /** Numbers the steps of all members. */
  #step = 0
  #input: Input = { kind: 'tick', now: 0 }
  readonly #records = new Map<RaftState, TermRecord>()
  /** For an append, the step that created it. For a response, that of the newest append that its sender had received. */
  readonly #causes = new Map<Message, number>()
  readonly #reads = new Map<number, Read>()

  constructor(history: History) {
    this.#history = history
  }

  beforeStep(member: ObservedMember, input: Input): void {
    this.#step++
    this.#input = input
    if (input.kind === 'read') this.#reads.set(input.id, { step: this.#step, index: Infinity })
    if (input.kind === 'message' && input.message.term >= member.state.currentTerm) this.#receive(member, input)
  }

  /** Called once the member's log reflects the effect. */
  afterEffect(member: ObservedMember, effect: Effect): void {
    const isLeader = member.state.role.kind === 'leader'
    switch (effect.kind) {
      case 'send':
        return this.#checkMessage(member, effect)
      case 'roleChanged':
        if (isLeader && this.#input.kind !== 'transferLeadership') this.#checkElection(member)
        return
      case 'readReady':
        if (isLeader) this.#confirmRead(member, effect.id, effect.index)
        return assert(
          effect.index >= (this.#reads.get(effect.id)?.index ?? Infinity),
          () => `33: ${member.id} serves read ${effect.id} at ${effect.index}, which no leader has confirmed`,
        )
      case 'persist':
        if (isLeader) for (const entry of effect.entries) this.#checkChange(member, entry)
        return
      case 'storeVoterSince':
        return this.#checkVoterStatus(member, effect.since)
      default:
        return
    }
  }

  afterStep(member: ObservedMember, effects: readonly Effect[], commitBefore: Index): void {
    const { state } = member
    if (state.hasState && effects.some(mayChangeMembers)) this.#checkConfigurations(member)
    if (state.commitIndex > commitBefore) this.#checkCommit(member)
    if (state.role.kind !== 'follower' && this.#input.kind !== 'tick') this.#checkTallies(member)
  }

  /** A wrong tally leads to a wrong decision only if it happens to complete a quorum. */
  #checkTallies({ id, state, log }: ObservedMember): void {
    const { role } = state
    const record = this.#recordOf(state)
    assert(
      votesOf(role) === null || record.campaignLog === null || record.campaignLog === nameOf(log),
      () => `33: ${id} counts votes for a log that it no longer has`,
    )
    for (const { id: peer, diskId } of state.configuration) {
      if (peer === id) continue
      const { hasVoted, matchIndex, round } = record.responses.get(diskId) ?? noResponses
      const progress = role.kind === 'leader' ? role.progress.get(peer) : undefined
      const isBacked =
        progress === undefined
          ? hasVoted || votesOf(role)?.has(peer) !== true
          : progress.voterMatchIndex <= matchIndex && progress.roundAnswered <= round
      assert(isBacked, () => `33: ${id} counts a response that ${peer} has not given in term ${state.currentTerm}`)
    }
  }

  #receive(member: ObservedMember, { from, voter, message }: Received): void {
    const { state, log } = member
    if (message.kind === 'appendEntries') return this.#receiveAppend(member, message)
    const isResponse =
      message.kind === 'appendAccepted' || message.kind === 'appendRejected' || message.kind === 'requestVoteResponse'
    if (!isResponse || voter === null || message.term !== state.currentTerm) return
    // A disk that was reinstated without knowing it is no voter (H28). A trimmed entry is committed, and needs no proof.
    const naming = namingIn(log, from)
    if (naming > log.start && voter.since < naming) return
    const record = this.#recordOf(state)
    const responses = record.responses.get(voter.disk) ?? { ...noResponses }
    record.responses.set(voter.disk, responses)
    responses.causeStep = Math.max(responses.causeStep, this.#causes.get(message) ?? 0)
    if (message.kind === 'requestVoteResponse') responses.hasVoted ||= message.granted
    else responses.round = Math.max(responses.round, message.round)
    if (message.kind === 'appendAccepted') responses.matchIndex = Math.max(responses.matchIndex, message.matchIndex)
  }

  #receiveAppend({ state, log }: ObservedMember, append: AppendEntries): void {
    const record = this.#recordOf(state, append.term)
    record.appendStep = Math.max(record.appendStep, this.#causes.get(append) ?? 0)
    record.round = Math.max(record.round, append.round)
    record.leaderCommit = Math.max(record.leaderCommit, append.leaderCommit)
    if (imageTermAt(log, append.prevLogIndex) === append.prevLogTerm)
      record.verifiedIndex = Math.max(record.verifiedIndex, append.prevLogIndex + append.entries.length)
  }

  #checkMessage(member: ObservedMember, { to, message }: Send): void {
    const { id, state, log } = member
    switch (message.kind) {
      case 'appendEntries':
        this.#causes.set(message, this.#step)
        return assert(
          message.leaderCommit <= state.commitIndex && imageTermAt(log, message.prevLogIndex) === message.prevLogTerm,
          () => `33: ${id} sends ${to} an append that misstates its log or its commit index`,
        )
      case 'appendAccepted':
      case 'appendRejected': {
        const { appendStep, round, verifiedIndex } = this.#recordOf(state)
        this.#causes.set(message, appendStep)
        assert(message.round <= round, () => `33: ${id} responds to a round that no append of term ${message.term} had`)
        return assert(
          message.kind === 'appendRejected' || message.matchIndex <= Math.max(verifiedIndex, state.commitIndex),
          () => `33: ${id} acknowledges entries that no append of term ${message.term} has verified`,
        )
      }
      case 'requestVote':
        this.#recordOf(state).campaignLog = nameOf(log)
        return assert(
          message.lastLogIndex === log.entries.length && message.lastLogTerm === (log.entries.at(-1)?.term ?? 0),
          () => `33: ${id} requests a vote with another log than its own`,
        )
      case 'requestVoteResponse':
        if (message.granted) this.#checkVote(member, to, message.term)
        return
      case 'readIndexResponse':
        if (message.index !== null) this.#confirmRead(member, message.id, message.index)
        return
      default:
        return
    }
  }

  /** §5.4.1: a vote responds to a request of its term, from a candidate whose log is at least as up to date. */
  #checkVote({ id, log }: ObservedMember, candidate: NodeId, term: Term): void {
    const request = this.#input.kind === 'message' && this.#input.from === candidate ? this.#input.message : null
    assert(
      request?.kind === 'requestVote' && request.term === term,
      () => `33: ${id} votes for ${candidate} in term ${term} without a request`,
    )
    const lastTerm = log.entries.at(-1)?.term ?? asTerm(0)
    const isUpToDate =
      request.lastLogTerm === lastTerm ? request.lastLogIndex >= log.entries.length : request.lastLogTerm > lastTerm
    assert(isUpToDate, () => `33: ${id} votes in term ${term} for ${candidate}, whose log is behind its own`)
  }

  #checkElection(member: ObservedMember): void {
    const { id, state, disk } = member
    const isOwnVoteStored = disk.hardState.currentTerm === state.currentTerm && disk.hardState.votedFor === id
    assert(
      this.#hasQuorum(member, isOwnVoteStored, ({ hasVoted }) => hasVoted),
      () => `33: ${id} leads term ${state.currentTerm} without the votes of a quorum`,
    )
  }

  /** A leader commits what a quorum has acknowledged. Another member commits what an append or a snapshot has proven. */
  #checkCommit(member: ObservedMember): void {
    const { id, state, log, disk } = member
    const index = state.commitIndex
    if (state.role.kind === 'leader') {
      const isOnOwnDisk = prefixAt(disk.log, index) === prefixAt(log, index)
      return assert(
        this.#hasQuorum(member, isOnOwnDisk, ({ matchIndex }) => matchIndex >= index),
        () => `33: ${id} commits entry ${index} without the acknowledgments of a quorum`,
      )
    }
    const { verifiedIndex, leaderCommit } = this.#recordOf(state)
    assert(
      index <= log.start || index <= Math.min(verifiedIndex, leaderCommit),
      () => `33: ${id} commits entry ${index}, which no append of term ${state.currentTerm} has shown to be committed`,
    )
  }

  /** Thesis §6.4: the index includes an entry of the leader's term, and a quorum has responded to later appends. */
  #confirmRead(leader: ObservedMember, id: number, index: Index): void {
    const read = this.#reads.get(id)
    assert(
      read !== undefined && this.#hasQuorum(leader, true, ({ causeStep }) => causeStep >= read.step),
      () =>
        `33: ${leader.id} confirms read ${id}, but no quorum has responded to appends that were sent after it began`,
    )
    assert(
      imageTermAt(leader.log, index) === leader.state.currentTerm,
      () => `33: ${leader.id} confirms read ${id} at ${index}, which is no entry of its term`,
    )
    read.index = Math.min(read.index, index)
  }

  /** Thesis §4.1: a leader changes members only after it has committed all earlier changes and an entry of its term. */
  #checkChange({ id, state, log }: ObservedMember, entry: Entry): void {
    if (!changesMembers(entry)) return
    const isAnotherPending = log.entries.slice(state.commitIndex, entry.index - 1).some(changesMembers)
    assert(
      !isAnotherPending && imageTermAt(log, state.commitIndex) === state.currentTerm,
      () => `33: ${id} changes the members in entry ${entry.index} before it knows which change was the last`,
    )
  }

  /** H28: a disk becomes a voter only through a committed entry that it has stored. */
  #checkVoterStatus({ id, disk }: ObservedMember, since: Index): void {
    const { committedLog, initialMembers } = this.#history
    const isStored = since <= committedLog.entries.length && prefixAt(disk.log, since) === prefixAt(committedLog, since)
    const members = membersAfter(committedLog.entries.slice(0, since), initialMembers)
    assert(
      isStored && members.some(({ diskId }) => diskId === disk.diskId),
      () =>
        `33: ${id} becomes a voter through entry ${since}, which is not committed, not stored, or names another disk`,
    )
  }

  /** The newest configuration decides all quorums, and a truncation can bring the committed one back. */
  #checkConfigurations({ id, state, log }: ObservedMember): void {
    assert(
      isSameData(state.configuration, this.#membersAfter(log.entries)) &&
        isSameData(committedConfiguration(state), this.#membersAfter(log.entries.slice(0, state.commitIndex))),
      () => `33: ${id} uses a configuration that its log does not have`,
    )
  }

  #hasQuorum(member: ObservedMember, countsItself: boolean, counts: (responses: Responses) => boolean): boolean {
    const record = this.#recordOf(member.state)
    const voters = this.#membersAfter(member.log.entries).filter(({ isLearner }) => !isLearner)
    const supporters = voters.filter(({ diskId }) => {
      const responses = record.responses.get(diskId)
      return diskId === member.disk.diskId ? countsItself : responses !== undefined && counts(responses)
    })
    return supporters.length * 2 > voters.length
  }

  #membersAfter(entries: readonly Entry[]): Configuration {
    return membersAfter(entries, this.#history.initialMembers)
  }

  /** Evidence survives neither its process nor its term. */
  #recordOf(state: RaftState, term = state.currentTerm): TermRecord {
    const known = this.#records.get(state)
    if (known?.term === term) return known
    const record: TermRecord = {
      term,
      responses: new Map(),
      appendStep: 0,
      round: 0,
      verifiedIndex: 0,
      leaderCommit: 0,
      campaignLog: null,
    }
    this.#records.set(state, record)
    return record
  }
}

function nameOf(log: LogImage): number | null {
  return prefixAt(log, asIndex(log.entries.length))
}

function changesMembers({ note }: Entry): boolean {
  return note?.kind === 'membersChanged' || note?.kind === 'memberReplaced'
}

/** A change of role is included, because the first one of a process shows which configuration it has loaded. */
function mayChangeMembers(effect: Effect): boolean {
  if (effect.kind !== 'persist') return effect.kind === 'installSnapshot' || effect.kind === 'roleChanged'
  return effect.truncateFrom !== null || effect.trimTo !== null || effect.entries.some(changesMembers)
}
