// Tests what the workers of a group do while partitions are paused, and after the resume.
import t from 'tap'
import { groupOf, sizesOf, untilAborted } from './group-fixture.ts'

for (const count of [9, 10])
  t.test(`pausing some of ${count} partitions moves no other, and they count only as paused`, async (t) => {
    const { cluster, log, join, view } = await groupOf(t)
    const workers = ['a', 'b', 'c'].map((owner) => join(owner, count))
    await cluster.untilBalanced(workers)
    const operator = cluster.client()
    for (const { partitions } of [...workers]) {
      const paused = partitions.slice(0, 2).map(String).sort()
      log.length = 0
      for (const partition of paused) await operator.pause(`orders/partitions/${partition}`, { revoke: true })
      await cluster.advance(5000)
      t.match(await view(), { notRunning: 0, paused: 2, pauses: { length: 2 } })
      for (const partition of paused) await operator.resume(`orders/partitions/${partition}`)
      await cluster.untilBalanced(workers)
      t.same(log.map((line) => line.slice(2)).sort(), [...paused, ...paused].sort())
    }
  })

t.test('a paused partition keeps its worker until it is revoked, and is not shown as failing', async (t) => {
  const { cluster, join, view } = await groupOf(t)
  const worker = join('a', 3, {
    work: (held) => (held.partition === 0 ? untilAborted(held) : Promise.reject(new Error('no'))),
  })
  await cluster.advance(4000)
  await worker.client.pause('orders/partitions/1')
  t.match(await view(), {
    notRunning: 1,
    paused: 1,
    partitions: [Object, { state: 'paused', holder: { owner: 'a' } }, { state: 'failing' }],
  })
  t.match(
    await (await fetch(`${cluster.endpoints[0]}/metrics`)).text(),
    'holdfast_group_partitions_paused{group="orders"} 1',
  )
})

t.test('a worker with one failing partition stays healthy while its other partitions are paused and run', async (t) => {
  const { cluster, join, view } = await groupOf(t)
  const worker = join('a', 3, {
    work: (held) => (held.partition === 2 ? Promise.reject(new Error('no')) : untilAborted(held)),
  })
  await cluster.advance(60_000)
  await worker.client.pause('orders/partitions/')
  t.match(await view(), {
    running: 2,
    notRunning: 0,
    paused: 3,
    workers: [{ state: 'active' }],
    partitions: ['running', 'running', 'failing'].map((actualState) => ({ state: 'paused', actualState })),
  })
})

t.test('a worker that starts while its whole group is paused reports the pause, and no error', async (t) => {
  const { cluster, errors, troubles, join, view } = await groupOf(t)
  const old = join('old', ['eu', 'us'])
  await cluster.untilBalanced([old])
  await old.client.pause('orders/')
  await cluster.until(old.stop())
  const workers = [join('a', ['eu', 'us']), join('b', ['eu', 'us'])]
  await cluster.advance(65_000)
  t.match(troubles, [{ kind: 'paused' }, { kind: 'paused' }])
  t.match(await view(), { workerCount: 0, notRunning: 0, paused: 2 })
  await old.client.resume('orders/')
  await cluster.advance(100)
  t.same([sizesOf(workers), errors], [[1, 1], []])
})

for (const scope of ['orders/partitions/', 'orders/partitions/3', 'orders/partitions/3*'])
  t.test(
    `a join stops no partition in the paused scope ${scope}, and the group rebalances after the resume`,
    async (t) => {
      const { cluster, log, errors, join, view } = await groupOf(t)
      const a = join('a', 4)
      await cluster.untilBalanced([a])
      await a.client.pause(scope)
      const workers = [a, join('b', 4)]
      await cluster.advance(5000)
      t.same(log.slice(4), scope.endsWith('/') ? [] : ['-a2', '+b2'], 'partitions that are not paused still move')
      t.match(await view(), { running: 4, workers: [Object, { state: scope.endsWith('/') ? 'joining' : 'active' }] })
      await a.client.resume(scope)
      await cluster.advance(1100)
      t.same([sizesOf(workers), errors], [[2, 2], []])
    },
  )

t.test(
  'a paused partition restarts on its worker when it fails, and stops when it is removed from the list',
  async (t) => {
    const { cluster, log, join } = await groupOf(t)
    const a = join('a', ['x', 'y'], { work: () => Promise.reject(new Error('no')) })
    await cluster.advance(100)
    await a.client.pause('orders/partitions/x')
    await a.client.pause('orders/partitions/y')
    const b = join('b', ['x', 'y'])
    await cluster.advance(8000)
    t.equal(log.filter((line) => line === '+ay').length, 4)
    for (const worker of [a, b]) worker.setPartitions(['x'])
    await cluster.advance(0)
    t.same(a.partitions, ['x'])
  },
)

t.test('an exact pause keeps only its own partition from moving', async (t) => {
  const { cluster, join, view } = await groupOf(t)
  const names = ['logs/', 'logs/a', 'logs/b', 'logs/c']
  const first = join('a', names)
  await cluster.untilBalanced([first])
  for (const lock of ['orders/partitions/logs/', 'orders/partitions/']) await first.client.pause(lock, { exact: true })
  const second = join('b', names)
  await cluster.advance(30_000)
  t.match(await view(), { paused: 1, running: 4 })
  t.ok(first.partitions.includes('logs/'))
  t.ok(second.partitions.length > 0)
})
