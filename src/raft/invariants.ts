// Asserts the invariants of a single member's state and steps (C02, C08, C09, C12, C13 and C15 of test/FAILURE-MODES.md).
// `checkTransition` is cheap and runs in production. `checkState` walks the whole state and runs after every step in
// tests and in the simulator. The simulator also checks cross-member invariants: election safety and log matching.
import { assert } from '../base/assert.ts'
import type { Index, NodeId, Term } from '../base/ids.ts'
import { configurationAt, votersOf } from './configuration.ts'
import { entryBytes, lastTerm, termAt, windowFirst } from './log.ts'
import type { Log } from './log.ts'
import { votesOf } from './roles.ts'
import { isVoter, proofOf } from './voter-disks.ts'
import type { Follower, Leader, RaftState, Role } from './state.ts'

/** The fields that `checkTransition` compares before and after a step. */
export interface Summary {
  readonly term: Term
  readonly votedFor: NodeId | null
  readonly leaderOfTerm: NodeId | null
  readonly role: Role['kind']
  readonly leader: NodeId | null
  readonly commitIndex: Index
  readonly appliedIndex: Index
  readonly lastIndex: Index
  readonly startIndex: Index
  /** Whether the member is a voter and has an intact state machine. */
  readonly mayCampaign: boolean
  /** Whether the member has campaigned in this term, and still counts votes. */
  readonly isCampaigning: boolean
}

export function summarize(state: RaftState): Summary {
  const { role } = state
  const leader = role.kind === 'leader' ? state.self : role.kind === 'follower' ? role.leader : null
  return {
    term: state.currentTerm,
    votedFor: state.votedFor,
    leaderOfTerm: state.leaderOfTerm,
    role: role.kind,
    leader,
    commitIndex: state.commitIndex,
    appliedIndex: state.appliedIndex,
    lastIndex: state.log.lastIndex,
    startIndex: state.log.start.index,
    mayCampaign: isVoter(state) && state.hasState,
    isCampaigning: votesOf(role) !== null,
  }
}

export function checkTransition(before: Summary, after: Summary): void {
  assert(after.term >= before.term, 'the term never decreases')
  assert(after.commitIndex >= before.commitIndex, 'the commit index never decreases')
  assert(after.appliedIndex >= before.appliedIndex, 'the applied index never decreases')
  assert(after.appliedIndex <= after.commitIndex, 'only committed entries are applied')
  assert(after.commitIndex <= after.lastIndex, 'only entries of the log are committed')
  assert(after.lastIndex >= before.commitIndex, 'committed entries are never dropped')
  assert(after.startIndex >= before.startIndex, 'the start of the log never decreases')
  assert(after.startIndex <= after.appliedIndex, 'only applied entries are trimmed')
  assert(after.role === 'follower' || after.mayCampaign, 'only a voter with a state machine campaigns or leads')
  if (after.term !== before.term) return
  assert(before.votedFor === null || after.votedFor === before.votedFor, 'a vote is given once in a term')
  assert(before.leaderOfTerm === null || after.leaderOfTerm === before.leaderOfTerm, 'one leader in a term')
  if (before.role === 'leader') {
    assert(after.role === 'leader' || after.role === 'follower', 'a leader campaigns only in a later term')
    assert(after.lastIndex >= before.lastIndex, 'a leader never drops entries of its own log')
  } else if (after.role === 'leader') {
    assert(before.isCampaigning, 'only a candidate becomes leader')
  }
}

export function checkState(state: RaftState): void {
  checkStateExceptLog(state)
  checkLog(state.log)
}

/** `checkState` without `checkLog`, which is the slowest check and covers the data that changes least. */
export function checkStateExceptLog(state: RaftState): void {
  const { log, durability } = state
  assert(state.appliedIndex <= state.commitIndex, 'only committed entries are applied')
  assert(state.commitIndex <= log.lastIndex, 'only entries of the log are committed')
  assert(durability.durableIndex <= log.lastIndex, 'only entries of the log are durable')
  assert(lastTerm(log) <= state.currentTerm, 'no entry is of a term that has not begun')
  assert(windowFirst(log) > log.start.index, 'the window lies in the log')
  const safe = Math.max(durability.durableIndex, log.start.index)
  assert(windowFirst(log) <= safe + 1, 'entries that are not durable are in memory')
  checkChanges(state)
  const proof = proofOf(state)
  const isKnown = proof?.disk === state.voterProof?.disk && proof?.since === state.voterProof?.since
  assert(isKnown, 'a member knows whether it is a voter')
  checkUnsynced(state)
  if (state.role.kind === 'leader') checkLeader(state, state.role)
  if (state.role.kind === 'follower') checkFollower(state, state.role)
  const { leader } = summarize(state)
  assert(leader === null || leader === state.leaderOfTerm, 'the followed leader is the leader of the term')
  if (state.role.kind === 'candidate') assert(state.votedFor === state.self, 'a candidate has voted for itself')
}

