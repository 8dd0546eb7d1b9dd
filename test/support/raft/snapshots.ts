// Checkpoints, trimming and the arrival of snapshots in the world of Raft cores: what the shell does besides running
// the core.
import { assert } from '../../../src/base/assert.ts'
import { asIndex } from '../../../src/base/ids.ts'
import { prefixAt } from './log-image.ts'
import { linkName } from './network.ts'
import type { Member, SnapshotTransfer, World } from './world.ts'
import { endTransfer, give, memberOf } from './world.ts'

/** Makes the member's present state its checkpoint, if that is allowed. Returns whether it was. */
export function makeCheckpoint(world: World, member: Member): boolean {
  const { state, disk, appliedIndex, isUp, isStalled } = member
  if (!isUp || isStalled || !state.hasState || disk.log.entries.length < appliedIndex) return false
  // A checkpoint waits until the log is durable up to it (H30).
  if (state.durability.durableIndex < appliedIndex) return false
  // The shell makes none during a snapshot install either (`Checkpoints.replaced`).
  if (disk.queue.some((write) => 'install' in write)) return false
  const prefix = prefixAt(disk.log, appliedIndex)
  assert(prefix === prefixAt(world.history.committedLog, appliedIndex), 'a checkpoint is of committed entries')
  disk.checkpoint = appliedIndex
  return true
}

/** Trims the log up to the checkpoint, except for the last `tail` entries. */
export function trim(world: World, member: Member, tail: number): void {
  const upTo = (member.disk.checkpoint ?? 0) - tail
  if (upTo > 0) give(world, member, { kind: 'trimLog', upTo: asIndex(upTo) })
}

/** Ends a transfer: the snapshot has arrived, or it has failed. */
export function completeTransfer(world: World, member: Member, transfer: SnapshotTransfer): void {
  const receiver = memberOf(world, transfer.to)
  const isLost = world.network.cut.has(linkName({ from: member.id, to: transfer.to })) || !receiver.isUp
  if (isLost) return endTransfer(world, transfer, null)
  transfer.isDelivered = true
  receiver.received.set(transfer.snapshot, transfer)
  const { snapshot, senderTerm } = transfer
  give(world, receiver, { kind: 'snapshotReceived', snapshot, senderTerm })
}
