// Runs the cluster of a release through an upgrade: it starts on the release, is killed and restarted on the current
// build, rolled back, upgraded again and finalized. Starting nodes is the main cost, so all checks share this cluster,
// in order.
import type { Test } from 'tap'
import { exitCodes } from '../../../src/server/exit-codes.ts'
import { backUp, completeRun, expectRestore } from './backups.ts'
import { current } from '../../support/releases/builds.ts'
import type { Build } from '../../support/releases/builds.ts'
import { useBuild, useBothClients } from './clients.ts'
import { underLoad } from './load.ts'
import { frequentCheckpoints, MixedCluster } from '../../support/releases/mixed-cluster.ts'
import type { Member } from '../../support/releases/mixed-cluster.ts'
import { storeRecords, storeTombstones } from './records.ts'
import { lostServedNames, servedNames } from './surface.ts'

export async function testUpgradeFrom(t: Test, release: Build): Promise<void> {
  const cluster = await MixedCluster.start(t, release, { flags: frequentCheckpoints })
  await cluster.replaceFirstMember(release)
  const first = cluster.member(0)
  // Between builds with the same cluster version, finalization changes nothing and rollback stays possible.
  const raisesVersion = release.clusterVersion < current.clusterVersion
  await t.test('serves the current client and CLI', (t) => useBuild(t, cluster, current))

  const releasedNames = await servedNames(cluster)
  const records = await storeRecords(cluster, release, 'released')
  await first.checkpoint()
  const tombstones = await storeTombstones(cluster, release, 'tombstones')
  await completeRun(first)

  await t.test('opens with the current build after a crash, with its checkpoints, log and members', async (t) => {
    await cluster.restartAll(current)
    for (const set of [tombstones, records]) for (const member of cluster.members) await set.check(t, member)
    const { members } = (await first.get('/v1/cluster')).body as { members: { id: string }[] }
    t.equal(members.map(({ id }) => id).join(), cluster.members.map(({ id }) => id).join())
  })
  await t.test('keeps its routes, fields and metrics', async (t) => {
    for (const name of ['field post /v1/locks/{lock}/acquire 200.token', 'label holdfast_peer_connected peer'])
      t.ok(releasedNames.includes(name), name)
    t.same(await lostServedNames(cluster, releasedNames), [])
  })
  const unfinalizedBackup = await backUp(cluster)

  await t.test('is rolled back, upgraded and finalized node by node while locks are held', (t) =>
    underLoad(t, { cluster, release }, async (progress) => {
      await cluster.roll(release, progress)
      await records.check(t, first)
      await cluster.roll(current, progress, async () => {
        if (raisesVersion) await expectIncomplete(t, first, release)
        await checkStops(t, cluster)
      })
      await finalizeAndCrash(t, cluster, release)
      await progress()
    }),
  )
  await t.test('serves the client and CLI of the release', async (t) => {
    await useBuild(t, cluster, release)
    await useBothClients(t, cluster, release)
  })
  if (raisesVersion)
    await t.test('cannot be rolled back after finalization', (t) => expectNoRollback(t, cluster, release))

  await t.test('still has its records, and grants a lock to a waiter that the release queued', async (t) => {
    await records.check(t, first)
    const holder = async () => ((await first.get(records.path('ttl'))).body['holders'] as [{ token: number }])[0]
    await first.post(records.path('ttl/release'), { token: (await holder()).token })
    t.ok((await holder()).token > unfinalizedBackup.token)
  })
  await Promise.all(cluster.members.map(({ node }) => node.kill()))

  await t.test('is restored by the release from a backup that the current build took before finalization', (t) =>
    expectRestore(t, unfinalizedBackup, { release, build: release }),
  )
}

async function expectIncomplete(t: Test, member: Member, release: Build): Promise<void> {
  const rejection = { status: 409, body: { code: 'upgrade_incomplete', detail: new RegExp(release.version) } }
  t.match(
    await member.post('/v1/cluster/finalize-upgrade'),
    rejection,
    'finalization is rejected while a member runs the release',
  )
}

/** Runs `can-stop` against a node of each build, while only the last member still runs the release. */
async function checkStops(t: Test, cluster: MixedCluster): Promise<void> {
  const upgraded = cluster.member(0)
  const other = cluster.member(1)
  const old = cluster.member(2)
  const canStop = async (at: Member, ...args: readonly string[]) =>
    cluster.startCli(current, ['can-stop', ...args, '--endpoints', at.url]).exit
  t.match(await canStop(upgraded, other.id, '--wait', '1m'), { code: 0 }, 'a member of the release counts')
  t.match(await canStop(old, other.id, '--wait', '1m'), { code: 0 }, 'a node of the release can be asked')
  // If the leader stopped, the next check could run during the election.
  await cluster.transferTo(old)
  await other.stop()
  t.match(await canStop(old, upgraded.id), { code: 117, err: 'only 1 of 3 voters' })
  other.start(current)
  await other.ready()
}

/** Finalizes the upgrade, and checks that records from before and after it are read back from one checkpoint. */
async function finalizeAndCrash(t: Test, cluster: MixedCluster, release: Build): Promise<void> {
  const member = cluster.member(0)
  t.equal(await member.version(), release.clusterVersion, 'the upgrade is not finalized yet')
  const stored = [await storeTombstones(cluster, release, 'unfinalized')]
  await cluster.finalize()
  stored.push(await storeTombstones(cluster, current, 'finalized'), await storeRecords(cluster, current, 'current'))
  await member.checkpoint()
  await member.node.kill()
  member.start(current)
  await member.ready()
  for (const records of stored) await records.check(t, member)
}

async function expectNoRollback(t: Test, cluster: MixedCluster, release: Build): Promise<void> {
  const member = cluster.member(0)
  const restored = (await MixedCluster.prepare(t, release, 1)).member(0)
  restored.start(release, { restore: (await backUp(cluster)).file })
  t.equal(await restored.node.exited(), exitCodes.backup_damaged.code, 'the release rejects a backup')

  t.match(restored.node.log, new RegExp(`cluster (at )?version ${current.clusterVersion}`))
  const { id, peerAddress } = await cluster.startJoiner('n5', release)
  const rejection = { status: 409, body: { detail: `version ${current.clusterVersion}` } }
  t.match(await member.post('/v1/cluster/members', { id, address: peerAddress }), rejection, 'the release cannot join')

  await member.stop()
  member.start(release)
  t.equal(await member.node.exited(), exitCodes.newer_format.code, 'the release rejects the data directory')
  t.match(member.node.log, /newer_format.*written by a later version/)
  member.start(current)
  await member.ready()
}
