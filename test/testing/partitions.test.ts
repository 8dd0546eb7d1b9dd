// Tests partition groups through the client. partitions-property.test.ts covers balance and safety under faults.
import t from 'tap'
import type { Test } from 'tap'
import { once } from 'node:events'
import { Call } from '../../src/client/calls/call.ts'
import type { PartitionList, PartitionOptions, PartitionWork, Trouble } from '../../src/client/index.ts'
import { TestCluster } from '../../src/testing/index.ts'
import type { TestClientOptions, TestClusterOptions } from '../../src/testing/index.ts'
import { gate } from '../support/client/client-world.ts'

const untilAborted: PartitionWork = ({ signal }) => once(signal, 'abort')

interface WorkerSetup extends PartitionOptions {
  readonly work?: PartitionWork
  readonly client?: TestClientOptions
}

/** Starts a cluster. `log` records each start and end of work, such as `+a0` and `-a0` for partition 0 of worker a. */
async function groupOf(t: Test, clusterOptions: TestClusterOptions = {}) {
  const cluster = await TestCluster.start({ time: 'virtual', nodes: 1, ...clusterOptions })
  t.teardown(() => cluster.stop())
  const log: string[] = []
  const errors: unknown[][] = []
  const troubles: Trouble[] = []
  const join = (owner: string, list: PartitionList, setup: WorkerSetup = {}) => {
    const { work = untilAborted, client: clientOptions, ...options } = setup
    const client = cluster.client({ owner, ttlMs: 3000, onTrouble: (one) => troubles.push(one), ...clientOptions })
    const logged: PartitionWork = async (held) => {
      log.push(`+${owner}${held.partition}`)
      try {
        await work(held)
      } finally {
        log.push(`-${owner}${held.partition}`)
      }
    }
    const onError = (...reported: unknown[]) => errors.push(reported)
    return Object.assign(client.partitions('orders', list, logged, { onError, ...options }), { client })
  }
  return { cluster, log, errors, troubles, join }
}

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
    const [a, b] = [
      join('a', 2, { work, signal: abort.signal }),
      join('b', ['0', '1'], { signal: AbortSignal.abort() }),
    ]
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

t.test('an onError that throws does not end the worker', async (t) => {
  const { cluster, log, join } = await groupOf(t)
  const warnings = t.capture(process, 'emitWarning')
  const fail = () => JSON.parse('')
  join('a', 1, { work: fail, onError: fail })
  await cluster.advance(1500)
  t.same(log, ['+a0', '-a0', '+a0', '-a0'])
  t.match(warnings(), { length: 2, 0: { args: [/^partition 0 of orders failed/] } })
})

t.test('a lost session is reported once, and the worker joins again when all its work has returned', async (t) => {
  const { cluster, log, errors, join } = await groupOf(t)
  const { work, finish } = slowWork(0)
  const reasons: unknown[] = []
  const noted: PartitionWork = async (held) => (await work(held), reasons.push(held.signal.reason))
  const worker = join('a', 2, { work: noted })
  await cluster.untilBalanced([worker])
  await cluster.loseLock('orders/partitions/0')
  await cluster.advance(5000)
  t.same([log, worker.partitions], [['+a0', '+a1', '-a0'], []])
  t.match(reasons, [{ code: 'lock_lost' }])
  finish()
  await cluster.untilBalanced([worker])
  t.match(errors, { length: 1, 0: [{ code: 'lock_lost' }, null] })
})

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

t.test('workers with different lists report that once, and run every partition of either list', async (t) => {
  const { cluster, log, troubles, join } = await groupOf(t)
  const old = join('old', ['a', 'b', 'c'])
  await cluster.untilBalanced([old])
  const added = [join('new', ['b', 'c', 'd', 'e']), join('new', ['b', 'c', 'd', 'e'])]
  await cluster.untilBalanced([old, ...added])
  t.same(
    [old, ...added].map(({ partitions }) => partitions.length),
    [3, 1, 1],
  )
  t.notOk(log.some((line) => line.startsWith('-old')))
  t.match(troubles, { length: 3, 0: { kind: 'partitions_differ' } })
  t.ok(troubles.some(({ message }) => message.includes('3 here, 4 at "new"')))
  await old.stop()
  await cluster.untilBalanced(added)
  t.same(added.flatMap(({ partitions }) => partitions.map(String)).sort(), ['b', 'c', 'd', 'e'])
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
    ['/v1/locks/x'],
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
