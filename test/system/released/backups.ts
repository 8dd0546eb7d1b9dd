// Takes backups, and checks the clusters that are restored from them.
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Test } from 'tap'
import { tokenIn } from '../../support/processes/http-client.ts'
import { isAtLeast } from '../../support/releases/builds.ts'
import type { Build } from '../../support/releases/builds.ts'
import { MixedCluster } from '../../support/releases/mixed-cluster.ts'
import type { ClusterOptions, Member } from '../../support/releases/mixed-cluster.ts'

/** A backup in which `session` holds the lock at the path `lock` with `token`. */
export interface Backup {
  readonly file: string
  readonly session: string
  readonly lock: string
  readonly token: number
}

/** Takes a backup at the first member. */
export async function backUp(cluster: MixedCluster): Promise<Backup> {
  const member = cluster.member(0)
  const session = String((await member.post('/v1/sessions', { ttlMs: 3_600_000 })).body['session'])
  const lock = `/v1/locks/backup-${session}`
  const token = tokenIn(await member.post(`${lock}/acquire`, { session }))
  const file = join(cluster.directory, `${session}.backup`)
  writeFileSync(file, (await member.get('/v1/backup')).bytes)
  return { file, session, lock, token }
}

/** Restores a backup of a cluster that began with `release` into a new node of `build`. */
export async function expectRestore(
  t: Test,
  { file, session, lock, token }: Backup,
  { release, build, ...options }: { readonly release: Build; readonly build: Build } & ClusterOptions,
): Promise<void> {
  const cluster = await MixedCluster.prepare(t, release, 1, options)
  await cluster.restartAll(build, { restore: file })
  await cluster.reachesVersion(build.clusterVersion)
  const member = cluster.member(0)
  t.has(await member.post(`/v1/sessions/${session}/renew`), { status: 410 })
  t.has(await member.post(`${lock}/release`, { token }), { status: 412 })
  t.match(await member.post(`${lock}/acquire`), { status: 423, body: { detail: /quarantine/ } })
  await member.post('/v1/cluster/quarantine/shorten', { remainingMs: 0 })
  t.ok(tokenIn(await member.post(`${lock}/acquire`)) > token, 'fencing tokens keep growing')
  if (isAtLeast(release, '0.2.0')) await expectRunDone(t, member)
}

export async function completeRun(member: Member): Promise<void> {
  const token = tokenIn(await member.post('/v1/locks/migration/acquire', { once: 'schema-1' }))
  await member.post('/v1/locks/migration/release', { token, outcome: 'done' })
}

export async function expectRunDone(t: Test, member: Member): Promise<void> {
  t.has(await member.post('/v1/locks/migration/acquire', { once: 'schema-1' }), { body: { code: 'already_done' } })
}
