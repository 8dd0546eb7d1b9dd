// Log compaction (§7): trimming the log up to a checkpoint, and snapshots for members that need trimmed entries. The
// shell creates checkpoints, and sends and verifies snapshots. This file decides where the log starts, which member
// needs a snapshot, and how a snapshot install changes the log, the commit index and durability.
import { asIndex } from '../base/ids.ts'
import type { Index, NodeId } from '../base/ids.ts'
import { applyCommitted } from './commit.ts'
import { configurationAt } from './configuration.ts'
import { persistSnapshot, persistTrim } from './durability.ts'
import type { Effect } from './effect.ts'
import type { SnapshotMeta } from './entry.ts'
import type { SnapshotReceived } from './input.ts'
import { startAt, resetTo, termAt } from './log.ts'
import { updateMembers } from './voter-disks.ts'
import { awaitSnapshot, probeFrom } from './progress.ts'
import type { Progress } from './progress.ts'
import { awaitLeader, enterTerm } from './roles.ts'
import type { RaftState } from './state.ts'

/**
 * Trims entries up to `upTo`, but only those that are applied, durable and not being read. The shell decides how much
 * log to keep for slow followers; a follower that needs more gets a snapshot.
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
    // If the log was trimmed past `index` meanwhile, another snapshot follows at once. The shell prevents that (H36).
    probeFrom(progress, asIndex(Math.max(progress.matchIndex, Math.min(index, lastIndex)) + 1))
    return
  }
  // After a failed transfer, delay the next probe until the next heartbeat, because a retry may fail immediately.
  probeFrom(progress, asIndex(lastIndex + 1))
  progress.probe = { lastIndex, bytes: 0 }
}

/** A verified snapshot is on our disk: installs it, or ignores it if it is of no use. */
export function onSnapshotReceived(state: RaftState, received: SnapshotReceived, effects: Effect[]): void {
  const { snapshot, senderTerm } = received
  // Adopt the sender's term: the snapshot may have been committed in it, and no earlier leader may contradict it.
  if (senderTerm > state.currentTerm) enterTerm(state, senderTerm, effects)
  if (snapshot.term > senderTerm || !isUseful(state, snapshot)) {
    effects.push({ kind: 'ignoreSnapshot', snapshot })
    return
  }
  // Abandon any campaign: its vote requests described the log that the snapshot replaces.
  if (state.role.kind === 'preCandidate' || state.role.kind === 'candidate') awaitLeader(state)
  install(state, snapshot, effects)
}

/** A leader never needs a snapshot. Other members need one only if it is beyond their commit index (B79, B89). */
function isUseful({ role, hasState, commitIndex, log }: RaftState, { index }: SnapshotMeta): boolean {
  if (role.kind === 'leader') return false
  // A member that lost its state machine accepts any snapshot that reaches the start of its log.
  return hasState ? index > commitIndex : index >= log.start.index
}

/**
 * Replaces all entries up to the snapshot's index. If our log has the entry at that index, later entries are kept.
 * Otherwise our uncommitted entries may conflict with the snapshot, so the whole log is discarded (B79). A pending load
 * of entries to apply is canceled, because the snapshot contains them (B80).
 */
function install(state: RaftState, snapshot: SnapshotMeta, effects: Effect[]): void {
  const { log, role } = state
  const keepsTail = termAt(log, snapshot.index) === snapshot.term
  const sameUpTo = keepsTail ? log.lastIndex : state.commitIndex
  if (keepsTail) startAt(log, snapshot.index)
  else resetTo(log, snapshot)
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
