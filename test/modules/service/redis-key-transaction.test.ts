// Key transactions on three nodes: what they cost, and the histories that break simpler designs.
import t from 'tap'
import { leaseForMs } from '../../../src/lockfsm/rules/results.ts'
import { keyLimits } from '../../../src/service/redis/key-transaction.ts'
import type { Keys } from '../../../src/service/redis/key-transaction.ts'
import * as operations from '../../../src/service/operations/index.ts'
import { acquire, release, startKeyCluster, valueOf } from './redis-key-cluster.ts'

const dayMs = 86_400_000

t.test('a write costs one command and no read round, and a rejection one read round and no command', async (t) => {
  const { follower } = await startKeyCluster(t)
  t.equal(await follower.transact(acquire('a', '\x00\xff')), true)
  t.same([follower.commands.length, follower.counts.reads], [1, 0])
  t.equal(await follower.transact(acquire('a', 'other')), false)
  t.same([follower.commands.length, follower.counts.reads], [1, 1])
  t.equal(await follower.transact(release('a', '\x00\xff')), true)
  t.same([follower.commands.length, follower.counts.reads], [2, 1])
  t.same([...follower.service.metrics.meter('key_transaction').results], [['ok', 3]])
  t.equal(follower.service.quotas.pools.calls.total, 0)
})

t.test(
  'a transaction sees its own writes, and has a token only for a committed key with its first value',
  async (t) => {
    const { leader } = await startKeyCluster(t)
    const seen = await leader.transact((keys) => {
      const before = [keys.get('a'), keys.ttlMs('a'), keys.expire('a', 5), keys.delete('a')]
      keys.set('a', 'one', 'keep')
      return [...before, keys.ttlMs('a'), keys.expire('a', 5000), keys.ttlMs('a'), keys.get('a')]
    })
    t.strictSame(seen, [undefined, undefined, false, false, Infinity, true, 5000, { value: 'one', token: undefined }])
    const get = (keys: Keys) => keys.get('a')
    await leader.transact((keys) => keys.set('a', 'one', 9000))
    t.strictSame(await leader.transact(get), { value: 'one', token: 1 })
    await leader.transact((keys) => keys.set('a', 'two', 'keep'))
    await leader.transact((keys) => keys.set('a', 'one', 'keep'))
    t.strictSame(await leader.transact(get), { value: 'one', token: undefined })
    await leader.transact((keys) => keys.delete('a') && keys.set('a', 'one', 9000))
    t.strictSame(await leader.transact(get), { value: 'one', token: 2 })
    t.equal(await leader.transact((keys) => keys.expire('a', 0)), true)
    t.equal(await leader.transact(get), undefined)
  },
)

t.test('invalid input fails the whole transaction, even if the body catches the exception', async (t) => {
  const { leader } = await startKeyCluster(t)
  const many = (count: number) => Array.from({ length: count }, (_, index) => `key ${index}`)
  const cases: readonly (readonly [string, (keys: Keys) => unknown])[] = [
    ['key', (keys) => keys.get('')],
    ['key', (keys) => keys.delete('line\nbreak')],
    ['value', (keys) => keys.set('b', 'x'.repeat(4097), 1000)],
    ['ttl', (keys) => keys.set('b', '', 0)],
    ['ttl', (keys) => keys.set('b', '', NaN)],
    ['ttl', (keys) => keys.expire('a', keyLimits.ttlMaxMs + 1)],
    ['keys', (keys) => many(128).map((name) => keys.get(name))],
    ['value', (keys) => many(33).map((name) => keys.set(name, 'x'.repeat(4096), 1000))],
  ]
  for (const [field, misuse] of cases) {
    const result = await leader.transact((keys) => {
      keys.set('a', 'mine', 1000)
      try {
        misuse(keys)
      } catch {}
    })
    t.match(result, { code: 'invalid_request', field })
  }
  t.same(leader.commands, [])
  const largest = many(128).map((name) => name.padEnd(512, '.'))
  t.equal(await leader.transact((keys) => largest.map((name) => keys.set(name, 'ÿ'.repeat(1024), 1000)).length), 128)
  t.equal(leader.replica.table.held, 128)
})

