// Linearizable reads with ReadIndex (thesis §6.4). The leader records its commit index and confirms its leadership with
// a heartbeat round that begins afterward. The requesting member serves the read once it has applied that index. Many
// reads share a round, and reads that arrive during one wait for the next, which begins with the next heartbeat at the
// latest. There are no leader leases, so reads do not depend on clocks.
import type { NodeId } from '../base/ids.ts'
import { hasCommittedInTerm } from './commit.ts'
import { send } from './durability.ts'
import type { Effect } from './effect.ts'
import type { ReadIndex, ReadIndexResponse } from './message.ts'
import { reachedByVoters } from './quorum.ts'
import type { Leader, LeaderReads, RaftState } from './state.ts'

export function createReads(): LeaderReads {
  return { waiting: [], confirming: [] }
}

/** Starts a local read: asks the leader for a read index, or queues the read if we are the leader. */
export function read(state: RaftState, id: number, effects: Effect[]): void {
  const { role } = state
  if (role.kind === 'leader') {
    role.reads.waiting.push({ from: state.self, id })
  } else if (role.kind === 'follower' && role.leader !== null) {
    send(state, effects, role.leader, { kind: 'readIndex', term: state.currentTerm, id })
  } else {
    effects.push({ kind: 'rejectRead', id })
  }
}

/** Queues a follower's read, or rejects it if we are not the leader. */
export function onReadIndex(state: RaftState, from: NodeId, message: ReadIndex, effects: Effect[]): void {
  if (state.role.kind === 'leader') {
    state.role.reads.waiting.push({ from, id: message.id })
  } else {
    send(state, effects, from, { kind: 'readIndexResponse', term: state.currentTerm, id: message.id, index: null })
  }
}

export function onReadIndexResponse(message: ReadIndexResponse, effects: Effect[]): void {
  if (message.index === null) effects.push({ kind: 'rejectRead', id: message.id })
  else effects.push({ kind: 'readReady', id: message.id, index: message.index })
}

/** Whether queued reads need a round ahead of the next heartbeat. They start none while earlier reads are unconfirmed. */
export function readsNeedRound(state: RaftState, leader: Leader): boolean {
  return leader.reads.confirming.length === 0 && hasAssignableReads(state, leader)
}

/** No read gets a round until the leader has committed an entry of its term (B65). */
function hasAssignableReads(state: RaftState, leader: Leader): boolean {
  return leader.reads.waiting.length > 0 && hasCommittedInTerm(state, leader)
}

/** Assigns the waiting reads to the round that has just begun. */
export function assignReads(state: RaftState, leader: Leader): void {
  if (!hasAssignableReads(state, leader)) return
  const requests = leader.reads.waiting.splice(0)
  leader.reads.confirming.push({ round: leader.rounds.current, index: state.commitIndex, requests })
}

/** Completes the reads whose heartbeat round a majority has acknowledged, counting the leader. */
export function confirmReads(state: RaftState, leader: Leader, effects: Effect[]): void {
  const { confirming } = leader.reads
  for (let batch = confirming[0]; batch !== undefined; batch = confirming[0]) {
    if (reachedByVoters(state, leader, 'roundAnswered', leader.rounds.current) < batch.round) return
    confirming.shift()
    const { index, requests } = batch
    for (const { from, id } of requests) {
      if (from === state.self) effects.push({ kind: 'readReady', id, index })
      else send(state, effects, from, { kind: 'readIndexResponse', term: state.currentTerm, id, index })
    }
  }
}

/** Rejects our own pending reads when we lose leadership. Reads from other members time out there. */
export function rejectReads(state: RaftState, reads: LeaderReads, effects: Effect[]): void {
  for (const request of [...reads.confirming.flatMap(({ requests }) => requests), ...reads.waiting]) {
    if (request.from === state.self) effects.push({ kind: 'rejectRead', id: request.id })
  }
}
