// Permissions, ownership, quotas and the audit log of key transactions.
import t from 'tap'
import type { Test } from 'tap'
import { callsOpenMax } from '../../../src/node/calls/calls.ts'
import type { Keys } from '../../../src/service/redis/key-transaction.ts'
import { noCredential } from '../../../src/access/access.ts'
import { acquireLock, releaseLock } from '../../../src/service/operations/locks.ts'
import { acquire, release, startKeyCluster, valueOf } from './redis-key-cluster.ts'

const anonymous = { credential: noCredential, address: null }

const start = (t: Test) =>
  startKeyCluster(t, {
    identities: {
      ann: { hold: ['app/'], limit: 2 },
      bob: { hold: ['app/'] },
      outsider: { hold: ['other/'] },
      viewer: { read: ['*'] },
      auditor: { read: ['*'], hold: ['own/'] },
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

t.test('a key without an owner cannot be changed by a reader, nor overwritten by an anonymous caller', async (t) => {
  const { follower, keyring } = await start(t)
  Object.assign(keyring?.access ?? {}, { mode: 'report' })
  await follower.transact(acquire('app/a', 'mine'))
  Object.assign(keyring?.access ?? {}, { mode: 'require' })
  const forbidden = { code: 'forbidden', detail: /auditor may not hold "app\/a"/ }
  const bodies = [
    (keys: Keys) => keys.delete('app/a'),
    (keys: Keys) => keys.expire('app/a', 1),
    (keys: Keys) => ['own/a', 'app/a'].map((name) => keys.set(name, 'theirs', 1000)),
  ]
  for (const body of bodies) t.match(await follower.transact<unknown>(body, { as: 'auditor' }), forbidden)
  t.match(await follower.transact((keys) => keys.set('app/a', 'theirs', 1000)), { code: 'unauthenticated' })
})

t.test('a denial reveals nothing about a lock that the caller may not read', async (t) => {
  const { follower, keyring } = await start(t)
  const as = 'outsider'
  const bodies = [
    acquire('app/a', 'mine'),
    (keys: Keys) => keys.delete('app/a'),
    (keys: Keys) => keys.set(`leak/${keys.ttlMs('app/a')}`, 'mine', 1000),
    (keys: Keys) => {
      const own = keys.get('other/own')
      keys.set('other/own', own?.value ?? 'mine', 1000)
      keys.set(`leak/${keys.ttlMs('app/a')}`, 'mine', 1000)
    },
  ]
  const probe = async () => {
    const denials = []
    for (const body of bodies) denials.push(await follower.transact<unknown>(body, { as }))
    return denials
  }
  const whileFree = await probe()
  for (const denial of whileFree) t.match(denial, { code: 'forbidden', detail: /may not read "app\/a"/ })
  await follower.transact(acquire('app/a', 'mine'), { as: 'ann' })
  t.same(await probe(), whileFree)
  keyring?.revoke(as)
  for (const denial of await probe()) t.match(denial, { code: 'unauthenticated' })
})

t.test("a write to another identity's key costs no log entry", async (t) => {
  const { follower } = await start(t)
  await follower.transact(acquire('app/a', 'mine'), { as: 'ann' })
  t.match(await follower.transact((keys) => keys.expire('app/a', 1), { as: 'bob' }), { code: 'not_owner' })
  t.equal(follower.commands.length, 1)
})

t.test('a write does not wait for the calls that another identity has queued for its key', async (t) => {
  const { follower, until } = await start(t)
  const calls = [
    follower.begin(acquire('app/b', 'theirs'), { as: 'bob' }),
    follower.begin((keys) => ['app/a', 'app/b'].every((name) => acquire(name, 'theirs')(keys)), { as: 'bob' }),
    follower.begin(acquire('app/a', 'mine'), { as: 'ann' }),
  ]
  t.match(follower.commands, [{ by: { identity: 'bob' } }, { by: { identity: 'ann' } }])
  t.same(await until(Promise.all(calls.map(({ result }) => result))), [true, false, true])
})

const extend = (name: string) => (keys: Keys) => keys.expire(name, 90_000)
for (const [what, body] of [
  ['renewals of one key', extend('app/b')],
  ['reads of a TTL', (keys: Keys) => keys.ttlMs('app/b')],
  ['renewals that read the TTL', (keys: Keys) => keys.expire('app/b', 1000 + Number(keys.ttlMs('app/b')))],
] as const)
  t.test(`${what} count toward the quota of calls, which still spares an ordinary renewal`, async (t) => {
    const { follower, until } = await start(t)
    const { calls } = follower.service.quotas.pools
    for (const name of ['app/b', 'app/c']) await follower.transact(acquire(name, 'mine'), { as: 'bob' })
    // This leaves 20 calls, so bob's quota is 18.
    for (let n = 0; n < callsOpenMax - 20; n++) calls.add('outsider', 1)
    const flood = Array.from({ length: 30 }, () => follower.begin<unknown>(body, { as: 'bob' }).result)
    t.equal(calls.usageOf('bob').own, 18)
    const others = [
      follower.begin(acquire('app/a', 'mine'), { as: 'ann' }),
      follower.begin((keys) => keys.ttlMs('app/c') !== undefined && extend('app/c')(keys), { as: 'bob' }),
    ]
    t.same(await until(Promise.all(others.map(({ result }) => result))), [true, true])
    t.match((await until(Promise.all(flood))).at(-1), { code: 'overloaded', detail: /bob has reached its quota/ })
    t.equal(calls.usageOf('bob').own, 0)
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
  await follower.transact(acquire('app/c', 'theirs'), { as: 'ann' })
  const peek = (keys: Keys) => t.fail(`the body saw a TTL of ${keys.ttlMs('app/c')}`)
  t.match(await follower.transact(peek), { code: 'unauthenticated' })
  t.equal(await follower.transact((keys) => keys.get('app/a')?.value === 'mine' && keys.expire('app/a', 9000)), true)
  t.equal(await follower.transact(release('app/a', 'mine')), true)
})

t.test('an anonymous caller is denied before its transaction runs, and cannot watch keys', async (t) => {
  const { follower, until } = await start(t)
  await follower.transact(acquire('app/a', 'mine'), { as: 'ann' })
  t.match(await follower.transact(() => t.fail('the body ran')), { code: 'unauthenticated' })
  t.match(await follower.transact(release('app/a', 'mine')), { code: 'unauthenticated' })
  const watched = new Promise((done) => follower.keyService.watchKeys(anonymous, ['app/a'], done))
  t.match(await until(watched), { kind: 'failed', error: { problem: { code: 'unauthenticated' } } })
  t.equal(await follower.transact(valueOf('app/a'), { as: 'ann' }), 'mine')
})

t.test('a node without an access file rejects transactions once its cluster enforces permissions', async (t) => {
  const { leader, follower, other, until } = await startKeyCluster(t, { failsClosed: true })
  t.equal(await follower.transact(acquire('a', 'mine')), true)
  const heal = other.isolate()
  await until(
    new Promise((done) =>
      leader.replica.call({ command: { kind: 'requireAccess' }, waitMs: 0, respond: (result) => (done(result), true) }),
    ),
  )
  const closed = { code: 'no_leader', detail: /no access file/ }
  const lagging = other.begin(acquire('b', 'mine'))
  heal()
  t.match(await until(lagging.result), closed, 'a node that has not applied the enforcement yet')
  for (const body of [acquire('b', 'mine'), valueOf('a'), release('a', 'mine')])
    t.match(await follower.transact<unknown>(body), closed)
  const watched = new Promise((done) => follower.keyService.watchKeys(anonymous, ['a'], done))
  t.match(await until(watched), { kind: 'failed', error: { problem: closed } })
  t.same([...leader.replica.table.locks.keys()], ['a'])
})

t.test('the rejection of a settled run names the identity before the owner label', async (t) => {
  const { follower, until } = await start(t)
  for (const [once, owner, detail] of [
    ['labeled', 'operator', /^run "labeled" was done by ann \("operator"\) at /],
    ['unlabeled', undefined, /^run "unlabeled" was done by ann at /],
  ] as const) {
    const { token } = await until(follower.native(acquireLock, 'app/job', { once, owner }, 'ann'))
    await until(follower.native(releaseLock, 'app/job', { token, outcome: 'done' }, 'ann'))
    t.match(await until(follower.native(acquireLock, 'app/job', { once }, 'bob')), { code: 'already_done', detail })
  }
})
