// The leader's side of log replication (§5.3): sending appends, and finding each follower's match point from its
// responses. The follower's side is in follower.ts.
import { assert } from '../base/assert.ts'
import { asIndex } from '../base/ids.ts'
import type { Index, NodeId } from '../base/ids.ts'
import { advanceCommit } from './commit.ts'
import { send } from './durability.ts'
import type { Effect } from './effect.ts'
import type { Entry } from './entry.ts'
import { entryBytes, lastIndexNotAbove, termAt, windowFirst, windowSlice } from './log.ts'
import { isFromVoter } from './voter-disks.ts'
import type { AppendAccepted, AppendRejected, Message, Sender } from './message.ts'
import { loadOldEntries } from './entry-loading.ts'
import { acknowledged, appendSent, hasRoom, probeFrom } from './progress.ts'
import type { Progress } from './progress.ts'
import { assignReads, confirmReads, readsNeedRound } from './reads.ts'
import { beginRound, roundStartedAt } from './rounds.ts'
import { sendSnapshotIfNeeded } from './snapshot.ts'
import type { Leader, RaftState } from './state.ts'
import { sendTimeoutNowIfCaughtUp } from './transfer.ts'

/** Sends each member whatever is due: new entries, a new commit index, or a heartbeat round. */
export function replicate(state: RaftState, leader: Leader, effects: Effect[]): void {
  const heartbeat = state.now >= leader.heartbeatDueAt
  if (heartbeat || readsNeedRound(state, leader)) {
    beginRound(leader.rounds, state.now, 2 * state.options.electionTimeoutMaxMs)
    leader.heartbeatDueAt = state.now + state.options.heartbeatMs
    assignReads(state, leader)
    // A single-node cluster confirms reads without waiting for responses.
    confirmReads(state, leader, effects)
  }
  for (const [member, progress] of leader.progress) {
    // A lost probe is repeated with the next heartbeat, not sooner.
    if (heartbeat) progress.probe = null
    sendSnapshotIfNeeded(state, { member, progress }, effects)
    sendEntries(state, leader, { member, progress }, effects)
    if (progress.roundSent < leader.rounds.current || progress.commitSent < commitToSend(state, progress)) {
      sendAppend(state, leader, { member, progress, entries: [] }, effects)
    }
  }
}

/** The commit index that the member must be sent now. */
function commitToSend({ options, commitIndex }: RaftState, { commitAwaited }: Progress): Index {
  return options.notifyCommit === 'always' ? commitIndex : asIndex(Math.min(commitIndex, commitAwaited))
}

interface Recipient {
  readonly member: NodeId
  readonly progress: Progress
}

function sendEntries(state: RaftState, leader: Leader, { member, progress }: Recipient, effects: Effect[]): void {
  // A learner gets only committed entries. With a better log than all live voters it could not lead, yet would deny its
  // vote to a candidate whose log has its promotion (script `learner-ahead-of-the-voters`).
  const to = state.voters.includes(member) ? state.log.lastIndex : state.commitIndex
  while (progress.nextIndex <= to && hasRoom(progress, state.options)) {
    if (progress.nextIndex < windowFirst(state.log)) {
      progress.load = loadOldEntries(state, { from: progress.nextIndex, to }, effects)
      return
    }
    const bytesMax = state.options.appendBytesMax
    const entries = windowSlice(state.log, { from: progress.nextIndex, to, bytesMax })
    sendAppend(state, leader, { member, progress, entries }, effects)
  }
}

function sendAppend(
  state: RaftState,
  leader: Leader,
  append: Recipient & { readonly entries: readonly Entry[] },
  effects: Effect[],
): void {
  const { member, progress, entries } = append
  const prevLogIndex = progress.mode === 'snapshot' ? knownMatchIndex(state, progress) : asIndex(progress.nextIndex - 1)
  const prevLogTerm = termAt(state.log, prevLogIndex)
  assert(prevLogTerm !== null, () => `entry ${prevLogIndex} before an append is not in the log`)
  send(state, effects, member, {
    kind: 'appendEntries',
    term: state.currentTerm,
    prevLogIndex,
    prevLogTerm,
    entries,
    leaderCommit: state.commitIndex,
    round: leader.rounds.current,
  })
  progress.roundSent = leader.rounds.current
  progress.commitSent = state.commitIndex
  let bytes = 0
  for (const entry of entries) bytes += entryBytes(entry)
  appendSent(progress, { lastIndex: asIndex(prevLogIndex + entries.length), bytes })
}

/** The prevLogIndex for heartbeats to a member awaiting a snapshot: its match index, or 0, which always matches. */
function knownMatchIndex({ log }: RaftState, { matchIndex }: Progress): Index {
  return matchIndex >= log.start.index ? matchIndex : asIndex(0)
}

