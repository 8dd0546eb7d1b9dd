// The rules for the read barrier (thesis §6.4). A node's lock table can lag behind the log, so the node must conclude
// nothing from what the table lacks, such as a cluster version or a lock without an owner. A check that depends on such a
// fact returns `needsBarrier`, before the call has had any effect. The service then waits for the barrier, and starts the
// call again. Only calls that would be rejected pay for it.
import { oldestServedVersion } from '../../lockfsm/state/version.ts'
import type { ServedNode } from '../../node/node-interface.ts'
import { clusterVersion, whyNotReady, whyNotServed } from './node-status.ts'
import { NotReady } from './rejections.ts'

export const needsBarrier = 'needsBarrier'
export type NeedsBarrier = typeof needsBarrier

/** Throws NotReady unless the node can start requests, so that the client tries another node instead of waiting. */
export function requestBarrier(node: ServedNode): NeedsBarrier {
  if (node.replica?.fitness.canStartRequests !== true) throw new NotReady(whyNotReady(node))
  return needsBarrier
}

/** Null if the cluster has a version at which this release serves commands. Throws NotReady if it has not. */
export function checkServedVersion(node: ServedNode, isPastBarrier: boolean): NeedsBarrier | null {
  if (clusterVersion(node) >= oldestServedVersion) return null
  // A node that is still starting waits for a leader, instead of rejecting the call at once.
  if (!isPastBarrier) return needsBarrier
  throw new NotReady(whyNotServed(node))
}