t.test('H75 a remaining TTL counts from an entry that was stamped after the call arrived', async (t) => {
  const { time, follower } = await startKeyCluster(t)
  await follower.transact(acquire('a', 'mine', 10_000))
  const setAt = time.now()
  for (const waitMs of [130, 290, 770]) {
    await time.advance(waitMs)
    const leftMs = 10_000 - (time.now() - setAt)
    const reported = Number(await follower.transact((keys) => keys.ttlMs('a')))
    t.ok(reported >= leftMs && reported <= leftMs + 4, `${reported} of ${leftMs} ms`)
  }
})

t.test('H76 a key whose client hung up stays until its deadline, because a read may have shown it', async (t) => {
  const { time, leader, follower } = await startKeyCluster(t)
  const call = follower.begin(acquire('a', 'mine', 60_000))
  void call.result.then(() => t.fail('a canceled call gets no result'))
  call.cancel()
  await time.advance(10)
  t.equal(await leader.transact(valueOf('a')), 'mine')
  await time.advance(59_000)
  t.equal(await leader.transact(valueOf('a')), 'mine')
  t.equal(await follower.transact(release('a', 'mine')), true, 'the canceled call has left the queue of its key')
})

t.test('a call that is canceled before it is submitted has no effect', async (t) => {
  const { leader, until } = await startKeyCluster(t)
  const [, second, third] = ['1', '2', '3'].map((value) => leader.begin((keys) => keys.set('a', value, 1000)))
  second?.cancel()
  await until(Promise.resolve(third?.result))
  t.match(leader.commands, [{ keys: [{ change: { value: '1' } }] }, { keys: [{ change: { value: '3' } }] }])
  t.equal(leader.commands.length, 2)
})

t.test('H77 a TTL is neither capped nor rounded, and its holder can shorten it', async (t) => {
  const { time, leader } = await startKeyCluster(t)
  await leader.transact(acquire('week', 'mine', 7 * dayMs))
  t.equal(await leader.transact((keys) => keys.ttlMs('week')), 7 * dayMs)
  t.match(await leader.native(operations.readLock, 'week'), { holders: [{ expiresInMs: leaseForMs(7 * dayMs) }] })
  for (const ttlMs of [1, 200]) {
    await leader.transact(acquire('a', 'mine', 60_000))
    await leader.transact((keys) => keys.expire('a', ttlMs))
    await time.advance(ttlMs)
    t.equal(await leader.transact(valueOf('a')), 'mine', `held for ${ttlMs} ms`)
    await time.advance(5)
    t.equal(await leader.transact(valueOf('a')), null)
  }
})

t.test('a key without a TTL never expires, and an idle cluster writes no entries for it', async (t) => {
  const { time, leader } = await startKeyCluster(t)
  await leader.transact(acquire('a', 'mine', Infinity))
  const { appliedIndex } = leader.replica
  await time.advance(20_000)
  t.equal(await leader.transact((keys) => keys.ttlMs('a')), Infinity)
  t.equal(leader.replica.appliedIndex, appliedIndex)
})

t.test('a required TTL is checked when the body has ended', async (t) => {
  const { leader } = await startKeyCluster(t, { requiresKeyTtl: true })
  const rejected = { code: 'invalid_request', field: 'ttl' }
  t.match(await leader.transact(acquire('a', 'mine', Infinity)), rejected)
  t.equal(await leader.transact((keys) => acquire('a', 'mine', Infinity)(keys) && keys.expire('a', 1000)), true)
  t.match(await leader.transact((keys) => keys.expire('a', Infinity)), rejected)
})

t.test('H78 a node that lags reports neither an empty result nor an error from its own table', async (t) => {
  const { time, leader, follower, until } = await startKeyCluster(t)
  const heal = follower.isolate()
  await leader.transact((keys) => ['a', 'b'].every((name) => acquire(name, 'mine')(keys)))
  const calls = [
    follower.begin(release('a', 'mine')),
    follower.begin(valueOf('b')),
    follower.begin((keys) => {
      if (keys.get('b') === undefined) throw new Error('the lock is lost')
      return 'held'
    }),
    follower.begin(acquire('b', 'second')),
  ]
  await time.advance(50)
  heal()
  t.same(await until(Promise.all(calls.map(({ result }) => result))), [true, 'mine', 'held', false])
  const error = new Error('from the body')
  const throws = (keys: Keys) => {
    keys.delete('b')
    throw error
  }
  t.same(await follower.transact(throws), { kind: 'failed', error })
  t.equal(await follower.transact(valueOf('b')), 'mine')
})

