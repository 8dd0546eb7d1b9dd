// Pauses through the real client and the real service, on virtual time.
import t from 'tap'
import type { Trouble } from '../../../../src/client/index.ts'
import { TestCluster } from '../../../../src/testing/index.ts'

const identities = {
  ops: { operate: ['*'] },
  team: { operate: ['team/', 'solo'] },
  app: { hold: ['*'] },
  reader: { read: ['team/a'] },
}

async function start() {
  const cluster = await TestCluster.start({ time: 'virtual', identities })
  const troubles: Trouble[] = []
  const as = (identity: keyof typeof identities) =>
    cluster.client({ key: cluster.keyOf(identity), owner: `${identity}-1`, onTrouble: (each) => troubles.push(each) })
  return Object.assign(cluster, { as, troubles })
}

t.test('rejected and waiting callers learn who paused a lock, why and until when', async (t) => {
  await using cluster = await start()
  const ops = cluster.as('ops')
  const app = cluster.as('app')
  await cluster.until(ops.pause('deploy/', { reason: 'release\nfreeze', durationMs: 200_000 }))
  const pause = { scope: 'deploy/', reason: 'release\nfreeze', identity: 'ops', owner: 'ops-1', endsAt: String }
  const message = /paused by ops \("ops-1"\) until 2\d.*Z: "release\\nfreeze"/
  await t.rejects(cluster.until(app.acquire('deploy/a', { waitMs: 0 })), {
    code: 'lock_held',
    message,
    details: { pause },
  })
  await t.rejects(cluster.until(app.acquireAll(['b', 'deploy/a'], { waitMs: 1000 })), {
    code: 'wait_timeout',
    details: { lock: 'deploy/a', pause },
  })
  t.equal(await cluster.until(app.tryAcquire('deploy/a')), null)
  t.match(await cluster.until(app.inspect('deploy/a')), { pause })

  const waiting = ['deploy/a', 'deploy/b'].map((lock) => app.acquire(lock, { waitMs: Infinity }))
  await cluster.advance(120_000)
  t.match(cluster.troubles, { length: 1, 0: { kind: 'paused', message } }, 'a pause is reported once')
  t.match(await cluster.until(Promise.all(waiting)), [{ name: 'deploy/a' }, { name: 'deploy/b' }])
  t.same(await cluster.until(app.listPauses()), [])
})

t.test('pausing and resuming need the operate permission on the whole scope', async (t) => {
  await using cluster = await start()
  const ops = cluster.as('ops')
  const team = cluster.as('team')
  for (const scope of ['*', 'team*', 'team', 'solo*', 'other/']) {
    await t.rejects(cluster.until(team.pause(scope)), { code: 'forbidden' }, scope)
    await t.rejects(cluster.until(team.resume(scope)), { code: 'forbidden' }, scope)
  }
  await t.rejects(cluster.until(cluster.as('app').pause('team/a')), { code: 'forbidden' })
  for (const scope of ['team/', 'team/b', 'solo']) await cluster.until(team.pause(scope))
  await cluster.until(ops.pause('secret'))
  const scopes = async (identity: keyof typeof identities) =>
    (await cluster.until(cluster.as(identity).listPauses())).map(({ scope }) => scope)
  t.same(await scopes('ops'), ['secret', 'solo', 'team/', 'team/b'])
  t.same(await scopes('reader'), ['team/'])
})

t.test('a pause revokes the holders of more locks than one page lists, and waits for them', async (t) => {
  await using cluster = await start()
  const ops = cluster.as('ops')
  const app = cluster.as('app')
  const names = Array.from({ length: 120 }, (_, index) => `work/${index}`)
  const locks = await cluster.until(
    Promise.all([
      ...names.map((name) => app.acquire(name)),
      ...names.slice(0, 12).map(() => app.acquire('work/shared', { mode: 'shared' })),
    ]),
  )
  const other = await cluster.until(app.acquire('worker'))
  await t.rejects(cluster.until(ops.pause('work/', { waitMs: 1000 })), {
    code: 'wait_timeout',
    message: /stays paused/,
  })
  t.notOk(
    locks.some(({ signal }) => signal.aborted),
    'holders keep their locks without `revoke`',
  )

  t.match(await cluster.until(ops.pause('work/', { revoke: true, waitMs: Infinity })), { revoked: 132 })
  t.ok(locks.every(({ signal }) => signal.aborted))
  t.same(await cluster.until(ops.listLocks('work/').next()), { done: true, value: undefined })
  t.notOk(other.signal.aborted)
})

