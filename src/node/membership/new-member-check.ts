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

const adviceToStartEmpty = 'start it with an empty data directory and --join'

/** Describes the problem as the predicate of a sentence whose subject is the node. Returns null if there is none. */
export function checkNode(found: Description, expected: ExpectedNode): string | null {
  const { member, diskId, clusterId, version, neededBytes } = expected
  const { node, record, joins, maxVersion, memoryBytes } = found
  if (node !== member) return `is ${node}, not ${member}`
  if (record !== null && record.clusterId !== clusterId) {
    const initialMembers = record.members.map(({ id }) => id).join(', ')
    return (
      `belongs to another cluster, ${record.clusterId}, bootstrapped by ${initialMembers}. Clusters cannot be ` +
      'merged, because each has granted its own locks and tokens. When no client uses that cluster any more, ' +
      `${adviceToStartEmpty}`
    )
  }
  if (diskId !== null)
    return found.diskId === diskId
      ? null
      : `has a different disk than ${member}: start it with the data directory of that member`
  if (record !== null) return `has the data of a member that was removed: ${adviceToStartEmpty}`
  if (!found.isJoining) return `is waiting to bootstrap its own cluster: ${adviceToStartEmpty}`
  if (joins === null) return 'cannot reach a member at any of its --join addresses: see its log'
  if (joins !== clusterId)
    return `is waiting to join another cluster, ${joins}: set its --join to the address of a member of this cluster`
  if (memoryBytes !== null && memoryBytes < neededBytes)
    return (
      `has ${mebibytes(memoryBytes)} for locks and sessions, but the cluster already uses ` +
      `${mebibytes(neededBytes)}. Adding it would block all new grants: give it more memory`
    )
  return maxVersion < version ? `runs a release that does not support cluster version ${version}: upgrade it` : null
}

function mebibytes(bytes: number): string {
  return `${(bytes / 2 ** 20).toFixed(1)} MiB`
}