/** Checks that the log's window, term spans and counters are consistent. */
export function checkLog(log: Log): void {
  let bytes = 0
  let before = null
  for (const entry of log.window) {
    bytes += entryBytes(entry)
    if (before !== null) {
      assert(entry.index === before.index + 1, 'entries have no holes')
      assert(entry.term >= before.term, 'terms do not decrease along the log')
      assert(entry.time >= before.time, 'cluster time does not decrease along the log')
    }
    before = entry
  }
  assert(bytes === log.windowBytes, 'the bytes of the window are counted')
  assert(before === null || (before.index === log.lastIndex && before.time === log.lastTime), 'the window ends the log')
  const begins = log.spans[0]?.firstIndex === (log.lastIndex === log.start.index ? undefined : log.start.index + 1)
  assert(begins, 'the first span begins the log')
  assert((log.spans[0]?.term ?? log.start.term) >= log.start.term, 'terms do not decrease after the start')
  for (const [position, span] of log.spans.entries()) {
    const next = log.spans[position + 1]
    assert(next === undefined || (next.firstIndex > span.firstIndex && next.term > span.term), 'spans ascend')
  }
  for (const { index, term } of log.window)
    assert(termAt(log, index) === term, 'entries are of the terms that the spans say')
}

function checkChanges(state: RaftState): void {
  const { log, role, commitIndex } = state
  let before = log.start.index
  for (const { index } of log.changes) {
    assert(index > before && index <= log.lastIndex, 'changes of members are entries of the log, in order')
    before = index
  }
  const voters = votersOf(configurationAt(state, log.lastIndex))
  assert(voters.join() === state.voters.join(), 'the voters are those of the newest configuration in the log')
  // A new leader does not know yet which of several changes were committed.
  if (role.kind !== 'leader' || commitIndex < role.termStart) return
  const uncommitted = log.changes.filter(({ index }) => index > commitIndex).length
  assert(uncommitted <= 1, 'one member changes at a time')
}

function checkUnsynced({ durability, log }: RaftState): void {
  const first = durability.unsynced[0]
  const durableEnd = first === undefined ? log.lastIndex : first.firstIndex - 1
  assert(durability.durableIndex === durableEnd, 'durableIndex ends before the first unsynced span')
  for (const [position, span] of durability.unsynced.entries()) {
    assert(span.writeNumber > durability.doneWrite && span.firstIndex <= log.lastIndex, 'an unsynced span is under way')
    const next = durability.unsynced[position + 1]
    assert(
      next === undefined || (next.firstIndex > span.firstIndex && next.writeNumber > span.writeNumber),
      'unsynced spans ascend',
    )
  }
}

function checkFollower({ log, durability }: RaftState, follower: Follower): void {
  const { verifiedIndex, acknowledgedIndex } = follower
  assert(verifiedIndex <= log.lastIndex, 'what is verified is in the log')
  const isJustified = acknowledgedIndex <= Math.min(verifiedIndex, durability.durableIndex)
  assert(isJustified, 'a follower acknowledges what is verified and durable')
}

function checkLeader(state: RaftState, leader: Leader): void {
  assert(state.votedFor === state.self, 'a leader has voted for itself')
  assert(leader.termStart <= state.log.lastIndex, 'the no-op of the term is in the log')
  assert(leader.clock.time <= Math.max(leader.clock.limit, state.log.lastTime), 'cluster time keeps to its limit')
  const others = state.members.filter((member) => member !== state.self)
  const knowsAll = others.length === leader.progress.size && others.every((member) => leader.progress.has(member))
  assert(knowsAll, 'a leader sends to all other members, and to nobody else')
  const { window } = state.log
  let uncommitted = 0
  for (let position = window.length - 1; position >= 0; position--) {
    const entry = window[position]
    if (entry === undefined || entry.index < leader.termStart || entry.index <= state.commitIndex) break
    uncommitted += entryBytes(entry)
  }
  assert(leader.uncommittedBytes === uncommitted, 'uncommitted bytes are counted')
  for (const progress of leader.progress.values()) {
    assert(progress.matchIndex < progress.nextIndex, 'match is below next')
    assert(progress.matchIndex <= state.log.lastIndex, 'match lies in the log')
    assert(progress.nextIndex <= state.log.lastIndex + 1, 'nextIndex is at most lastIndex + 1')
    let inflight = 0
    for (const append of progress.inflight) inflight += append.bytes
    assert(inflight === progress.inflightBytes, 'bytes in flight are counted')
    assert(progress.mode === 'probe' || progress.probe === null, 'only probe mode has a pending probe')
    assert(progress.mode === 'replicate' || progress.inflight.length === 0, 'a probe has no pipeline')
    assert(progress.mode !== 'snapshot' || progress.load === null, 'a member awaiting a snapshot has no pending load')
    assert(progress.voterMatchIndex <= progress.matchIndex, 'voterMatchIndex never exceeds matchIndex')
    assert(progress.roundAnswered <= leader.rounds.current, 'only rounds that began are answered')
  }
}
