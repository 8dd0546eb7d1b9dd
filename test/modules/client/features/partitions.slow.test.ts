// Tests partition groups through the client. partitions-property.slow.test.ts covers balance and safety under faults.
import t from 'tap'
import { once } from 'node:events'
import { Call } from '../../../../src/client/calls/call.ts'
import type { PartitionList, PartitionWork, PartitionWorker } from '../../../../src/client/index.ts'
import { gate } from '../../../support/client/client-world.ts'
import { eventBlocker } from '../../../support/client/event-blocker.ts'
import { groupOf, sizesOf, untilAborted } from './group-fixture.ts'

/** Work that returns only when `finish` is called, or at once for the partitions in `quick`. */
function slowWork(...quick: unknown[]) {
  const { opened, open } = gate()
  const work: PartitionWork = (held) => (quick.includes(held.partition) ? untilAborted(held) : opened)
  return { work, finish: open }
}

t.test('a fourth worker takes three of twelve partitions, and only those move again when it leaves', async (t) => {
  const { cluster, log, errors, troubles, join } = await groupOf(t)
  const workers = ['a', 'b', 'c'].map((owner) => join(owner, 12))
  await cluster.untilBalanced(workers)
  log.length = 0
  const fourth = join('d', 12)
  await cluster.untilBalanced([...workers, fourth])
  t.same([log.length, ...[...workers, fourth].map(({ partitions }) => partitions.length)], [6, 3, 3, 3, 3])
  await fourth.stop()
  await cluster.untilBalanced(workers)
  t.same([log.length, ...[...workers, fourth].map(({ partitions }) => partitions.length)], [12, 4, 4, 4, 0])
  t.same([errors, troubles], [[], []])
})

t.test('workers that start together start each partition once, and a large group survives a crash', async (t) => {
  const { cluster, log, join } = await groupOf(t)
  const crashing = join('a', 200)
  const others: PartitionWorker[] = []
  for (const owner of ['b', 'c', 'd', 'e']) {
    await cluster.advance(3)
    others.push(join(owner, 200))
  }
  await cluster.untilBalanced([crashing, ...others])
  t.same([log.length, sizesOf(others)], [200, [40, 40, 40, 40]])
  cluster.crash(crashing.client)
  await cluster.advance(3500)
  t.same([log.length, sizesOf(others)], [240, [50, 50, 50, 50]])
})

t.test('a partition is an ordinary lock, and the order of a list does not matter', async (t) => {
  const { cluster, troubles, join } = await groupOf(t)
  const client = cluster.client()
  const tokens = new Map<string, number>()
  const first = client.partitions('orders', ['us', 'eu/west'], ({ partition, token, signal }) => {
    tokens.set(partition, token)
    return once(signal, 'abort')
  })
  await cluster.untilBalanced([first])
  t.same(first.partitions satisfies readonly string[], ['us', 'eu/west'])
  t.match(await client.inspect('orders/partitions/eu/west'), { holders: [{ token: tokens.get('eu/west') }] })
  await cluster.untilBalanced([first, join('b', ['eu/west', 'us'])])
  t.same([first.partitions.length, troubles], [1, []])
})

t.test('a partition is handed over when its work has returned, however long after the TTL', async (t) => {
  const { cluster, log, join } = await groupOf(t)
  const { work, finish } = slowWork()
  const signals: AbortSignal[] = []
  await cluster.untilBalanced([join('a', 2, { work: (held) => (signals.push(held.signal), work(held)) })])
  join('b', 2)
  await cluster.advance(10_000)
  t.same(log, ['+a0', '+a1'])
  t.match(signals, [{ aborted: false }, { reason: { code: 'aborted', message: /moves to another worker/ } }])
  finish()
  await cluster.advance(0)
  t.ok(log.indexOf('+b1') > log.indexOf('-a1'))
})

for (const how of ['stop', 'close', 'signal'] as const) {
  t.test(`after ${how}, slow work delays only its own partition, and nothing is left behind`, async (t) => {
    const { cluster, errors, join } = await groupOf(t)
    const { work, finish } = slowWork(0)
    const abort = new AbortController()
    const a = join('a', 2, { work, signal: abort.signal })
    const b = join('b', ['0', '1'], { signal: AbortSignal.abort() })
    await cluster.untilBalanced([a])
    if (how === 'signal') abort.abort()
    const ended = how === 'close' ? a.client.close() : how === 'stop' ? a.stop() : null
    const c = join('c', 2)
    await cluster.advance(5000)
    t.same([a.partitions, b.partitions, c.partitions], [[1], [], [0]])
    finish()
    await ended
    await cluster.untilBalanced([c])
    t.same([await a.client.close(), errors], [{ unconfirmed: [] }, []])
  })
}