t.test('waiting for the holders takes no longer for many locks that are released together', async (t) => {
  await using cluster = await start()
  const app = cluster.as('app')
  const locks = await cluster.until(Promise.all(Array.from({ length: 30 }, (_, index) => app.acquire(`work/${index}`))))
  const paused = cluster.as('ops').pause('work/', { waitMs: 3000 })
  await cluster.advance(1000)
  await cluster.until(Promise.all(locks.map((lock) => lock.release())))
  t.match(await cluster.until(paused), { scope: 'work/' })
})

t.test('waiting for the holders fails if one lock of many stays held', async (t) => {
  await using cluster = await start()
  const app = cluster.as('app')
  const [first] = await cluster.until(Promise.all([app.acquire('work/a'), app.acquire('work/b')]))
  const paused = cluster.as('ops').pause('work/', { waitMs: 3000 })
  await cluster.advance(1000)
  await cluster.until(first.release())
  await t.rejects(cluster.until(paused), { code: 'wait_timeout', message: /lock work\/b is still held/ })
})

t.test('waiting for the holders fails if the pause ends first', async (t) => {
  await using cluster = await start()
  await cluster.until(cluster.as('app').acquire('x'))
  const paused = cluster.as('ops').pause('x', { durationMs: 5000, waitMs: Infinity })
  await t.rejects(cluster.until(paused), { code: 'wait_timeout', message: /the pause of x has ended/ })
})

for (const [name, neighbor] of [
  ['*', 'billing'],
  ['cache/*', 'cache/users'],
  ['reports/', 'reports/daily'],
] as const) {
  t.test(`an exact pause of ${name} revokes and withholds only that lock`, async (t) => {
    await using cluster = await start()
    const ops = cluster.as('ops')
    const app = cluster.as('app')
    const held = await cluster.until(Promise.all([app.acquire(name), app.acquire(neighbor)]))
    const pause = { scope: `${name} (exact)`, lock: name }
    t.match(await cluster.until(ops.pause(name, { exact: true, revoke: true })), { ...pause, revoked: 1 })
    t.match(await cluster.until(app.inspect(name)), { pause })
    t.match(await cluster.until(app.inspect(neighbor)), { pause: undefined, holders: [{ revoked: undefined }] })
    await cluster.until(Promise.allSettled([held[0].release()]))
    t.match(await cluster.until(ops.pause(name, { exact: true, waitMs: 1000 })), pause, 'the neighbor is not awaited')
    t.equal(await cluster.until(app.tryAcquire(name)), null)

    t.match(await cluster.until(ops.resume(name)), { resumed: null, remaining: [pause] }, 'the prefix is another scope')
    await cluster.until(ops.pause(name))
    t.match(await cluster.until(ops.resume(name, { exact: true })), {
      resumed: pause,
      remaining: [{ lock: undefined }],
    })
  })
}

t.test('an exact pause needs the permission for that lock', async (t) => {
  await using cluster = await start()
  const team = cluster.as('team')
  await t.rejects(cluster.until(team.pause('solo*', { exact: true })), { code: 'forbidden' })
  await t.rejects(cluster.until(team.resume('solo*', { exact: true })), { code: 'forbidden' })
  t.match(await cluster.until(team.pause('team/*', { exact: true })), { lock: 'team/*' })
  t.match(await cluster.until(team.pause('solo', { exact: true })), { scope: 'solo', lock: undefined })
  t.same(await cluster.until(cluster.as('reader').listPauses()), [])
})

t.test('a short pause keeps a freeze and still revokes, and shortens it only on request', async (t) => {
  await using cluster = await start()
  const team = cluster.as('team')
  const app = cluster.as('app')
  await cluster.until(app.acquire('team/a'))
  await cluster.until(cluster.as('ops').pause('team/', { reason: 'freeze' }))
  const freeze = { scope: 'team/', identity: 'ops', reason: 'freeze', endsAt: null }
  const kept = await cluster.until(team.pause('team/*', { durationMs: 1000, revoke: true }))
  t.match(kept, { ...freeze, previous: freeze, kept: true, revoked: 1 })
  await cluster.advance(5000)
  t.equal(await cluster.until(app.tryAcquire('team/b')), null)

  const shortened = await cluster.until(team.pause('team/', { durationMs: 1000, shorten: true }))
  t.match(shortened, { identity: 'team', endsInMs: 1000, previous: freeze, kept: undefined })
  await cluster.advance(5000)
  t.match(await cluster.until(app.tryAcquire('team/b')), { name: 'team/b' })
})
