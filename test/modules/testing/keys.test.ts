import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import type { Trouble } from '../../../src/client/index.ts'
import { TestCluster } from '../../../src/testing/index.ts'

const identities = { ann: { hold: ['a/'], limit: 5 }, bob: { hold: ['a/'] } }

for (const time of ['real', 'virtual'] as const) {
  t.test(`on ${time} time a client needs its key, and the test cluster can still inject a lock loss`, async (t) => {
    await using cluster = await TestCluster.start({ time, identities, nodes: 1 })
    const ann = cluster.client({ key: cluster.keyOf('ann') })
    await t.rejects(cluster.client().acquire('a/x'), { code: 'unauthenticated' })
    await t.rejects(ann.acquire('b'), { code: 'forbidden' })
    const lock = await ann.acquire('a/x')
    await cluster.loseLock(lock)
    t.ok(lock.signal.aborted)
  })
}

t.test(
  'the lock of a revoked key lasts until its promised deadline, and its holder then learns why it ended',
  async (t) => {
    await using cluster = await TestCluster.start({ time: 'virtual', identities })
    const ann = cluster.client({ key: cluster.keyOf('ann') })
    const bob = cluster.client({ key: cluster.keyOf('bob') })
    const lock = await ann.acquire('a/x', { ttlMs: 10_000 })
    await bob.acquire('a/y')
    const refused = t.rejects((await ann.session()).acquire('a/y', { waitMs: 60_000 }), { code: 'unauthenticated' })
    await cluster.failover()
    await cluster.advance(5000)
    const toldUntil = cluster.now() + lock.remainingMs()
    cluster.revokeKey('ann')
    await cluster.advance(750)
    await refused
    t.equal((await bob.inspect('a/y')).queueLength, 0)
    await cluster.until(bob.acquire('a/x', { waitMs: 15_000 }))
    t.ok(cluster.now() >= toldUntil)
    t.match(lock.signal.reason, { code: 'lock_lost', message: /unauthenticated/ })
  },
)

t.test('a watch outlasts a rejected key if the key comes from a file, which may be renewed late', async (t) => {
  const readers = { old: { read: ['*'] }, new: { read: ['*'] }, holder: { hold: ['*'] } }
  await using cluster = await TestCluster.start({ identities: readers, nodes: 1 })
  const keyFile = join(t.testdir({ key: cluster.keyOf('old') }), 'key')
  const troubles: Trouble[] = []
  const client = cluster.client({ keyFile, onTrouble: (trouble) => troubles.push(trouble) })
  const leaders = client.observe('db')
  const events = client.watch('db', { state: false })
  const withFixedKey = cluster.client({ key: cluster.keyOf('old') }).observe('db')
  await Promise.all([leaders.next(), withFixedKey.next(), events.next(), events.next()])

  cluster.revokeKey('old')
  const next = Promise.all([leaders.next(), events.next()])
  await t.rejects(withFixedKey.next(), { code: 'unauthenticated' })
  await t.rejects(client.observe('db').next(), { code: 'unauthenticated' }, 'a watch that never began fails at once')
  while (troubles.length < 2) await Promise.race([next, cluster.advance(20)])
  const { token } = await cluster.client({ key: cluster.keyOf('holder') }).acquire('db')
  writeFileSync(keyFile, cluster.keyOf('new'))

  t.match(await next, [{ value: { token } }, { value: { type: 'granted' } }])
  t.match(troubles, [
    { kind: 'unreachable', message: /unauthenticated/ },
    { kind: 'unreachable' },
    { kind: 'recovered' },
    { kind: 'recovered' },
  ])
})
