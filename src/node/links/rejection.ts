import type { RejectReason } from '../../codec/frame.ts'
import type { Handshake } from '../../codec/introduction.ts'
import type { ClusterVersion } from '../../base/ids.ts'
import { wasRolledBack } from './peer-process.ts'
import type { PeerProcess } from './peer-process.ts'

export interface RejectionContext {
  readonly ours: Handshake
  readonly theirs: Handshake
  /** The log position that the peer's process reported before this handshake. */
  readonly process: PeerProcess | null
  /** The cluster version recorded in the local log. */
  readonly version: ClusterVersion
}

/** Describes why a handshake was rejected, for the logs at both ends of the link. */
export function explainRejection(reason: RejectReason, { ours, theirs, process, version }: RejectionContext): string {
  const { node, diskId, founding, program } = theirs
  switch (reason) {
    case 'foreign_cluster':
      return `${node} belongs to cluster ${founding.clusterId}, ${ours.node} to ${ours.founding.clusterId}`
    case 'stranger':
      return `${node} has disk ${diskId}, but cluster ${ours.founding.clusterId} knows it with another disk`
    case 'replaced':
      return `${node} has disk ${diskId}, but is already connected with the disk that counts. The node with this one was removed or replaced: stop it`
    case 'other_members':
      if (founding.members === ours.founding.members) {
        return `${node} runs Holdfast ${program.release}, which does not know version ${version} of this cluster: start it with the program of the other members, ${ours.program.release}`
      }
      return `${node} is configured with members ${founding.members}, ${ours.node} with ${ours.founding.members}`
    case 'not_a_member':
      return `${ours.node} refuses ${node}. A node enters a running cluster with --join, not with --members`
    case 'lost_data':
      return process !== null && wasRolledBack(theirs, process)
        ? `${node} has gone back in time without a restart, behind entry ${process.lastIndex} of term ${process.term}`
        : `${node} has less than it had confirmed`
    default:
      return `${ours.node} refuses ${node}`
  }
}
