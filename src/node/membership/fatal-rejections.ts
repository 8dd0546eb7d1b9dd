// Maps a peer's rejection of this node to a fatal error with advice for the operator. Most rejections are transient or
// are only logged. Those handled here mean that this node's disk must not be used in its current state.
import type { RejectReason } from '../../codec/frame.ts'
import type { DiskId, NodeId, ProcessEpoch } from '../../base/ids.ts'
import { adviceToReplaceDisk } from '../host/host.ts'
import type { Failure } from '../host/host.ts'

export interface LinkRejection {
  readonly reason: RejectReason
  readonly detail: string
  readonly by: NodeId
  /** The client URL of the rejecting peer, or null if unknown. */
  readonly httpUrl: string | null
}

export interface RejectedNode {
  readonly self: NodeId
  readonly diskId: DiskId
  readonly epoch: ProcessEpoch
}

/** The fatal error for a rejection, or null if it is not fatal. The caller decides when `stranger` is final. */
export function rejectionFailure(
  { reason, detail, by, httpUrl }: LinkRejection,
  { self, diskId, epoch }: RejectedNode,
): Failure | null {
  switch (reason) {
    case 'stranger':
      return {
        code: 'stranger',
        message: `${by} rejected this disk: ${detail}`,
        advice: adviceToReplace(self, diskId, httpUrl),
      }
    case 'old_run':
      return {
        code: 'old_run',
        message: `${by} rejected this process (disk ${diskId}, epoch ${epoch}): ${detail}`,
        advice:
          'Another process uses a copy of this data directory, or this directory or machine is an old copy. Run the ' +
          `node only with the newest copy or, if that is lost, ${adviceToReplaceDisk}`,
      }
    case 'lost_data':
      return {
        code: 'damaged',
        message: `this disk (${diskId}) has lost log entries that it had acknowledged to ${by}: ${detail}`,
        advice:
          'If the machine was rolled back to a snapshot or was cloned, it has lost the votes and writes that it ' +
          `acknowledged since. This node must not rejoin the cluster with this disk: ${adviceToReplaceDisk}`,
      }
    default:
      return null
  }
}

/** Advice that includes the command to replace a member whose disk was lost. */
function adviceToReplace(self: NodeId, diskId: DiskId, httpUrl: string | null): string {
  const call = `curl -X POST ${httpUrl ?? 'http://MEMBER'}/v1/cluster/members/${self}/replace`
  const body = `-H 'content-type: application/json' -d '{"incarnation":"${diskId}"}'`
  return (
    'If that disk still exists, start the node with its data directory. If it is permanently lost, replace the ' +
    `member and then start this node again: holdfast replace-disk ${self} ${diskId} (or: ${call} ${body}; for a node of ` +
    `cluster.sh: ./cluster.sh replace ${self.replace(/^n/, '')})`
  )
}

/** The error with which a node exits after a committed entry has removed it from the cluster. */
export function removalFailure(self: NodeId): Failure {
  return {
    code: 'removed',
    message: `${self} was removed from its cluster`,
    advice:
      'Its data can no longer be used. To make it a member again, start it with an empty data directory and --join, ' +
      'and add it.',
  }
}