t.test('H79 a deletion by name deletes the key that a fresh table shows, and spares its successor', async (t) => {
  const { time, leader, follower, until } = await startKeyCluster(t)
  const handOver = (value: string) => (keys: Keys) => keys.delete('a') && keys.set('a', value, 60_000)
  await follower.transact(acquire('a', 'earlier'))
  let heal = follower.isolate()
  await leader.transact(handOver('mine'))
  const stale = follower.begin((keys) => keys.delete('a'), { deletesByName: true })
  heal()
  t.equal(await until(stale.result), true, 'one conflict shows only that the table was stale')

  heal = follower.isolate()
  await leader.transact(acquire('a', 'mine'))
  let hasSeenKey = false
  const late = follower.begin(
    (keys) => {
      if (keys.get('a')?.value === 'mine') [hasSeenKey, heal] = [true, follower.isolate()]
      return keys.delete('a')
    },
    { deletesByName: true },
  )
  heal()
  await time.until(() => hasSeenKey, 'the deletion has run on a fresh table')
  await leader.transact(handOver('successor'))
  heal()
  t.equal(await until(late.result), false)
  t.equal(await leader.transact(valueOf('a')), 'successor')
})

t.test('H80 a write that may still commit is reported as unknown, and the calls behind it as not done', async (t) => {
  const { time, leader, follower, until } = await startKeyCluster(t)
  const since = time.now()
  const heal = follower.isolate()
  const calls = [acquire('a', 'first'), acquire('a', 'second'), acquire('a', 'third'), valueOf('a')].map(
    (body) => follower.begin<unknown>(body).result,
  )
  const notDone = { code: 'no_leader' }
  t.match(await until(Promise.all(calls)), [{ kind: 'unknown' }, notDone, notDone, notDone])
  t.ok(time.now() - since < 6000, 'the calls time out together')
  heal()
  await time.advance(3000)
  t.ok(['first', null].includes((await leader.transact(valueOf('a'))) as string | null))
  t.equal(follower.service.quotas.pools.calls.total, 0)
})

t.test('calls of one node that write the same key wait for each other instead of conflicting', async (t) => {
  const { follower, until } = await startKeyCluster(t)
  const append = (names: string[], text: string) => (keys: Keys) => {
    for (const name of names) keys.set(name, (keys.get(name)?.value ?? '') + text, 1000)
  }
  const calls = '0123456789'
    .split('')
    .map((digit) => append(digit === '3' ? ['a', 'b'] : [Number(digit) % 2 ? 'a' : 'b'], digit))
  await until(Promise.all(calls.map((body) => follower.begin(body).result)))
  t.equal(follower.commands.length, 10)
  t.same(await follower.transact((keys) => [valueOf('a')(keys), valueOf('b')(keys)]), ['13579', '023468'])
})

t.test('a transaction gives up after eight conflicts', async (t) => {
  const { leader, follower } = await startKeyCluster(t)
  await follower.transact(acquire('a', 'mine'))
  const result = await follower.transact((keys) => {
    leader.begin((others) => others.expire('a', 60_000))
    keys.delete('a')
  })
  t.match(result, { code: 'overloaded' })
  t.equal(follower.commands.length, 1 + 8)
  t.equal(await leader.transact(valueOf('a')), 'mine')
})

t.test('S6 a transaction runs again if a key that it only reads has changed', async (t) => {
  const { leader, follower, until } = await startKeyCluster(t)
  const heal = follower.isolate()
  await leader.transact(acquire('a', 'theirs'))
  const { result } = follower.begin((keys) => keys.get('a') === undefined && acquire('b', 'mine')(keys))
  heal()
  t.equal(await until(result), false)
  t.equal(await leader.transact(valueOf('b')), null)
})

t.test('a transaction does nothing if a watched key has changed, even if its node has not seen that yet', async (t) => {
  const { leader, follower, until } = await startKeyCluster(t)
  await leader.transact(acquire('a', 'mine'))
  const watched = await follower.watch(['a', 'free'])
  t.equal(await follower.transact(acquire('b', 'mine'), { watched }), true)
  const heal = follower.isolate()
  await leader.transact((keys) => keys.expire('a', 70_000))
  const { result } = follower.begin(acquire('c', 'mine'), { watched })
  heal()
  t.same(await until(result), { kind: 'changed' })
  t.same(await follower.transact(valueOf('c'), { watched }), { kind: 'changed' })
  t.equal(await follower.transact(valueOf('c')), null)
})

