// The entry point of the Raft core: one input in, effects out. It applies the rules common to all roles: advance time,
// compare a message's term with ours (§5.1), then dispatch the input. `step` is synchronous and drops malformed
// messages. It throws only on a safety violation (two leaders in a term, a conflicting committed entry), because
// continuing would make that worse.
import { unreachable } from '../base/assert.ts'
import { asIndex, asTerm } from '../base/ids.ts'
import { stepClock } from './cluster-time.ts'
import { advanceCommit, entriesToApplyLoaded } from './commit.ts'
import { send, writeCompleted } from './durability.ts'
import type { Effect } from './effect.ts'
import {
  checkQuorum,
  hearsLeader,
  onPeerGone,
  onPreVote,
  onPreVoteResponse,
  onRequestVote,
  onRequestVoteResponse,
  onVoteStored,
  tickElection,
} from './election.ts'
import { acknowledgeStored, onAppendEntries } from './follower.ts'
import type { EntriesLoaded, Input, Persisted, Received } from './input.ts'
import { checkTransition, summarize } from './invariants.ts'
import { changeMembers } from './member-changes.ts'
import type { Message, Sender } from './message.ts'
import { propose } from './propose.ts'
import { onReadIndex, onReadIndexResponse, read } from './reads.ts'
import {
  entriesToSendLoaded,
  onAppendAccepted,
  onAppendRejected,
  onCommitAwaited,
  onPeerConnected,
  replicate,
} from './replication.ts'
import { onVoterSinceStored, replaceMember, storeVoterSince } from './disk-replacement.ts'
import { enterTerm } from './roles.ts'
import { onSnapshotEnded, onSnapshotReceived, trimLog } from './snapshot.ts'
import type { RaftState } from './state.ts'
import { onSuccessorChosen, onTimeoutNow, tickTransfer, transferLeadership } from './transfer.ts'

/** Processes one input and returns the effects to perform, in order. No other code may change `state`. */
export function step(state: RaftState, input: Input): readonly Effect[] {
  const effects: Effect[] = []
  const before = summarize(state)
  const hasTimePassed = input.now > state.now
  state.now = Math.max(state.now, input.now)
  // Contact is lost only as time passes, so further inputs of the same instant need no new check.
  if (hasTimePassed && state.role.kind === 'leader') {
    // Run check-quorum before advancing the clock: a leader without a quorum must not advance cluster time (DESIGN 4).
    checkQuorum(state, state.role, effects)
    if (state.role.kind === 'leader') stepClock(state.role.clock, state.now)
  }
  dispatch(state, input, effects)
  storeVoterSince(state, effects)
  const after = summarize(state)
  if (after.role !== before.role || after.term !== before.term || after.leader !== before.leader) {
    effects.push({ kind: 'roleChanged', role: after.role, term: after.term, leader: after.leader })
  }
  checkTransition(before, after)
  return effects
}

/** The latest time at which the core needs a tick, even if nothing arrives. */
export function wakeAt({ role }: RaftState): number {
  if (role.kind !== 'leader') return role.electionDeadline
  return Math.min(role.heartbeatDueAt, role.transfer?.deadline ?? Infinity)
}

function dispatch(state: RaftState, input: Input, effects: Effect[]): void {
  switch (input.kind) {
    case 'tick':
      return onTick(state, effects)
    case 'message':
      return onMessage(state, input, effects)
    case 'propose':
      return propose(state, input, effects)
    case 'read':
      return read(state, input.id, effects)
    case 'commitAwaited':
      return onCommitAwaited(state, input.by, input.index)
    case 'persisted':
      return onPersisted(state, input, effects)
    case 'peerConnected':
      return onPeerConnected(state, input.peer, input.restarted)
    case 'peerGone':
      return onPeerGone(state, input.peer)
    case 'entriesLoaded':
      return onEntriesLoaded(state, input, effects)
    case 'transferLeadership':
      return transferLeadership(state, input.to, effects)
    case 'successorChosen':
      return onSuccessorChosen(state, input)
    case 'trimLog':
      return trimLog(state, input.upTo, effects)
    case 'snapshotReceived':
      return onSnapshotReceived(state, input, effects)
    case 'snapshotEnded':
      return onSnapshotEnded(state, input.to, input.index)
    case 'replaceMember':
      return replaceMember(state, input, effects)
    case 'changeMembers':
      return changeMembers(state, input, effects)
    case 'voterSinceStored':
      return onVoterSinceStored(state)
    default:
      return unreachable(input)
  }
}

function onTick(state: RaftState, effects: Effect[]): void {
  tickElection(state, effects)
  if (state.role.kind === 'leader') tickTransfer(state, state.role, effects)
  if (state.role.kind === 'leader') replicate(state, state.role, effects)
}

