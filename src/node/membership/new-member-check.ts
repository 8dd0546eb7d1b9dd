// Checks that the node at an address is the one that an operator intends to add or move there, and that it can take
// part.
import type { Description } from '../../codec/member-frame.ts'
import type { ClusterId, ClusterVersion, DiskId, NodeId } from '../../base/ids.ts'

export interface ExpectedNode {
  readonly member: NodeId
  /** Null for a new member. */
  readonly diskId: DiskId | null
  readonly clusterId: ClusterId
  readonly version: ClusterVersion
  /** How much memory a new member must have for the lock table. */
  readonly neededBytes: number
}

const adviceToStartEmpty = 'start it with an empty data folder and --join'

/** Describes the problem as the predicate of a sentence whose subject is the node. Returns null if there is none. */
export function checkNode(found: Description, expected: ExpectedNode): string | null {
  const { member, diskId, clusterId, version, neededBytes } = expected
  const { node, record, joins, maxVersion, memoryBytes } = found
  if (node !== member) return `is ${node}, not ${member}`
  if (record !== null && record.clusterId !== clusterId) {
    const initialMembers = record.members.map(({ id }) => id).join(', ')
    return `belongs to another cluster, ${record.clusterId}, founded by ${initialMembers}. Clusters cannot be merged, because each has granted locks and tokens of its own. When no client uses that one any more, ${adviceToStartEmpty}`
  }
  if (diskId !== null)
    return found.diskId === diskId
      ? null
      : `has another disk than ${member}: start it with the data folder of that member`
  if (record !== null) return `has the data of a member that was removed: ${adviceToStartEmpty}`
  if (!found.isJoining) return `waits to found a cluster of its own: ${adviceToStartEmpty}`
  if (joins === null) return 'reaches no member at the addresses of its --join: its log says why'
  if (joins !== clusterId)
    return `waits for another cluster, ${joins}: give its --join the address of a member of this one`
  if (memoryBytes !== null && memoryBytes < neededBytes)
    return `has ${mebibytes(memoryBytes)} for locks and sessions, and the cluster holds ${mebibytes(neededBytes)}. With it, nothing new would be granted: give it more memory`
  return maxVersion < version
    ? `runs a program that does not know version ${version} of this cluster: upgrade it`
    : null
}

function mebibytes(bytes: number): string {
  return `${(bytes / 2 ** 20).toFixed(1)} MiB`
}