for (const isClosed of [false, true])
  t.test(
    `in an outage, only work that still runs gets an overlap warning${isClosed ? ' after close' : ''}`,
    async (t) => {
      const { cluster, troubles, join } = await groupOf(t)
      const { work, finish } = slowWork(0)
      const worker = join('a', 2, { work })
      await cluster.untilBalanced([worker])
      cluster.partition([worker.client])
      if (isClosed) void worker.client.close()
      await cluster.advance(10_000)
      t.match(
        troubles.filter(({ kind }) => kind === 'work_outlives_lock'),
        [{ lock: 'orders/partitions/1' }],
      )
      finish()
    },
  )

t.test('a worker leaves the group before it releases its partitions', async (t) => {
  const { cluster, join } = await groupOf(t)
  const worker = join('a', 3, { work: ({ signal }) => new Promise((resolve) => (signal.onabort = resolve)) })
  await cluster.untilBalanced([worker])
  const events = cluster.client().watch({ prefix: 'orders/' }, { state: false })
  while ((await events.next()).value?.type !== 'synced');
  await worker.client.close()
  t.match((await events.next()).value, { type: 'released', lock: /^orders\/workers\// })
})

t.test('work that throws is reported, and restarted under the same lock with a growing delay', async (t) => {
  const { cluster, errors, join } = await groupOf(t)
  const starts: { at: number; token: number; signal: AbortSignal }[] = []
  const work: PartitionWork = ({ token, signal }) => {
    starts.push({ at: cluster.now(), token, signal })
    return starts.length === 9 ? once(healthy.signal, 'abort').then(fail) : fail()
  }
  const fail = () => Promise.reject(new Error('no broker'))
  const healthy = new AbortController()
  join('a', 1, { work, retryMs: 10 })
  await cluster.advance(1500)
  const delays = () => starts.slice(1).map(({ at }, index) => at - Number(starts[index]?.at))
  t.same(delays(), [10, 20, 40, 80, 160, 320, 320, 320])
  t.match(errors, { length: 8, 7: [{ message: 'no broker' }, 0] })
  t.same([new Set(starts.map(({ token }) => token)).size, starts[0]?.signal.aborted], [1, true])
  await cluster.advance(1000)
  healthy.abort()
  await cluster.advance(15)
  t.equal(starts.length, 10, 'the delay starts over after the work has run for a while')
})

t.test('work that returns early is restarted without a report, and an error while stopping is reported', async (t) => {
  const { cluster, log, errors, join } = await groupOf(t)
  const work: PartitionWork = async ({ partition, signal }) => {
    if (partition === 0) return
    await once(signal, 'abort')
    throw partition === 1 ? signal.reason : new Error('the commit failed')
  }
  const worker = join('a', 3, { work })
  await cluster.advance(2500)
  await worker.stop()
  t.equal(log.filter((line) => line === '+a0').length, 3)
  t.match(errors, { length: 1, 0: [{ message: 'the commit failed' }, 2] })
})

t.test('work is restarted after an error whose message is not a string', async (t) => {
  const { cluster, log, errors, join } = await groupOf(t)
  const error = Object.assign(new Error('rejected'), { message: ['id is required'] })
  join('a', 1, { work: () => Promise.reject(error) })
  await cluster.advance(1500)
  t.same(log, ['+a0', '-a0', '+a0', '-a0'])
  t.same(errors.flat(), [error, 0, error, 0])
})

t.test('an onError that throws does not end the worker', async (t) => {
  const { cluster, log, join } = await groupOf(t)
  const warnings = t.capture(process, 'emitWarning')
  const fail = () => JSON.parse('')
  join('a', 1, { work: fail, onError: fail })
  await cluster.advance(1500)
  t.same(log, ['+a0', '-a0', '+a0', '-a0'])
  t.match(warnings(), { length: 2, 0: { args: [/^partition 0 of orders failed/, 'HoldfastWarning'] } })
})

t.test(
  'a lost session is reported at once, and the worker joins again without the partition whose work hangs',
  async (t) => {
    const { cluster, log, errors, join } = await groupOf(t)
    const { work, finish } = slowWork(0)
    const reasons: unknown[] = []
    const noted: PartitionWork = async (held) => (await work(held), reasons.push(held.signal.reason))
    const worker = join('a', 2, { work: noted })
    await cluster.untilBalanced([worker])
    await cluster.loseLock('orders/partitions/0')
    await cluster.advance(0)
    t.match([errors, reasons], [[[{ code: 'lock_lost' }, null]], [{ code: 'lock_lost' }]])
    await cluster.advance(5000)
    t.same([log, worker.partitions], [['+a0', '+a1', '-a0', '+a0'], [0]])
    finish()
    await cluster.untilBalanced([worker])
    t.match(errors, { length: 1, 0: [{ code: 'lock_lost' }, null] })
  },
)

t.test('a revoked or broken partition restarts with a new token, and the others keep running', async (t) => {
  const { cluster, log, errors, join } = await groupOf(t)
  const worker = join('a', 2)
  await cluster.untilBalanced([worker])
  for (const how of ['revokeLock', 'breakLock'] as const) {
    await cluster[how]('orders/partitions/1')
    await cluster.advance(1500)
  }
  t.same(log, ['+a0', '+a1', '-a1', '+a1', '-a1', '+a1'])
  t.match(errors, [
    [{ details: { endedBy: 'revoked' } }, 1],
    [{ details: { endedBy: 'broken' } }, 1],
  ])
})

t.test('a worker does not request a partition again because of a grant that it has already given up', async (t) => {
  const { cluster, join } = await groupOf(t, { nodes: 3 })
  const a = join('a', 3, { maxPartitions: 1 })
  await cluster.untilBalanced([a])
  const b = join('b', 3, { maxPartitions: 1 })
  await cluster.untilBalanced([a, b])
  await a.stop()
  // Partitions 0 and 1 now compete for the only place. Each outdated grant of one would displace the other.
  let grants = 0
  const counting = (async () => {
    for await (const { type } of b.client.watch({ prefix: 'orders/' }))
      if (type === 'granted' && ++grants > 9) await b.stop()
  })()
  await cluster.revokeLock('orders/partitions/1')
  await cluster.advance(2000)
  t.same([b.partitions, grants], [[0], 1])
  await b.client.close()
  await counting
})

t.test('a partition waits for an outside holder, and for the lock delay after a crash', async (t) => {
  const { cluster, join } = await groupOf(t)
  const outside = await cluster.client().acquire('orders/partitions/1')
  const a = join('a', 2, { client: { lockDelayMs: 5000, maxHoldMs: 60_000 } })
  await cluster.advance(1000)
  t.same(a.partitions, [0])
  await outside.release()
  await cluster.untilBalanced([a])
  cluster.crash(a.client)
  const b = join('b', 2)
  await cluster.advance(7000)
  t.same(b.partitions, [])
  await cluster.advance(2000)
  t.same(b.partitions, [0, 1])
})

t.test("the client's maximum hold time restarts partitions, but does not end the membership", async (t) => {
  const { cluster, errors, join } = await groupOf(t)
  join('a', 1, { client: { maxHoldMs: 2000 } })
  await cluster.advance(3500)
  t.match(errors, { length: 1, 0: [{ details: { endedBy: 'max_hold' } }, 0] })
})

t.test('workers with different lists report that once, and share the partitions of both lists evenly', async (t) => {
  const { cluster, troubles, join } = await groupOf(t)
  const old = join('old', ['a', 'b', 'c'])
  await cluster.untilBalanced([old])
  const added = [join('new', ['b', 'c', 'd', 'e']), join('new', ['b', 'c', 'd', 'e'])]
  await cluster.untilBalanced([old, ...added])
  t.same(sizesOf([old, ...added]), [2, 2, 1])
  t.match(troubles, { length: 3, 0: { kind: 'partitions_differ' } })
  t.ok(troubles.some(({ message }) => message.includes('3 here, 4 at "new"')))
  await old.stop()
  await cluster.untilBalanced(added)
  t.same(added.flatMap(({ partitions }) => partitions.map(String)).sort(), ['b', 'c', 'd', 'e'])
})

t.test('a rolling deployment that adds a partition keeps the shares even', async (t) => {
  const { cluster, join } = await groupOf(t)
  const tenants = (length: number) => Array.from({ length }, (_, index) => `tenant-${index}`)
  const workers = ['a', 'b', 'c', 'd'].map((owner) => join(owner, tenants(16)))
  await cluster.untilBalanced(workers)
  for (const [index, old] of workers.entries()) {
    await old.stop()
    workers[index] = join(`new-${index}`, tenants(17))
    await cluster.untilBalanced(workers)
    t.match(sizesOf(workers).join(''), /^4*54*$/)
  }
})

t.test('a new list stops the removed partitions, starts the added ones, and leaves the others running', async (t) => {
  const { cluster, log, errors, join } = await groupOf(t)
  const reasons: unknown[] = []
  const work: PartitionWork = async (held) => (await untilAborted(held), reasons.push(held.signal.reason))
  const workers = [join('a', ['w', 'x', 'y', 'z'], { work }), join('b', ['w', 'x', 'y', 'z'], { work })]
  await cluster.untilBalanced(workers)
  log.length = reasons.length = 0
  t.throws(() => workers[0]?.setPartitions([]), { code: 'invalid_option' })
  // Two processes never change their lists at the same instant. Until the second has, only the first can run `v`.
  for (const worker of workers) {
    worker.setPartitions(['v', 'w', 'x', 'y'])
    await cluster.advance(50)
  }
  await cluster.untilBalanced(workers)
  t.same([log, sizesOf(workers), errors], [['+av', '-bz', '-av', '+bv'], [2, 2], []])
  t.match(reasons, [
    { code: 'aborted', message: 'orders/partitions/z was removed from the list' },
    { code: 'aborted', message: 'orders/partitions/v moves to another worker' },
  ])
})

for (const how of ['revokeLock', 'breakLock', 'maxHoldMs'] as const) {
  t.test(`work that hangs past ${how} is reported, and another worker takes its partition`, async (t) => {
    const { cluster, log, errors, join } = await groupOf(t)
    const { work, finish } = slowWork()
    const a = join('a', 2, { work, maxPartitions: 1, maxHoldMs: how === 'maxHoldMs' ? 3000 : 0 })
    await cluster.untilBalanced([a])
    const b = join('b', 2)
    await cluster.untilBalanced([a, b])
    if (how !== 'maxHoldMs') await cluster[how]('orders/partitions/0')
    await cluster.advance(4000)
    t.same(
      [log, b.partitions],
      [
        ['+a0', '+b1', '+b0'],
        [0, 1],
      ],
    )
    t.match(errors, { length: 1, 0: [{ code: 'lock_lost' }, 0] })
    finish()
    await cluster.advance(100)
    t.same(sizesOf([a, b]), [1, 1], 'the worker takes a share again when the work has returned')
  })
}

for (const how of ['throws', 'releases its lock'] as const) {
  t.test(`a partition whose work always ${how} moves to another worker, and returns ever more rarely`, async (t) => {
    const { cluster, join } = await groupOf(t)
    const startedAt: number[] = []
    const work: PartitionWork = ({ lock }) => {
      startedAt.push(cluster.now())
      return how === 'throws' ? Promise.reject(new Error('no broker')) : lock.release()
    }
    const healthy = join('a', 2)
    await cluster.untilBalanced([healthy])
    join('b', 2, { work })
    await cluster.advance(3500)
    t.same(healthy.partitions, [0, 1])
    await cluster.advance(120_000)
    const delays = startedAt.slice(1).map((at, index) => Math.round((at - Number(startedAt[index])) / 1000))
    t.same(
      [delays, healthy.partitions],
      [
        [1, 2, 16, 32, 64],
        [0, 1],
      ],
    )
  })
}

t.test('a bad host hands over more partitions than its record can name, and none counts as running', async (t) => {
  const { cluster, errors, join, view } = await groupOf(t)
  const tenants = Array.from({ length: 12 }, (_, index) => String(index).padStart(300, 'x'))
  join('bad', tenants, {
    work: ({ partition }) => Promise.reject(new Error(`${partition}`.slice(-2).padEnd(300, '密'))),
  })
  await cluster.advance(4000)
  t.match(await view(), { notRunning: 12, workers: [{ state: 'standby', unnamedFailing: 9, cause: /^10密+…$/ }] })
  const healthy = join('a', tenants)
  await cluster.advance(2000)
  t.equal(healthy.partitions.length, 12)
  t.match(await view(), { notRunning: 0, workers: [{ state: 'standby', cause: /密/ }, { state: 'active' }] })
  t.notOk(
    errors.some(([, partition]) => partition === null),
    'every record fits into the metadata',
  )
})

t.test(
  'a partition that fails everywhere shows its cause, and the workers that run the others are active',
  async (t) => {
    const { cluster, join, view } = await groupOf(t)
    const work: PartitionWork = (held) =>
      held.partition === 3 ? Promise.reject(new Error('bad message')) : untilAborted(held)
    for (const owner of ['a', 'b', 'c']) join(owner, 9, { work })
    await cluster.advance(15_000)
    const worker = { state: 'active', failing: ['3'], cause: 'bad message' }
    t.match(await view(), {
      notRunning: 1,
      workers: [worker, worker, worker],
      partitions: { 3: { state: 'failing', cause: 'bad message' } },
    })
  },
)

for (const how of ['stop', 'crash'])
  t.test(`after the ${how} of its last worker, a group is reported without workers until it is retired`, async (t) => {
    const { cluster, join, view } = await groupOf(t)
    const worker = join('a', 2)
    await cluster.untilBalanced([worker])
    worker.setPartitions(3)
    await cluster.untilBalanced([worker])
    if (how === 'stop') await cluster.until(worker.stop())
    else cluster.crash(worker.client)
    await cluster.advance(5000)
    const series = async () =>
      (await (await fetch(`${cluster.endpoints[0]}/metrics`)).text()).match(
        /^holdfast_group_(?:workers|partitions_not).*/gm,
      )
    t.match(await view(), { workerCount: 0, partitionCount: 3, notRunning: 3 })
    t.same(await series(), [
      'holdfast_group_partitions_not_running{group="orders"} 0',
      'holdfast_group_workers{group="orders"} 0',
    ])
    await cluster.client().retireGroup('orders')
    t.same([(await view()).partitionCount, await series()], [0, null])
  })

t.test('a host whose process crashes every eight seconds gets partitions only once', async (t) => {
  const { cluster, join } = await groupOf(t)
  const healthy = ['a:1', 'b:1'].map((owner) => join(owner, 12, { ttlMs: 30_000 }))
  await cluster.untilBalanced(healthy)
  const running: number[] = []
  for (let pid = 1; pid <= 7; pid++) {
    const { client } = join(`c:${pid}`, 12, { ttlMs: 30_000 })
    await cluster.advance(8000)
    running.push(healthy.flatMap(({ partitions }) => partitions).length)
    cluster.crash(client)
  }
  t.same(running, [8, 8, 8, 12, 12, 12, 12], 'all run again once the first session has expired')
})

t.test('a healthy new worker gets its share of the running partitions during a crash loop', async (t) => {
  const { cluster, join } = await groupOf(t)
  const healthy = [join('a', 12, { ttlMs: 30_000 })]
  await cluster.untilBalanced(healthy)
  for (let restarts = 0; restarts < 4; restarts++) {
    const { client } = join('bad', 12, { ttlMs: 30_000 })
    await cluster.advance(2000)
    cluster.crash(client)
    if (restarts === 1) healthy.push(join('b', 12, { ttlMs: 30_000 }))
    await cluster.advance(1000)
  }
  t.same(sizesOf(healthy), [3, 3], 'the first crashed process still blocks the other six')
})

t.test('a process that restarts after one crash inherits its partitions, and nothing else moves', async (t) => {
  const { cluster, log, join } = await groupOf(t)
  const a = join('a', 4, { ttlMs: 10_000 })
  const b = join('b', 4, { ttlMs: 10_000 })
  await cluster.untilBalanced([a, b])
  const inherited = b.partitions
  log.length = 0
  cluster.crash(b.client)
  await cluster.untilBalanced([a, join('c', 4, { ttlMs: 10_000 })])
  t.same(
    log,
    inherited.map((partition) => `+c${partition}`),
  )
})

t.test('a worker without events reports that, and joins only when they arrive', async (t) => {
  const { cluster, errors, join } = await groupOf(t)
  const blockEvents = eventBlocker(t)
  const workers = [join('a', 4), join('b', 4)] as const
  const unblock = await blockEvents(workers[1].client)
  await cluster.advance(60_000)
  t.same(sizesOf(workers), [4, 0])
  t.match(errors, { length: 1, 0: [{ code: 'unreachable', message: /receives no events.*proxy/ }, null] })
  unblock()
  await cluster.untilBalanced(workers)
})

t.test('a member that loses its events keeps its partitions, and the others take what it does not claim', async (t) => {
  const { cluster, join } = await groupOf(t)
  const blockEvents = eventBlocker(t)
  const a = join('a', 6)
  const b = join('b', 6)
  const c = join('c', 6)
  await cluster.untilBalanced([a, b, c])
  const unblock = await blockEvents(b.client)
  await c.stop()
  await cluster.advance(5500)
  t.same(sizesOf([a, b]), [4, 2])
  unblock()
  await cluster.advance(12_000)
  t.same(sizesOf([a, b]), [3, 3])
})

t.test('a member of a quiet group reports that its events have stopped, and keeps working', async (t) => {
  const { cluster, log, errors, join } = await groupOf(t)
  const blockEvents = eventBlocker(t)
  const worker = join('a', 1)
  await cluster.untilBalanced([worker])
  await blockEvents(worker.client)
  await cluster.advance(60_000)
  t.same(log, ['+a0'])
  t.match(errors, { length: 1, 0: [{ message: /receives no events/ }, null] })
})

t.test('many small groups spread over the processes', async (t) => {
  const { cluster } = await groupOf(t)
  const processes: PartitionWorker[][] = []
  for (const owner of ['a', 'b', 'c']) {
    const client = cluster.client({ owner })
    processes.push(Array.from({ length: 24 }, (_, group) => client.partitions(`feed-${group}`, 1, untilAborted)))
    await cluster.advance(100)
  }
  const loads = processes.map((workers) => workers.flatMap(({ partitions }) => partitions).length)
  t.ok(loads.every((load) => load >= 4) && loads.reduce((a, b) => a + b) === 24, loads.join())
})

t.test('a group stays balanced when its client joins and leaves another', async (t) => {
  const { cluster, join } = await groupOf(t)
  const worker = join('a', 2)
  await cluster.untilBalanced([worker])
  const other = worker.client.partitions('mail', 1, untilAborted)
  await t.resolves(cluster.untilBalanced([worker]))
  await other.stop()
  await t.resolves(cluster.untilBalanced([worker]))
})

t.test('after an outage that outlasts the TTL, the group resumes without waiting for its old sessions', async (t) => {
  const { cluster, join } = await groupOf(t, { nodes: 3 })
  // Work that lost its lock before the outage, and still hangs, must not delay the rest.
  const { work, finish } = slowWork(1, 2, 3)
  const workers = [join('a', 4, { ttlMs: 30_000, work })]
  await cluster.untilBalanced(workers)
  workers.push(join('b', 4, { ttlMs: 30_000 }))
  await cluster.revokeLock('orders/partitions/0')
  await cluster.advance(41_000)
  const cuts = [cluster.partition(['n1']), cluster.partition(['n2'])]
  await cluster.advance(45_000)
  for (const cut of cuts) await cut.heal()
  await cluster.advance(10_000)
  t.equal(workers.flatMap(({ partitions }) => partitions).length, 4)
  finish()
})

t.test('keys that are limited to the prefix of the group suffice, and a missing permission is reported', async (t) => {
  const identities = { ann: { hold: ['orders/'] }, bob: { hold: ['orders/'] }, eve: { hold: ['other/'] } }
  const { cluster, errors, join } = await groupOf(t, { identities })
  const workers = Object.keys(identities).map((name) => join(name, 4, { client: { key: cluster.keyOf(name) } }))
  await cluster.advance(20_000)
  t.same(
    workers.map(({ partitions }) => partitions.length),
    [2, 2, 0],
  )
  t.match(errors, { length: 1, 0: [{ code: 'forbidden' }, null] })
})

t.test('a settled group sends nothing but renewals', async (t) => {
  const { cluster, join } = await groupOf(t)
  await cluster.untilBalanced([join('a', 8), join('b', 8)])
  const attempts = t.capture(Call.prototype, 'attempt', Reflect.get(Call.prototype, 'attempt'))
  await cluster.advance(120_000)
  await cluster.client().inspect('x')
  t.same(
    attempts().flatMap(({ args: [{ path }] }) => (path.endsWith('/renew') ? [] : [path])),
    ['/v1/locks/x?limit=1000'],
  )
})

t.test('invalid arguments throw at once', async (t) => {
  const { cluster, join } = await groupOf(t)
  const lists = [0, 1.5, NaN, 10_001, '12', undefined, [], [1, 2], [''], ['a', 'a'], ['a\n'], new Set('a')]
  for (const list of lists) t.throws(() => join('a', list as PartitionList), { code: 'invalid_option' })
  for (const options of [{ maxPartitions: 0 }, { retryMs: 0 }, { max: 3 }, { ttlMs: 5 }])
    t.throws(() => join('a', 1, options), { code: 'invalid_option' })
  const client = cluster.client()
  t.throws(() => client.partitions('x'.repeat(257), 1, untilAborted), { message: /at most 256 bytes/ })
  await client.close()
  t.throws(() => client.partitions('orders', 1, untilAborted), { code: 'closed' })
})
