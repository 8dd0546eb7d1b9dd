// Builds handshakes for the members of a bootstrapped three-node cluster.
import { protocolVersion } from '../../../../src/codec/handshake.ts'
import type { Handshake } from '../../../../src/codec/handshake.ts'
import { asClusterId, asDiskId, asIndex, asProcessEpoch, asTerm } from '../../../../src/base/ids.ts'
import type { DiskId, NodeId } from '../../../../src/base/ids.ts'
import { oldestServedVersion } from '../../../../src/lockfsm/state/version.ts'

export function handshakeFrom(node: NodeId, { epoch = 1, diskId = 'i' } = {}): Handshake {
  const clusterId = asClusterId('c'.repeat(32))
  const record = null
  const bootstrap = { members: 'n1,n2,n3', limits: {}, backup: null, clusterId, bootstrapped: true, record }
  return {
    version: protocolVersion,
    node,
    diskId: diskNamed(diskId),
    epoch: asProcessEpoch(epoch),
    httpUrl: `http://${node}`,
    disk: { term: asTerm(0), lastIndex: asIndex(0) },
    bootstrap,
    releaseInfo: { release: '2.0.0', maxVersion: oldestServedVersion },
    now: null,
    address: null,
    memberSince: asIndex(0),
  }
}

/** Makes a disk id of the right length. */
function diskNamed(name: string): DiskId {
  return asDiskId(Buffer.from(name).toString('hex').padEnd(32, '0'))
}
