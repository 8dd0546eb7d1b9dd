// Tests when the leader may upgrade the cluster version, given the members' releases and the operator's overrides.
import t from 'tap'
import type { ReleaseInfo } from '../../../../src/codec/handshake.ts'
import { asClusterVersion, asNodeId } from '../../../../src/base/ids.ts'
import type { NodeId } from '../../../../src/base/ids.ts'
import { PeerVersions } from '../../../../src/node/membership/peer-versions.ts'
import { handshakeFrom } from './handshakes.ts'

const n1 = asNodeId('n1')
const n2 = asNodeId('n2')
const n3 = asNodeId('n3')
const older: ReleaseInfo = { release: '2.0.0', maxVersion: asClusterVersion(11) }
const newer: ReleaseInfo = { release: '3.0.0', maxVersion: asClusterVersion(12) }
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
    return this.peerVersions.due(older.maxVersion)
  }
}

t.test(
  'the upgrade is due when all members, including the last, have supported the version for some time',
  async (t) => {
    const harness = new Harness()
    harness.meet(n2, older)
    harness.meet(n3, newer)
    harness.now = 2 * waitMs
    t.equal(harness.due, null, 'n2 runs 2.0.0')
    harness.meet(n2, newer)
    harness.now += waitMs - 1
    t.equal(harness.due, null)
    t.equal(harness.peerVersions.dueInMs(older.maxVersion), 1)
    harness.now += 1
    t.equal(harness.due, 12)
    t.equal(harness.peerVersions.due(newer.maxVersion), null, 'there is nothing newer')
  },
)

t.test('a member that rolls back blocks the upgrade, and upgrading it again restarts the waiting period', async (t) => {
  const harness = new Harness()
  for (const member of [n2, n3]) harness.meet(member, newer)
  harness.now = waitMs
  harness.meet(n3, older)
  t.equal(harness.due, null)
  harness.now += waitMs
  harness.meet(n3, newer)
  t.equal(harness.due, null)
  harness.now += waitMs
  t.equal(harness.due, 12)
})

t.test('a member that only restarts does not restart the waiting period', async (t) => {
  const harness = new Harness()
  for (const member of [n2, n3]) harness.meet(member, newer)
  harness.now = waitMs
  harness.meet(n3, newer)
  t.equal(harness.due, 12)
})

t.test('H40 an unreachable member blocks the upgrade, because it may return with the older release', async (t) => {
  const harness = new Harness()
  for (const member of [n2, n3]) harness.meet(member, newer)
  harness.now = waitMs
  harness.cutOff.add(n3)
  t.equal(harness.due, null)
  t.equal(harness.peerVersions.dueInMs(older.maxVersion), null)
  harness.cutOff.clear()
  t.equal(harness.due, 12)
})

t.test('a new cluster of newer releases is upgraded immediately, unless a member was seen with 2.0.0', async (t) => {
  const fresh = new Harness()
  const mixed = new Harness()
  for (const harness of [fresh, mixed]) harness.peerVersions.bootstrapped()
  mixed.meet(n3, older)
  for (const harness of [fresh, mixed]) for (const member of [n2, n3]) harness.meet(member, newer)
  t.equal(fresh.due, 12)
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
  t.equal(harness.due, 12, 'an introduction of the same disk that arrives late takes nothing back')
  const joining = handshakeFrom(n3, { diskId: 'new' })
  harness.peerVersions.peerAccepted({ ...joining, bootstrap: { ...joining.bootstrap, bootstrapped: false } })
  t.equal(harness.peerVersions.releaseOf(n3), null)
  t.equal(harness.due, null)
  harness.peerVersions.peerAccepted({ ...joining, releaseInfo: newer })
  harness.now += waitMs
  t.equal(harness.due, 12)
})

t.test('an operator can exclude a member that is gone, but not one that is connected', async (t) => {
  const harness = new Harness()
  harness.meet(n2, newer)
  harness.meet(n3, older)
  const missing = (without: readonly NodeId[]) => harness.peerVersions.upgradeBlocker(older.maxVersion, without)
  t.same(missing([]), { member: n3, releaseInfo: older, isConnected: true })
  t.same(missing([n3]), { member: n3, releaseInfo: older, isConnected: true }, 'n3 still runs')
  harness.cutOff.add(n3)
  t.equal(missing([n3]), null)
  t.equal(harness.peerVersions.commonVersion([n3]), 12)
  t.equal(harness.peerVersions.commonVersion(), 11)
})

t.test('a newly bootstrapped cluster has an upgrade pending, unless a member runs an older release', async (t) => {
  const harness = new Harness()
  t.notOk(harness.peerVersions.isFirstUpgradePending(older.maxVersion), 'one that is upgraded waits for minutes')
  harness.peerVersions.bootstrapped()
  t.ok(harness.peerVersions.isFirstUpgradePending(older.maxVersion))
  t.notOk(harness.peerVersions.isFirstUpgradePending(newer.maxVersion))
  harness.meet(n2, older)
  t.notOk(harness.peerVersions.isFirstUpgradePending(older.maxVersion))
})

t.test('a cluster below version 11 goes to 11 at once and no further, even while a member is down', async (t) => {
  const harness = new Harness()
  harness.meet(n2, newer)
  harness.cutOff.add(n3)
  for (const version of [1, 10]) t.equal(harness.peerVersions.due(asClusterVersion(version)), 11)
  harness.cutOff.clear()
  harness.meet(n3, newer)
  t.equal(harness.peerVersions.due(asClusterVersion(10)), 11, 'version 12 keeps its rollback window')
  t.equal(harness.due, null)
})

t.test(
  'a cluster that an older leader keeps below version 11 is explained with the release and the remedy',
  async (t) => {
    const harness = new Harness()
    harness.meet(n2, older)
    harness.meet(n3, newer)
    const why = (leader: NodeId | null): string => harness.peerVersions.whyNotServed(asClusterVersion(10), leader)
    t.match(why(n2), /n2, runs Holdfast 2\.0\.0 at cluster version 10.*3\.0\.0 needs version 11.*finalize-upgrade/)
    for (const leader of [n1, n3, null]) t.equal(why(leader), 'the cluster is setting its version')
    harness.peerVersions.bootstrapped()
    t.equal(why(n2), 'the cluster is setting its version', 'the leader of a new cluster needs no operator')
  },
)

t.test('a member with too old a release is reported until it is upgraded, and another node never', async (t) => {
  const harness = new Harness()
  harness.peerVersions.peerTooOld(asNodeId('n9'), 'n9 is too old')
  t.equal(harness.peerVersions.whyMemberIsTooOld(), null)
  harness.peerVersions.peerTooOld(n2, 'n2 is too old')
  t.equal(harness.peerVersions.whyMemberIsTooOld(), 'n2 is too old')
  harness.meet(n2, older)
  t.equal(harness.peerVersions.whyMemberIsTooOld(), null)
})
