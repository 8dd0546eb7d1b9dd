// The follower's side of AppendEntries (Figure 2, "Receiver implementation"; §5.3): it follows the sender, appends the
// entries that it lacks, and commits what the leader has committed.
//
// A follower acknowledges only entries that are on its disk, once per completed write. It responds to a new heartbeat
// round immediately with its current durable index, so a slow disk delays commits but never looks like a lost
// connection. An empty append in a round that was already acknowledged only updates the commit index and gets no
// response.
import { assert } from '../base/assert.ts'
import { asIndex } from '../base/ids.ts'
import type { Index, NodeId, Term } from '../base/ids.ts'
import { commitUpTo } from './commit.ts'
import { persistEntries, send } from './durability.ts'
import type { Effect } from './effect.ts'
import type { Entry } from './entry.ts'
import { append, lastIndexNotAbove, replaceFrom, termAt } from './log.ts'
import { updateMembers } from './voter-disks.ts'
import type { AppendEntries } from './message.ts'
import { becomeFollower, drawElectionTimeout } from './roles.ts'
import type { Follower, RaftState } from './state.ts'

/** `message` is of the current term. */
export function onAppendEntries(state: RaftState, from: NodeId, message: AppendEntries, effects: Effect[]): void {
  const isNewRound = message.round > state.lastHeartbeatRound
  const follower = follow(state, from, message.round)
  if (follower === null) return
  follower.leaderCommit = asIndex(Math.max(follower.leaderCommit, message.leaderCommit))
  if (!hasEntry(state, message.prevLogIndex, message.prevLogTerm)) {
    // The start of our log is committed, so it is a safe fallback hint: the leader has that entry, or has trimmed it.
    const hint = lastIndexNotAbove(state.log, message.prevLogIndex, message.prevLogTerm) ?? state.log.start
    const { currentTerm: term, lastHeartbeatRound: round } = state
    send(state, effects, from, {
      kind: 'appendRejected',
      term,
      round,
      rejectedIndex: message.prevLogIndex,
      hintIndex: hint.index,
      hintTerm: hint.term,
    })
    return
  }
  appendMissing(state, message.entries, effects)
  // Our log is verified only up to the last entry sent: later entries may be from another term (B20, B30). It is always
  // verified up to its start, because the leader has every committed entry.
  const verified = asIndex(Math.max(message.prevLogIndex + message.entries.length, state.log.start.index))
  follower.verifiedIndex = asIndex(Math.max(follower.verifiedIndex, verified))
  commitUpTo(state, asIndex(Math.min(follower.leaderCommit, follower.verifiedIndex)), effects)
  // Respond to a new round immediately, however slow our disk is (H35). Also respond if the entries are already
  // durable: the leader resent them because our response was lost. Other entries are acknowledged once written.
  const isRepeated = message.entries.length > 0 && state.durability.durableIndex >= verified
  if (isNewRound || isRepeated || durableMatch(state, follower) > follower.acknowledgedIndex) {
    acknowledge(state, follower, from, effects)
  }
}

/** After a completed write, reports our new durable match index to the leader. */
export function acknowledgeStored(state: RaftState, effects: Effect[]): void {
  const { role } = state
  if (role.kind !== 'follower' || role.leader === null) return
  if (durableMatch(state, role) > role.acknowledgedIndex) acknowledge(state, role, role.leader, effects)
}

function acknowledge(state: RaftState, follower: Follower, leader: NodeId, effects: Effect[]): void {
  const { currentTerm: term, lastHeartbeatRound: round } = state
  follower.acknowledgedIndex = durableMatch(state, follower)
  send(state, effects, leader, { kind: 'appendAccepted', term, round, matchIndex: follower.acknowledgedIndex })
}

function durableMatch(state: RaftState, follower: Follower): Index {
  return asIndex(Math.min(follower.verifiedIndex, state.durability.durableIndex))
}

/** Accepts the sender as leader of the current term. Returns our follower role, or null for a replay to ignore. */
function follow(state: RaftState, from: NodeId, round: number): Follower | null {
  const { role, currentTerm, leaderOfTerm } = state
  assert(
    leaderOfTerm === null || leaderOfTerm === from,
    () => `two leaders in term ${currentTerm}: ${from} and ${leaderOfTerm}`,
  )
  const isNewRound = round > state.lastHeartbeatRound
  if (role.kind !== 'follower' || role.leader === null) {
    // A replayed heartbeat round must not make us follow a leader that we know to be dead.
    if (!isNewRound) return null
    state.lastHeartbeatRound = round
    return becomeFollower(state, from)
  }
  if (isNewRound) {
    state.lastHeartbeatRound = round
    role.leaderHeardAt = state.now
    role.electionDeadline = state.now + drawElectionTimeout(state)
  }
  return role
}

/** §5.3: whether our log has this entry. Committed entries always match, by leader completeness (§5.4.3). */
function hasEntry(state: RaftState, index: Index, term: Term): boolean {
  const ours = termAt(state.log, index)
  if (index > state.commitIndex) return ours === term
  assert(ours === null || ours === term, () => `committed entry ${index} differs from the leader's`)
  return true
}

/**
 * Appends the entries that we lack. Truncates only from the first conflict, because matching entries may be committed
 * (B25, B26).
 */
function appendMissing(state: RaftState, entries: readonly Entry[], effects: Effect[]): void {
  const { log } = state
  const lacking = entries.findIndex(({ index, term }) => !hasEntry(state, index, term))
  if (lacking < 0) return
  const fresh = lacking === 0 ? entries : entries.slice(lacking)
  const replaced = (fresh[0]?.index ?? Infinity) <= log.lastIndex
  const changesBefore = log.changes.length
  if (replaced) replaceFrom(log, fresh)
  else append(log, fresh)
  if (replaced || log.changes.length > changesBefore) updateMembers(state)
  persistEntries(state, effects, { entries: fresh, replaced })
}
