import { asProcessEpoch } from '../../base/ids.ts'
import type { NodeId, ProcessEpoch } from '../../base/ids.ts'
import type { NumberedCommand } from '../state/command.ts'
import type { LockState } from '../state/state.ts'

/**
 * A node restarts its epochs and command numbers when it gets a new disk (H24), so each disk has its own range of
 * epochs, above that of the previous disk. Delayed commands from the old disk then have an older epoch, and attempt ids
 * never collide. The range is ample, even though each process start may skip thousands of epochs.
 */
const epochsPerDisk = 2 ** 40

/** Returns the epoch that a node puts in its commands. `stored` is the epoch counter on its current disk. */
export function epochOf(state: LockState, node: NodeId, stored: number): ProcessEpoch {
  return asProcessEpoch(rangeOf(state, node) * epochsPerDisk + stored)
}

/** The command to apply when a node's disk is replaced or the node is removed. It drops the old disk's attempts. */
export function diskReplaced(state: LockState, node: NodeId): NumberedCommand {
  const epoch = asProcessEpoch((rangeOf(state, node) + 1) * epochsPerDisk)
  return { commandId: { node, epoch, number: 0 }, command: { kind: 'nodeStarted' } }
}

function rangeOf(state: LockState, node: NodeId): number {
  return Math.floor((state.epochs.get(node)?.epoch ?? 0) / epochsPerDisk)
}
