// Upgrades a stopped and a killed three-node cluster of each storage format. From 0.2.0 on, the cluster requires TLS and
// access keys, and one of its initial members has been replaced.
import { cpSync } from 'node:fs'
import t from 'tap'
import type { Test } from 'tap'
import { tokenIn } from '../../support/processes/http-client.ts'
import { backUp, completeRun, expectRestore, expectRunDone } from './backups.ts'
import type { Backup } from './backups.ts'
import { current, isAtLeast, releases, versionAfterOpening } from '../../support/releases/builds.ts'
import type { Build } from '../../support/releases/builds.ts'
import { frequentCheckpoints, MixedCluster } from '../../support/releases/mixed-cluster.ts'
import type { Member } from '../../support/releases/mixed-cluster.ts'
import { storeRecords, storeTombstones } from './records.ts'
import type { Records } from './records.ts'

t.setTimeout(3_600_000)

/** Every change of a storage format came with a new cluster version, so the first release of each stands for the others. */
const formats = releases.filter(({ clusterVersion }, index) => clusterVersion !== releases[index - 1]?.clusterVersion)

const endings: Readonly<Record<string, (member: Member) => Promise<unknown>>> = {
  stopped: (member) => member.stop(),
  killed: (member) => member.node.kill(),
}

interface OldCluster {
  readonly release: Build
  readonly cluster: MixedCluster
  readonly checkpointed: Records
  readonly logged: Records
  readonly tombstones: Records
  readonly backup: Backup
}

/** Stores every kind of record twice, once in the checkpoints and once only in the logs. */
async function fillCluster(t: Test, release: Build): Promise<OldCluster> {
  const cluster = await MixedCluster.start(t, release)
  if (isAtLeast(release, '0.2.0')) await cluster.replaceFirstMember(release)
  await cluster.restartAll(release, frequentCheckpoints)
  const checkpointed = await storeRecords(cluster, release, 'checkpointed')
  for (const member of cluster.members) await member.checkpoint()

  await cluster.restartAll(release)
  const logged = await storeRecords(cluster, release, 'logged')
  if (isAtLeast(release, '0.2.0')) await completeRun(cluster.member(0))
  const backup = await backUp(cluster)
  const tombstones = await storeTombstones(cluster, release, 'tombstones')
  return { release, cluster, checkpointed, logged, tombstones, backup }
}

/** Recovers a copy of the first member's data directory, in which the backup's session has the largest TTL. */
async function expectRecovery(t: Test, { release, cluster: old, backup }: OldCluster): Promise<void> {
  const { id, node } = old.member(0)
  const cluster = await MixedCluster.prepare(t, release, 1)
  const member = cluster.member(0)
  const data = member.node.directory
  cpSync(node.directory, data, { recursive: true })
  const others = old.members.slice(1).map((other) => other.id)
  const recovery = await cluster.startCli(current, ['recover', '--data', data, '--confirm-lost', others.join()]).exit
  t.has(recovery, { code: 0 })
  member.start(current, { id, members: `${id}=${member.peerAddress}` })
  await member.ready()
  const { body } = await member.post(`${backup.lock}/acquire`)
  t.ok(Number(body['quarantineMs']) > 3_000_000, 'the quarantine covers the old session')
  if (isAtLeast(release, '0.2.0')) await expectRunDone(t, member)
  await member.post('/v1/cluster/quarantine/shorten', { remainingMs: 0 })
  t.ok(tokenIn(await member.post(`${backup.lock}/acquire`)) > backup.token, 'fencing tokens keep growing')
}

async function expectWholeCluster(t: Test, old: OldCluster): Promise<void> {
  const { release, cluster, checkpointed, logged, tombstones } = old
  const quorum = [cluster.member(0), cluster.member(1)]
  const late = cluster.member(2)
  for (const member of quorum) member.start(current)
  for (const member of quorum) await member.ready()
  t.equal(await cluster.member(0).version(), versionAfterOpening(release), 'the upgrade is not finalized yet')
  await tombstones.check(t, cluster.member(0))

  late.start(current)
  await late.ready()
  const ids = cluster.members.map(({ id }) => ({ id }))
  for (const member of cluster.members) {
    t.match((await member.get('/v1/cluster')).body, { members: ids }, `${member.id} knows the members`)
    for (const records of [checkpointed, logged]) await records.check(t, member)
  }
}

async function expectFinalization(t: Test, { cluster, checkpointed, logged, backup }: OldCluster): Promise<void> {
  const member = cluster.member(0)
  await cluster.finalize()
  await cluster.restartAll(current, frequentCheckpoints)
  await member.checkpoint()
  await cluster.restartAll(current)
  for (const records of [checkpointed, logged]) await records.check(t, member)

  const holder = async () => ((await member.get(logged.path('ttl'))).body['holders'] as [{ token: number }])[0]
  await member.post(logged.path('ttl/release'), { token: (await holder()).token })
  t.ok((await holder()).token > backup.token, 'a waiter that the release queued is granted the lock')
}

for (const release of formats) {
  for (const [ending, end] of Object.entries(endings)) {
    t.test(`a ${ending} cluster of ${release.version}`, { timeout: 600_000 }, async (t) => {
      const old = await fillCluster(t, release)
      await Promise.all(old.cluster.members.map(end))
      await t.test('is recovered from one of its data directories', (t) => expectRecovery(t, old))
      await t.test('opens with a quorum, and has all its records and members', (t) => expectWholeCluster(t, old))
      await t.test('keeps its records through the finalization and a crash', (t) => expectFinalization(t, old))
      await t.test('is restored from its backup', (t) => expectRestore(t, old.backup, { release, build: current }))
    })
  }
}
