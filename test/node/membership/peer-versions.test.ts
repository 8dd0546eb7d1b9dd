// Tests when the leader may upgrade the cluster version, given the members' releases and the operator's overrides.
import t from 'tap'
import { firstRelease } from '../../../src/codec/handshake.ts'
import type { ReleaseInfo } from '../../../src/codec/handshake.ts'
import { asClusterVersion, asNodeId, firstClusterVersion } from '../../../src/base/ids.ts'
import type { NodeId } from '../../../src/base/ids.ts'
import { PeerVersions } from '../../../src/node/membership/peer-versions.ts'
import { handshakeFrom } from './handshakes.ts'

const n1 = asNodeId('n1')
const n2 = asNodeId('n2')
const n3 = asNodeId('n3')
const newer: ReleaseInfo = { release: '2.0.0', maxVersion: asClusterVersion(2) }
const waitMs = 600_000

/** The view of n1, which runs the newer release, on n2 and n3. */
class Harness {
  now = 0
  readonly cutOff = new Set<NodeId>()
  readonly peerVersions = new PeerVersions(
    { self: n1, releaseInfo: newer, finalizeAfterMs: waitMs },
    { now: () => this.now, members: () => [n1, n2, n3], isConnected: (member) => !this.cutOff.has(member) },
  )

  meet(member: NodeId, releaseInfo: ReleaseInfo): void {
    this.peerVersions.peerAccepted({ ...handshakeFrom(member), releaseInfo })
  }

  get due(): number | null {
    return this.peerVersions.due(firstClusterVersion)
  }
}

t.test(
  'the upgrade is due when all members, including the last, have supported the version for some time',
  async (t) => {
    const harness = new Harness()
    harness.meet(n2, firstRelease)
    harness.meet(n3, newer)
    harness.now = 2 * waitMs
    t.equal(harness.due, null, 'n2 runs 0.1.0')
    harness.meet(n2, newer)
    harness.now += waitMs - 1
    t.equal(harness.due, null)
    t.equal(harness.peerVersions.dueInMs(firstClusterVersion), 1)
    harness.now += 1
    t.equal(harness.due, 2)
    t.equal(harness.peerVersions.due(asClusterVersion(2)), null, 'there is nothing newer')
  },
)

t.test('a member that rolls back blocks the upgrade, and upgrading it again restarts the waiting period', async (t) => {
  const harness = new Harness()
  for (const member of [n2, n3]) harness.meet(member, newer)
  harness.now = waitMs
  harness.meet(n3, firstRelease)
  t.equal(harness.due, null)
  harness.now += waitMs
  harness.meet(n3, newer)
  t.equal(harness.due, null)
  harness.now += waitMs
  t.equal(harness.due, 2)
})

t.test('a member that only restarts does not restart the waiting period', async (t) => {
  const harness = new Harness()
  for (const member of [n2, n3]) harness.meet(member, newer)
  harness.now = waitMs
  harness.meet(n3, newer)
  t.equal(harness.due, 2)
})

t.test('H40 an unreachable member blocks the upgrade, because it may return with the older release', async (t) => {
  const harness = new Harness()
  for (const member of [n2, n3]) harness.meet(member, newer)
  harness.now = waitMs
  harness.cutOff.add(n3)
  t.equal(harness.due, null)
  t.equal(harness.peerVersions.dueInMs(firstClusterVersion), null)
  harness.cutOff.clear()
  t.equal(harness.due, 2)
})

t.test('a new cluster of newer releases is upgraded immediately, unless a member was seen with 0.1.0', async (t) => {
  const fresh = new Harness()
  const mixed = new Harness()
  for (const harness of [fresh, mixed]) harness.peerVersions.bootstrapped()
  mixed.meet(n3, firstRelease)
  for (const harness of [fresh, mixed]) for (const member of [n2, n3]) harness.meet(member, newer)
  t.equal(fresh.due, 2)
  t.equal(mixed.due, null)
})

t.test('a handshake from before the bootstrap does not report a release', async (t) => {
  const harness = new Harness()
  const early = handshakeFrom(n2)
  harness.peerVersions.peerAccepted({ ...early, bootstrap: { ...early.bootstrap, bootstrapped: false } })
  t.equal(harness.peerVersions.releaseOf(n2), null)
})

t.test('a member with a new disk must report its release again before the version is upgraded', async (t) => {
  const harness = new Harness()
  for (const member of [n2, n3]) harness.meet(member, newer)
  harness.now = waitMs
  const late = handshakeFrom(n3)
  harness.peerVersions.peerAccepted({ ...late, bootstrap: { ...late.bootstrap, bootstrapped: false } })
  t.equal(harness.due, 2, 'an introduction of the same disk that arrives late takes nothing back')
  const joining = handshakeFrom(n3, { diskId: 'new' })
  harness.peerVersions.peerAccepted({ ...joining, bootstrap: { ...joining.bootstrap, bootstrapped: false } })
  t.equal(harness.peerVersions.releaseOf(n3), null)
  t.equal(harness.due, null)
  harness.peerVersions.peerAccepted({ ...joining, releaseInfo: newer })
  harness.now += waitMs
  t.equal(harness.due, 2)
})

t.test('an operator can exclude a member that is gone, but not one that is connected', async (t) => {
  const harness = new Harness()
  harness.meet(n2, newer)
  harness.meet(n3, firstRelease)
  const missing = (without: readonly NodeId[]) => harness.peerVersions.upgradeBlocker(firstClusterVersion, without)
  t.same(missing([]), { member: n3, releaseInfo: firstRelease, isConnected: true })
  t.same(missing([n3]), { member: n3, releaseInfo: firstRelease, isConnected: true }, 'n3 still runs')
  harness.cutOff.add(n3)
  t.equal(missing([n3]), null)
  t.equal(harness.peerVersions.commonVersion([n3]), 2)
  t.equal(harness.peerVersions.commonVersion(), 1)
})

t.test('a newly bootstrapped cluster has an upgrade pending, unless a member runs an older release', async (t) => {
  const harness = new Harness()
  t.notOk(harness.peerVersions.isFirstUpgradePending(firstClusterVersion), 'one that is upgraded waits for minutes')
  harness.peerVersions.bootstrapped()
  t.ok(harness.peerVersions.isFirstUpgradePending(firstClusterVersion))
  t.notOk(harness.peerVersions.isFirstUpgradePending(newer.maxVersion))
  harness.meet(n2, firstRelease)
  t.notOk(harness.peerVersions.isFirstUpgradePending(firstClusterVersion))
})