/** A completed write may count our own vote, let a leader commit entries, or let a follower acknowledge them. */
function onPersisted(state: RaftState, { writeNumber }: Persisted, effects: Effect[]): void {
  writeCompleted(state, writeNumber)
  onVoteStored(state, effects)
  if (state.role.kind === 'leader') advanceCommit(state, state.role, effects)
  else acknowledgeStored(state, effects)
}

function onEntriesLoaded(state: RaftState, input: EntriesLoaded, effects: Effect[]): void {
  // The load was canceled by a snapshot install.
  if (!state.loads.delete(input.load)) return
  if (input.load === state.applyLoad) entriesToApplyLoaded(state, input.entries, effects)
  else entriesToSendLoaded(state, input.load, input.entries, effects)
}

function onMessage(state: RaftState, { from, voter, message }: Received, effects: Effect[]): void {
  // Accept unknown senders: one may have joined through an entry that we lack and only it can send (thesis §4.1).
  if (from === state.self || !isWellFormed(message)) return
  const sender = { from, voter }
  if (message.term > state.currentTerm && entersTerm(state, sender, message)) enterTerm(state, message.term, effects)
  if (message.term < state.currentTerm) return onOldTerm(state, sender, message, effects)
  receive(state, sender, message, effects)
}

/** §5.1: whether a message with a higher term makes us adopt that term. */
function entersTerm(state: RaftState, { voter }: Sender, message: Message): boolean {
  switch (message.kind) {
    case 'preVote':
      return false
    case 'preVoteResponse':
      // A granted pre-vote echoes our proposed term; only a rejection carries a term that has begun (B47).
      return !message.granted
    case 'requestVote':
      // A member that hears from a leader does not let a rejoining or partly connected node depose it (thesis §4.2.3).
      return (message.transfer || !hearsLeader(state)) && voter !== null
    default:
      return true
  }
}

/** Rejects requests from an old term, so that the sender learns the current one (§5.1, B43). Drops other messages. */
function onOldTerm(state: RaftState, { from }: Sender, message: Message, effects: Effect[]): void {
  const { currentTerm: term } = state
  switch (message.kind) {
    case 'preVote':
      return send(state, effects, from, {
        kind: 'preVoteResponse',
        term,
        preVoteRound: message.preVoteRound,
        granted: false,
      })
    case 'requestVote':
      return send(state, effects, from, { kind: 'requestVoteResponse', term, granted: false })
    case 'appendEntries':
      return send(state, effects, from, {
        kind: 'appendRejected',
        term,
        // Rounds restart in each term. If the sender leads our term too, its old round could confirm a later read (B67).
        round: 0,
        rejectedIndex: message.prevLogIndex,
        hintIndex: asIndex(0),
        hintTerm: asTerm(0),
      })
    case 'readIndex':
      return send(state, effects, from, { kind: 'readIndexResponse', term, id: message.id, index: null })
    default:
      return
  }
}

/** Dispatches a message of the current term, or of a higher term that we did not adopt. */
function receive(state: RaftState, sender: Sender, message: Message, effects: Effect[]): void {
  const { from } = sender
  switch (message.kind) {
    case 'preVote':
      return onPreVote(state, sender, message, effects)
    case 'preVoteResponse':
      return onPreVoteResponse(state, sender, message, effects)
    case 'requestVote':
      // Ignore a request whose higher term we did not adopt: we hear from a leader, or the sender is not a voter.
      return message.term === state.currentTerm ? onRequestVote(state, sender, message, effects) : undefined
    case 'requestVoteResponse':
      return onRequestVoteResponse(state, sender, message, effects)
    case 'appendEntries':
      return onAppendEntries(state, from, message, effects)
    case 'appendAccepted':
      return onAppendAccepted(state, sender, message, effects)
    case 'appendRejected':
      return onAppendRejected(state, sender, message, effects)
    case 'timeoutNow':
      return onTimeoutNow(state, from, message, effects)
    case 'readIndex':
      return onReadIndex(state, from, message, effects)
    case 'readIndexResponse':
      return onReadIndexResponse(message, effects)
    default:
      return unreachable(message)
  }
}

/** Whether a message is well formed: its entries are consecutive, and their terms and times do not decrease. */
function isWellFormed(message: Message): boolean {
  if (message.kind !== 'appendEntries') return true
  let index = message.prevLogIndex
  let term = message.prevLogTerm
  let time = 0
  for (const entry of message.entries) {
    if (entry.index !== index + 1 || entry.term < term || entry.term > message.term || entry.time < time) return false
    ;({ index, term, time } = entry)
  }
  return true
}