/** Sends entries that the shell has read from disk to the member that needs them. */
export function entriesToSendLoaded(
  state: RaftState,
  load: number,
  entries: readonly Entry[],
  effects: Effect[],
): void {
  if (state.role.kind !== 'leader') return
  for (const [member, progress] of state.role.progress) {
    if (progress.load !== load) continue
    progress.load = null
    if (entries[0]?.index === progress.nextIndex) sendAppend(state, state.role, { member, progress, entries }, effects)
  }
}

export function onCommitAwaited(state: RaftState, by: NodeId, index: Index): void {
  const progress = state.role.kind === 'leader' ? state.role.progress.get(by) : undefined
  if (progress !== undefined) progress.commitAwaited = asIndex(Math.max(progress.commitAwaited, index))
}

/** Handles an acknowledgment that the member's durable log matches ours up to `matchIndex`. */
export function onAppendAccepted(
  state: RaftState,
  { from, voter }: Sender,
  message: AppendAccepted,
  effects: Effect[],
): void {
  if (state.role.kind !== 'leader') return
  const leader = state.role
  const progress = leader.progress.get(from)
  if (progress === undefined || message.matchIndex > state.log.lastIndex) return
  acknowledged(progress, message.matchIndex)
  // A member without a confirmed voter disk receives entries, but its responses count for neither commits nor reads.
  if (!isFromVoter(state, from, voter)) return
  noteRoundAnswered(leader, progress, message.round)
  progress.voterMatchIndex = asIndex(Math.max(progress.voterMatchIndex, message.matchIndex))
  advanceCommit(state, leader, effects)
  confirmReads(state, leader, effects)
  sendTimeoutNowIfCaughtUp(state, leader, effects)
}

/**
 * Whether this acknowledgment can wait until the next message arrives. In a three-member cluster, the slowest member
 * usually acknowledges an entry that is already committed, and nothing depends on that.
 */
export function isLateAcknowledgement(
  { role, currentTerm, commitIndex, log }: RaftState,
  message: Message,
  from: NodeId,
): boolean {
  if (role.kind !== 'leader' || message.kind !== 'appendAccepted' || message.term !== currentTerm) return false
  const progress = role.progress.get(from)
  const hasAll = progress !== undefined && progress.mode === 'replicate' && progress.nextIndex > log.lastIndex
  const { waiting, confirming } = role.reads
  const hasReads = waiting.length > 0 || confirming.length > 0
  return hasAll && message.matchIndex <= commitIndex && !hasReads && role.transfer === null
}

/** Counts a response toward both reads and check-quorum. */
function noteRoundAnswered(leader: Leader, progress: Progress, round: number): void {
  if (round <= progress.roundAnswered || round > leader.rounds.current) return
  progress.roundAnswered = round
  progress.contactAt = Math.max(progress.contactAt, roundStartedAt(leader.rounds, round))
}

/** Handles a failed consistency check at `rejectedIndex` by backing up a whole term at a time. */
export function onAppendRejected(
  state: RaftState,
  { from, voter }: Sender,
  message: AppendRejected,
  effects: Effect[],
): void {
  if (state.role.kind !== 'leader') return
  const leader = state.role
  const progress = leader.progress.get(from)
  if (progress === undefined) return
  // The rejection of an append that we sent in an earlier term says nothing about the member's log.
  if (message.round === 0) return
  if (isFromVoter(state, from, voter)) noteRoundAnswered(leader, progress, message.round)
  confirmReads(state, leader, effects)
  if (progress.mode === 'snapshot') return
  // Ignore stale rejections: those of an older probe, and those at or below the match index (B31, B32).
  const isCurrent =
    progress.mode === 'probe'
      ? message.rejectedIndex === progress.nextIndex - 1
      : message.rejectedIndex > progress.matchIndex && message.rejectedIndex < progress.nextIndex
  if (!isCurrent) return
  const agreed = lastIndexNotAbove(state.log, message.hintIndex, message.hintTerm)
  // If the match point was trimmed from our log, the next tick sends the member a snapshot.
  probeFrom(progress, asIndex(Math.max(progress.matchIndex, agreed?.index ?? 0) + 1))
}

export function onPeerConnected(state: RaftState, peer: NodeId, restarted: boolean): void {
  if (state.role.kind !== 'leader') return
  const progress = state.role.progress.get(peer)
  if (progress === undefined) return
  if (restarted) {
    progress.matchIndex = asIndex(0)
    progress.voterMatchIndex = asIndex(0)
  }
  // Probe from the last match index; a rejection corrects a wrong guess. If that index was trimmed, probe from the
  // log's end, because the member may have received a snapshot since.
  const isKnown = !restarted && progress.matchIndex >= state.log.start.index
  probeFrom(progress, asIndex((isKnown ? progress.matchIndex : state.log.lastIndex) + 1))
}