t.test('keys and native grants exclude each other', async (t) => {
  const { leader } = await startKeyCluster(t)
  await leader.transact(acquire('key', 'mine'))
  t.match(await leader.native(operations.acquireLock, 'key', {}), { code: 'lock_held', holders: [{ redisKey: true }] })
  await leader.native(operations.acquireLock, 'exclusive', { ttlMs: 4000 })
  await leader.native(operations.acquireLock, 'shared', { ttlMs: 4000, mode: 'shared' })
  const { token } = await leader.native(operations.acquireLock, 'cooldown', { minHoldMs: 4000 })
  await leader.native(operations.releaseLock, 'cooldown', { token })
  for (const name of ['exclusive', 'shared', 'cooldown']) {
    const seen = await leader.transact((keys) => [keys.get(name), keys.ttlMs(name), keys.delete(name)])
    t.strictSame(seen, [{ value: undefined, token: undefined }, 3989, false], name)
    t.match(await leader.transact((keys) => keys.set(name, 'mine', 1000)), { code: 'lock_held' })
    t.match(await leader.transact((keys) => keys.expire(name, 1000)), { code: 'lock_held' })
  }
})

t.test('H81 a client that polls for a key does not overtake native waiters', async (t) => {
  const { time, leader, follower } = await startKeyCluster(t)
  await follower.transact(acquire('a', 'mine'))
  const waits = [1, 2].map(() => leader.native(operations.acquireLock, 'a', { waitMs: 10_000 }))
  await time.advance(10)
  t.equal(await follower.transact(release('a', 'mine')), true)
  for (const wait of waits) {
    t.equal(await follower.transact(acquire('a', 'next')), false)
    await leader.native(operations.releaseLock, 'a', { token: (await wait)['token'] })
  }
  t.equal(await follower.transact(acquire('a', 'next')), true)
})

t.test('an extension finds a revoked key held by another client, but reading and deleting it work', async (t) => {
  const { leader } = await startKeyCluster(t)
  await leader.transact(acquire('a', 'mine', 5000))
  t.match(await leader.native(operations.revokeLock, 'a', { reason: 'stuck' }), { revoked: 1 })
  const extend = leader.transact((keys) => keys.get('a')?.value === 'mine' && (keys.expire('a', 6000), true))
  t.equal(await extend, false)
  t.equal(await leader.transact((keys) => keys.expire('a', 6000)), false)
  t.equal(await leader.transact(valueOf('a')), 'mine')
  const result = await leader.transact((keys) => acquire('b', 'mine')(keys) && keys.set('a', 'mine', 6000))
  t.match(result, { code: 'token_stale', endedBy: 'revoked', reason: 'stuck' })
  t.equal(await leader.transact(valueOf('b')), null)
  t.equal(await leader.transact(release('a', 'mine')), true)
})

t.test('a key without a TTL can be broken but not revoked, and no native read shows its value', async (t) => {
  const { leader } = await startKeyCluster(t)
  await leader.transact(acquire('a', 'secret', Infinity))
  t.match(await leader.native(operations.revokeLock, 'a', {}), { code: 'redis_key', detail: /`break`/ })
  const responses = [await leader.native(operations.readLock, 'a'), await leader.native(operations.breakLock, 'a', {})]
  for (const response of responses) {
    t.match(response, { holders: [{ owner: 'test', redisKey: true, neverExpires: true }] })
    t.notMatch(JSON.stringify(response), 'secret')
  }
  t.equal(await leader.transact(valueOf('a')), null)
})

t.test('a node that lags does not reject keys because of an outdated cluster version', async (t) => {
  const { follower } = await startKeyCluster(t)
  const { table } = follower.replica
  const { version } = table
  Object.assign(table, { version: 4 })
  const { result } = follower.begin(acquire('a', 'mine'))
  table.version = version
  t.equal(await result, true)
  Object.assign(table, { version: 4 })
  t.match(await follower.transact(acquire('b', 'mine')), { detail: /is setting its version/ })
  t.equal(follower.commands.length, 1)
})
