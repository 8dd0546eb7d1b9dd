// Process epochs across the loss of a node's disk (H24). With a new disk a node begins its epochs and the numbers of
// its commands again. So the epochs of each disk have a range of their own, above all of the disk before. Commands that
// were sent with the old disk then have an older epoch, wherever they still wait, and attempts of two disks never have
// the same id.
import { asProcessEpoch } from '../../base/ids.ts'
import type { NodeId, ProcessEpoch } from '../../base/ids.ts'
import type { NumberedCommand } from '../state/command.ts'
import type { LockState } from '../state/state.ts'

/** More than one disk ever needs, although each start of the process may skip some thousands. */
const epochsPerDisk = 2 ** 40

/** The epoch that a node puts in its commands. `stored`: the one on its current disk. */
export function epochOf(state: LockState, node: NodeId, stored: number): ProcessEpoch {
  return asProcessEpoch(rangeOf(state, node) * epochsPerDisk + stored)
}

/** The command to apply when a node gets another disk, or is removed: nobody waits for attempts of the disk that it had. */
export function diskReplaced(state: LockState, node: NodeId): NumberedCommand {
  const epoch = asProcessEpoch((rangeOf(state, node) + 1) * epochsPerDisk)
  return { commandId: { node, epoch, number: 0 }, command: { kind: 'nodeStarted' } }
}

function rangeOf(state: LockState, node: NodeId): number {
  return Math.floor((state.epochs.get(node)?.epoch ?? 0) / epochsPerDisk)
}
