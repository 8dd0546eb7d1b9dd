// Log compaction (§7): trimming the log behind a checkpoint, and snapshots for members that need what was trimmed. The
// records themselves never come here: the shell makes checkpoints, and sends and verifies snapshots. This file decides
// where the log starts, who needs a snapshot, and what an install does to log, commit index and durability.
import { asIndex } from '../base/ids.ts'
import type { Index, NodeId } from '../base/ids.ts'
import { applyCommitted } from './commit.ts'
import { configurationAt } from './configuration.ts'
import { persistSnapshot, persistTrim } from './durability.ts'
import type { Effect } from './effect.ts'
import type { SnapshotMeta } from './entry.ts'
import type { SnapshotReceived } from './input.ts'
import { startAt, startOver, termAt } from './log.ts'
import { updateMembers } from './members.ts'
import { awaitSnapshot, probeFrom } from './progress.ts'
import type { Progress } from './progress.ts'
import { awaitLeader, enterTerm } from './roles.ts'
import type { RaftState } from './state.ts'

/**
 * Drops the entries up to `upTo`, as far as they are applied and durable and no read of them is under way. The shell
 * decides how much to keep for slow followers; a follower that needs more gets a snapshot.
 */
export function trimLog(state: RaftState, upTo: Index, effects: Effect[]): void {
  const { log, durability, loads } = state
  let end = Math.min(upTo, state.appliedIndex, durability.durableIndex)
  for (const from of loads.values()) end = Math.min(end, from - 1)
  if (end <= log.start.index) return
  const start = asIndex(end)
  state.startConfiguration = configurationAt(state, start)
  startAt(log, start)
  updateMembers(state)
  persistTrim(state, effects, start)
}

/** Asks for a snapshot for a member whose next entry, or the one before it, was trimmed; once for each attempt. */
export function sendSnapshotIfNeeded(
  state: RaftState,
  { member, progress }: { member: NodeId; progress: Progress },
  effects: Effect[],
): void {
  if (progress.mode === 'snapshot' || progress.nextIndex > state.log.start.index) return
  awaitSnapshot(progress)
  effects.push({ kind: 'sendSnapshot', to: member })
}

/** The shell has sent `to` a snapshot up to `index`, or failed to. */
export function onSnapshotEnded(state: RaftState, to: NodeId, index: Index | null): void {
  const progress = state.role.kind === 'leader' ? state.role.progress.get(to) : undefined
  if (progress?.mode !== 'snapshot') return
  const { lastIndex } = state.log
  if (index !== null) {
    // If the log was trimmed beyond `index` meanwhile, the next snapshot follows at once. The shell prevents that (H36).
    probeFrom(progress, asIndex(Math.max(progress.matchIndex, Math.min(index, lastIndex)) + 1))
    return
  }
  // A probe will find out where the member is now, but only with the next heartbeat: another attempt may fail at once.
  probeFrom(progress, asIndex(lastIndex + 1))
  progress.probe = { lastIndex, bytes: 0 }
}

/** A verified snapshot is on our disk: installs it, or ignores it if it is of no use. */
export function onSnapshotReceived(state: RaftState, received: SnapshotReceived, effects: Effect[]): void {
  const { snapshot, senderTerm } = received
  // What it holds may have been committed in a later term than ours; no earlier leader may contradict it.
  if (senderTerm > state.currentTerm) enterTerm(state, senderTerm, effects)
  if (snapshot.term > senderTerm || !isUseful(state, snapshot)) {
    effects.push({ kind: 'ignoreSnapshot', snapshot })
    return
  }
  // The votes we asked for were for another log than the one we have from now on.
  if (state.role.kind === 'preCandidate' || state.role.kind === 'candidate') awaitLeader(state)
  install(state, snapshot, effects)
}

/** A leader has all that is committed. Any other member gains from a snapshot beyond its commit index (B79, B89). */
function isUseful({ role, hasState, commitIndex, log }: RaftState, { index }: SnapshotMeta): boolean {
  if (role.kind === 'leader') return false
  // A member that has lost its state needs any snapshot from which its log goes on.
  return hasState ? index > commitIndex : index >= log.start.index
}

/**
 * The snapshot stands for all entries up to its index. If our log holds the entry at that index, the entries after it
 * stay. Otherwise everything after our commit index may contradict the snapshot, so the whole log goes (B79). A read of
 * entries to apply that is under way is void, because the snapshot contains them (B80).
 */
function install(state: RaftState, snapshot: SnapshotMeta, effects: Effect[]): void {
  const { log, role } = state
  const keepsTail = termAt(log, snapshot.index) === snapshot.term
  const sameUpTo = keepsTail ? log.lastIndex : state.commitIndex
  if (keepsTail) startAt(log, snapshot.index)
  else startOver(log, snapshot)
  if (role.kind === 'follower') {
    role.verifiedIndex = asIndex(Math.min(role.verifiedIndex, sameUpTo))
    role.acknowledgedIndex = asIndex(Math.min(role.acknowledgedIndex, sameUpTo))
  }
  state.startConfiguration = snapshot.configuration
  updateMembers(state)
  state.commitIndex = asIndex(Math.max(state.commitIndex, snapshot.index))
  state.appliedIndex = snapshot.index
  state.hasState = true
  state.applyLoad = null
  state.loads.clear()
  persistSnapshot(state, effects, { snapshot, keepsTail, sameUpTo })
  applyCommitted(state, effects)
}
