// Permissions, ownership, quotas and the audit log of key transactions.
import t from 'tap'
import type { Test } from 'tap'
import { acquire, release, startKeyCluster, valueOf } from './key-cluster.ts'

const start = (t: Test) =>
  startKeyCluster(t, {
    identities: {
      ann: { hold: ['app/'], limit: 2 },
      bob: { hold: ['app/'] },
      viewer: { read: ['*'] },
      operator: { operate: ['app/'] },
    },
  })

t.test('every key that a transaction touches needs a permission, and a denial is audited once', async (t) => {
  const { follower, audited } = await start(t)
  t.match(await follower.transact(acquire('app/a', 'mine')), { code: 'unauthenticated' })
  t.match(await follower.transact(acquire('app/a', 'mine'), { as: 'viewer' }), { code: 'forbidden' })
  const peeks = await follower.transact((keys) => acquire('app/a', 'mine')(keys) && keys.get('other'), { as: 'ann' })
  t.match(peeks, { code: 'forbidden', detail: /may not read "other"/ })
  t.same(follower.commands, [])
  t.match(audited, [
    { act: 'keyTransaction', identity: null, outcome: 'unauthenticated' },
    { identity: 'viewer', object: { locks: ['app/a'] }, outcome: 'forbidden' },
    { identity: 'ann', object: { locks: ['other'] }, outcome: 'forbidden' },
  ])
  t.equal(audited.length, 3)
})

t.test('only the owner and operators see the value of a key, and only they can change it', async (t) => {
  const { follower, audited } = await start(t)
  await follower.transact(acquire('app/a', 'secret'), { as: 'ann' })
  for (const as of ['bob', 'viewer'])
    t.strictSame(await follower.transact((keys) => keys.get('app/a'), { as }), { value: undefined, token: undefined })
  t.equal(await follower.transact(release('app/a', 'secret'), { as: 'bob' }), false)
  t.match(await follower.transact((keys) => keys.delete('app/a'), { as: 'bob' }), { code: 'not_owner' })
  t.match(await follower.transact((keys) => keys.expire('app/a', 1), { as: 'bob' }), { code: 'not_owner' })
  t.equal(await follower.transact(valueOf('app/a'), { as: 'ann' }), 'secret')
  t.equal(await follower.transact(release('app/a', 'secret'), { as: 'operator' }), true)
  t.match(audited, [{ outcome: 'not_owner' }, { outcome: 'not_owner' }, { identity: 'operator', owners: ['ann'] }])
  t.notMatch(JSON.stringify(audited), 'secret')
})

t.test('a revoked access key can release its keys, and do nothing else', async (t) => {
  const { follower, keyring } = await start(t)
  const as = 'ann'
  await follower.transact(acquire('app/a', 'mine'), { as })
  keyring?.revoke(as)
  const denied = { code: 'unauthenticated' }
  t.match(await follower.transact(valueOf('app/a'), { as }), denied)
  t.match(await follower.transact((keys) => keys.expire('app/a', 90_000), { as }), denied)
  t.match(await follower.transact(acquire('app/b', 'mine'), { as }), denied)
  t.equal(await follower.transact(release('app/a', 'mine'), { as }), true)
})

t.test('keys count toward the limit of their identity', async (t) => {
  const { follower } = await start(t)
  const acquireAll = (...names: string[]) =>
    follower.transact((keys) => names.every((name) => acquire(`app/${name}`, 'mine')(keys)), { as: 'ann' })
  t.match(await acquireAll('a', 'b', 'c'), { code: 'quota_exceeded', identity: 'ann' })
  t.equal(await acquireAll('a', 'b'), true)
  t.equal(await follower.transact((keys) => keys.expire('app/a', 90_000), { as: 'ann' }), true)
})

t.test('with --access report, a transaction is served, and what would be denied is audited', async (t) => {
  const { follower, keyring, audited } = await start(t)
  Object.assign(keyring?.access ?? {}, { mode: 'report' })
  for (const name of ['other', 'app/a', 'app/b'])
    t.equal(await follower.transact(acquire(name, 'mine'), { as: 'ann' }), true)
  t.match(audited, [
    { outcome: 'forbidden', enforced: false },
    { outcome: 'quota_exceeded', enforced: false },
  ])
})

t.test('an anonymous caller can extend and release a key without an owner, but not set another', async (t) => {
  const { follower, keyring } = await start(t)
  Object.assign(keyring?.access ?? {}, { mode: 'report' })
  await follower.transact(acquire('app/a', 'mine'))
  Object.assign(keyring?.access ?? {}, { mode: 'require' })
  t.match(await follower.transact(acquire('app/b', 'mine')), { code: 'unauthenticated' })
  t.match(await follower.transact(valueOf('app/a')), { code: 'unauthenticated' })
  t.equal(await follower.transact((keys) => keys.get('app/a')?.value === 'mine' && keys.expire('app/a', 9000)), true)
  t.equal(await follower.transact(release('app/a', 'mine')), true)
})
