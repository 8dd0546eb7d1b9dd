// The remaining functions model snapshot transfers. The world has no state records: a checkpoint is an index, and a
// snapshot stands for the committed entries up to it.
import { assert } from '../../../src/base/assert.ts'
import type { Index, NodeId, Term } from '../../../src/base/ids.ts'
import type { SnapshotMeta } from '../../../src/raft/entry.ts'
import { snapshotAt } from './log-image.ts'
import type { Member, World } from './world.ts'

/** A snapshot transfer. With `isDelivered`, the receiver has the snapshot and has not reported the result yet. */
export interface SnapshotTransfer {
  readonly to: NodeId
  readonly snapshot: SnapshotMeta
  readonly senderTerm: Term
  readonly dueAt: number
  isDelivered: boolean
}

/** Sends the last checkpoint, whether or not the core asked for it. */
export function beginTransfer(world: World, member: Member, to: NodeId, latencyMs: number): void {
  dropTransfers(member, (each) => each.to === to)
  const index = member.disk.checkpoint
  if (index === null || index === 0 || !member.isUp) return
  const { currentTerm: senderTerm } = member.state
  const dueAt = world.now + latencyMs
  member.transfers.push({ to, snapshot: snapshotOf(world, index), senderTerm, dueAt, isDelivered: false })
}

export function dropTransfers(member: Member, isForgotten: (transfer: SnapshotTransfer) => boolean): void {
  const kept = member.transfers.filter((transfer) => !isForgotten(transfer))
  member.transfers.splice(0, member.transfers.length, ...kept)
}

/** The description of a checkpoint of committed entries. */
export function snapshotOf({ history }: World, index: Index): SnapshotMeta {
  assert(index > 0 && index <= history.committed.length, `a snapshot of ${index}, which is not committed`)
  return snapshotAt(history.committedLog, index, history.founders)
}
