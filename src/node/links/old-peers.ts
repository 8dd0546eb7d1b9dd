// Explains to an operator why a peer's release is too old for this node, and what to do about it.
import type { ClusterVersion } from '../../base/ids.ts'
import type { Handshake, ReleaseInfo } from '../../codec/handshake.ts'
import { oldestServedVersion } from '../../lockfsm/state/version.ts'

/** `stored` is the cluster version in the local log. */
export function explainOldPeer({ node, releaseInfo }: Handshake, ours: ReleaseInfo, stored: ClusterVersion): string {
  const peer = `${node} runs Holdfast ${releaseInfo.release}`
  if (releaseInfo.maxVersion < stored) {
    return (
      `${peer}, which does not support cluster version ${stored}: start it with the release of the other members, ` +
      ours.release
    )
  }
  return (
    `${peer}, but Holdfast ${ours.release} needs members that support cluster version ${oldestServedVersion}. First ` +
    'upgrade every node to 2.0.0 and run `holdfast finalize-upgrade`, or stop all nodes and start them with ' +
    ours.release
  )
}
