// Records the data directory and a backup of one node of a release, and checks that the current build reads them. Cluster
// time stands still while no node runs, so the leases in a recording never expire.
import { execFileSync } from 'node:child_process'
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import type { Test } from 'tap'
import { tokenIn } from '../../support/processes/http-client.ts'
import { backUp, completeRun, expectRestore } from './backups.ts'
import type { Backup } from './backups.ts'
import { current, isAtLeast, recordCommand, recordingOf, versionAfterOpening } from '../../support/releases/builds.ts'
import type { Build } from '../../support/releases/builds.ts'
import { frequentCheckpoints, MixedCluster } from '../../support/releases/mixed-cluster.ts'
import { checkRecords, storeRecords, storeTombstones } from './records.ts'
import type { StoredRecords } from './records.ts'

/** The archive has this file beside the data directory and the backup. */
const contentsFile = 'contents.json'

interface Contents {
  readonly sets: readonly StoredRecords[]
  readonly backup: Backup
}

const archiveOf = (release: Build): string => recordingOf(release, 'data.tar.gz')

export function hasRecordedData(release: Build): boolean {
  return existsSync(archiveOf(release))
}

/** Stores every kind of record twice, once in a checkpoint and once only in the log, and then kills the node. */
export async function recordData(t: Test, release: Build): Promise<void> {
  const cluster = await MixedCluster.prepare(t, release, 1, { isSecure: false })
  const member = cluster.member(0)
  await cluster.restartAll(release, frequentCheckpoints)
  await cluster.reachesVersion(release.clusterVersion)
  const checkpointed = await storeRecords(cluster, release, 'checkpointed')
  await member.checkpoint()
  await member.switchTo(release)
  const logged = await storeRecords(cluster, release, 'logged')
  if (isAtLeast(release, '0.2.0')) await completeRun(member)
  const tombstones = await storeTombstones(cluster, release, 'tombstones')
  const backup = await backUp(cluster)
  await member.node.kill()

  const file = basename(backup.file)
  const sets = [tombstones, checkpointed, logged].map((records) => records.toJSON())
  const contents: Contents = { sets, backup: { ...backup, file } }
  writeFileSync(join(cluster.directory, contentsFile), JSON.stringify(contents))
  execFileSync('tar', ['-czf', archiveOf(release), '-C', cluster.directory, member.id, file, contentsFile])
}

export function testDataOf(t: Test, release: Build): void {
  t.test(`the data directory of ${release.version} opens, and its backup is restored`, (t) => expectData(t, release))
}

async function expectData(t: Test, release: Build): Promise<void> {
  if (!hasRecordedData(release)) throw new Error(`${release.version} has no recorded data. Run: ${recordCommand}`)
  const cluster = await MixedCluster.prepare(t, current, 1, { isSecure: false })
  const member = cluster.member(0)
  execFileSync('tar', ['-xzf', archiveOf(release), '-C', cluster.directory, '--no-same-owner'])
  const { sets, backup }: Contents = JSON.parse(readFileSync(join(cluster.directory, contentsFile), 'utf8'))
  await cluster.restartAll(current)
  t.equal(await member.version(), versionAfterOpening(release), 'the upgrade is not finalized yet')
  for (const records of sets) await checkRecords(t, member, records)
  t.ok(tokenIn(await member.post('/v1/locks/new/acquire')) > backup.token, 'fencing tokens keep growing')
  await member.node.kill()

  const file = join(cluster.directory, backup.file)
  await expectRestore(t, { ...backup, file }, { release, build: current, isSecure: false })
}
