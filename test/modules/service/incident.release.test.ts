// Tests that the pause and the revocations of an incident stay in effect for Redis keys, on a replaced disk, and in a
// restored cluster with its quarantine. Every node still has the access file from before the incident.
import t from 'tap'
import type { Test } from 'tap'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Readable } from 'node:stream'
import { buffer } from 'node:stream/consumers'
import { readRestorable, withPermissions } from '../../../src/server/restore-file.ts'
import { temporaryDirectory } from '../../support/temporary-directory.ts'
import { startIdentityCluster } from './identity-cluster.ts'

type Node = Awaited<ReturnType<typeof startIdentityCluster>>['leader']

/** Ann has the Redis key `a/key` for a minute. An operator then pauses `a/paused/`, and replaces her access key. */
async function startIncident(t: Test) {
  const cluster = await startIdentityCluster(t)
  const { administer, follower, ann, time, until } = cluster
  await administer('replicateIdentities')
  t.equal(await until(follower.setRedisKey(ann.key, 'a/key')), 'done')
  await administer('pause', { scope: 'a/paused/' })
  const newKey = String((await administer('rotateKey', {}, 'ann'))['key'])
  await administer('revokeCredentials', { target: ann.id })
  await time.advance(1000)
  return { ...cluster, newKey }
}

/** Returns `held`, the reason why the lock is withheld, `free`, or the code of an error. */
async function stateOf(node: Node, key: string, lock: string): Promise<unknown> {
  const { code, holders, withheldBy = 'free' } = await node.call(key, 'readLock', { params: { lock } })
  if (code !== 'ok') return code
  return Object(holders).length > 0 ? 'held' : withheldBy
}

t.test('a pause keeps an existing Redis key usable, except with a revoked access key', async (t) => {
  const { administer, follower, other, ann, newKey, until } = await startIncident(t)
  await administer('pause', { scope: 'a/' })
  t.equal(await until(other.setRedisKey(newKey, 'a/key')), 'done')
  t.equal(await until(other.setRedisKey(ann.key, 'a/key')), 'failed')
  t.equal(await until(follower.setRedisKey(newKey, 'a/new')), 'failed')
  t.equal(await stateOf(follower, newKey, 'a/new'), 'pause')
})

t.test('a resume grants nothing to a waiter whose identity was deleted during the pause', async (t) => {
  const { administer, leader, follower, admin, newKey, time, until } = await startIncident(t)
  const wait = { params: { lock: 'a/paused/1' }, body: { waitMs: 20_000 } }
  const waiting = follower.begin(newKey, 'acquireLock', wait)
  await time.advance(500)
  await administer('removeCredentials', { target: 'ann' })
  t.has(await until(waiting), { code: 'unauthenticated' })
  // A revocation has a second to take effect. Until then, a client with another key may take over the queue position.
  await time.advance(1000)
  await leader.call(admin.key, 'resume', { query: { scope: 'a/paused/' } })
  t.equal(await stateOf(leader, admin.key, 'a/paused/1'), 'free')
})

t.test('a replaced disk gets the pause and the revocation, and keeps the revocation without a quorum', async (t) => {
  const { leader, follower, other, admin, ann, newKey, time, until, startWithNewDisk } = await startIncident(t)
  await follower.stop()
  // A node exits if its peers reject its disk.
  const connect = follower.isolate()
  const node = await startWithNewDisk(follower.member)
  await time.advance(2000)
  t.not((await node.acquire(ann.key, 'a/1')).code, 'ok', 'its access file is not enough')
  const incarnation = node.member.diskId
  t.has(await leader.call(admin.key, 'replaceMember', { params: { id: node.member.id }, body: { incarnation } }), {
    code: 'ok',
  })
  connect()
  await time.until(() => node.member.isReady, 'the new disk has caught up')
  t.has(await node.acquire(ann.key, 'a/1'), { code: 'unauthenticated' })
  t.equal(await stateOf(node, newKey, 'a/paused/1'), 'pause')
  t.equal(await until(node.setRedisKey(newKey, 'a/key')), 'done')

  for (const each of [leader, other, node]) await each.stop()
  node.start()
  await time.advance(1000)
  t.has(await node.call(newKey, 'readCluster'), { code: 'ok' })
  t.has(await node.call(ann.key, 'readCluster'), { code: 'no_leader' })
})

t.test('a restored cluster keeps the revocation, and ends its quarantine and its pause separately', async (t) => {
  const old = await startIncident(t)
  const { admin, ann, newKey } = old
  for (const lost of [old.leader, old.other]) await lost.stop()
  const { content } = await old.follower.call(admin.key, 'backup', { query: { consistency: 'stale' } })
  const path = join(temporaryDirectory(t), 'survivor.backup')
  writeFileSync(path, await old.until(buffer(content as Readable)))
  const restored = await readRestorable(path, await withPermissions({ keepsRuns: true, quarantine: 'auto' }, undefined))

  const { leader, follower, time, until } = await startIdentityCluster(t, { identities: { admin, ann }, restored })
  const states = async () => [
    await stateOf(follower, admin.key, 'a/paused/1'),
    await stateOf(follower, admin.key, 'a/key'),
    await stateOf(follower, admin.key, 'b'),
  ]
  t.has(await follower.acquire(ann.key, 'a/1'), { code: 'unauthenticated' })
  t.same(await states(), ['pause', 'quarantine', 'quarantine'])
  await time.advance(35_000)
  t.same(await states(), ['pause', 'quarantine', 'free'], "the Redis key keeps Ann's scope in quarantine")
  t.equal(await until(follower.setRedisKey(newKey, 'a/key')), 'failed')
  await leader.call(admin.key, 'shortenQuarantine', { body: { remainingMs: 0 } })
  t.same(await states(), ['pause', 'free', 'free'])
  t.equal(await until(follower.setRedisKey(newKey, 'a/key')), 'done')
  t.equal(await until(follower.setRedisKey(newKey, 'a/paused/1')), 'failed')
  await leader.call(admin.key, 'resume', { query: { scope: 'a/paused/' } })
  t.equal(await until(follower.setRedisKey(ann.key, 'a/paused/1')), 'failed')
  t.equal(await until(follower.setRedisKey(newKey, 'a/paused/1')), 'done')
})
