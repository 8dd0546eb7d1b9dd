import t from 'tap'
import { asClusterVersion, asNodeId } from '../../../../src/base/ids.ts'
import type { NodeId } from '../../../../src/base/ids.ts'
import type { FinalizeResult } from '../../../../src/node/operators/finalizations.ts'
import { handshakeFrom } from '../membership/handshakes.ts'
import { n2, n3, OperatorHarness, self } from './harness.ts'

t.test('an upgrade is finalized by the leader, and done when this node has applied the version', async (t) => {
  const node = new OperatorHarness()
  const results: FinalizeResult[] = []
  const finalize = (without: readonly NodeId[] = []) =>
    node.finalizations.begin({ without, done: (result) => results.push(result) })
  finalize()
  t.match(results.pop(), { kind: 'missing', member: 'n2', releaseInfo: null, isConnected: true })
  const releaseInfo = { release: '3.0.0', maxVersion: asClusterVersion(12) }
  node.peerVersions.peerAccepted({ ...handshakeFrom(n2), releaseInfo })
  finalize([n3])
  t.match(results.pop(), { kind: 'missing', member: 'n3' }, 'n3 is there')
  finalize([asNodeId('n9')])
  t.match(results.pop(), { kind: 'unknownMember', member: 'n9' })
  node.cutOff.add(n3)
  finalize([n3])
  t.same(node.sent, ['n2: raiseRequest {"version":12,"without":["n3"]}'])
  node.table.version = releaseInfo.maxVersion
  node.pass(0)
  t.same(results, [{ kind: 'done', version: 12 }])
  finalize()
  t.same(results.pop(), { kind: 'done', version: 12 }, 'it is done already')
})

t.test('the leader proposes a version upgrade for a peer only after checking it itself', async (t) => {
  const node = new OperatorHarness([self])
  const { core } = node.cores
  const before = core.raft.log.lastIndex
  const request = { kind: 'raiseRequest' as const, without: [] }
  node.receive(n2, { ...request, version: asClusterVersion(13) })
  node.cores.pass(100)
  t.equal(core.raft.log.lastIndex, before, 'this release does not know version 13')
  node.receive(n2, { ...request, version: asClusterVersion(12) })
  node.cores.pass(100)
  t.same(core.raft.log.window.at(-1)?.note, { kind: 'versionRaised', version: 12 })
})

t.test('an older leader is asked for version 11 once a quorum runs this release, and never for more', async (t) => {
  const node = new OperatorHarness()
  const meet = (member: NodeId, release: string, maxVersion: number): void => {
    const releaseInfo = { release, maxVersion: asClusterVersion(maxVersion) }
    node.peerVersions.peerAccepted({ ...handshakeFrom(member), releaseInfo })
  }
  node.table.version = asClusterVersion(10)
  for (const member of [n2, n3]) meet(member, '2.0.0', 11)
  node.pass(1000)
  t.same(node.sent, [], 'one upgraded node does not end the rollback')
  meet(n3, '3.0.0', 12)
  node.cutOff.add(n3)
  node.pass(1000)
  t.same(node.sent, [], 'a member that is down may return with the older release')
  node.cutOff.clear()
  node.pass(1000)
  node.pass(10)
  t.same(node.sent.splice(0), ['n2: raiseRequest {"version":11,"without":[]}'])
  node.table.version = asClusterVersion(11)
  node.pass(1000)
  t.same(node.sent, [])
})
