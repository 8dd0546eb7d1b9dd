// Histories of workers that send heartbeats, beside workers of the Node.js client.
import t from 'tap'
import type { Test } from 'tap'
import { once } from 'node:events'
import { oldestServedVersion } from '../../../../src/lockfsm/state/version.ts'
import type { ClusterOptions } from '../liveness/cluster.ts'
import { leaderOf } from '../liveness/run.ts'
import { Group, sizesOf, untilAborted } from './group.ts'
import type { Worker } from './group.ts'
import type { Work } from './heartbeat-worker.ts'

async function start(t: Test, options: Partial<ClusterOptions> = {}): Promise<Group> {
  const group = await Group.start(options)
  t.teardown(() => group.stop())
  return group
}

const startsIn = (log: readonly string[]): string[] => log.filter((line) => line.startsWith('+'))
const lockOf = (partition: unknown): string => `/v1/locks/orders%2Fpartitions%2F${String(partition)}`

t.test('workers of both kinds balance with the fewest moves, before the upgrade is finalized', async (t) => {
  const group = await start(t, { nodes: 3, maxVersion: oldestServedVersion })
  const count = 12
  const a = group.join('a', { count })
  const b = group.joinNode('b', { count })
  const c = group.join('c', { count })
  await group.untilBalanced([a, b, c], count)
  group.log.length = 0
  const d = group.join('d', { count })
  t.ok((await group.untilBalanced([a, b, c, d], count)) <= 3000)
  await group.pass(4000)
  t.equal(startsIn(group.log.splice(0)).length, 3, 'a join moves one share')
  t.match(await group.view(), { running: 12, workers: Array(4).fill({ state: 'active', held: 3, listed: 12 }) })

  const restart = group.cluster.inject(leaderOf(group.cluster), { kind: 'crash' })
  await group.pass(8000)
  restart()
  t.same(group.log, [], 'a change of the leader moves nothing')
  void a.stop()
  t.ok((await group.untilBalanced([b, c, d], count)) <= 2000)
  c.crash()
  t.ok((await group.untilBalanced([b, d], count)) <= 6000 + 2000)
  t.equal(startsIn(group.log).length, 3 + 4)
  t.same([group.violations, a.reports, d.reports], [[], [], []])
})

t.test('workers that start together start each partition once', async (t) => {
  const group = await start(t)
  const workers: Worker[] = []
  for (const owner of ['a', 'b', 'c', 'd']) {
    workers.push(group.join(owner, { count: 12 }))
    await group.pass(200)
  }
  await group.untilBalanced(workers, 12)
  t.equal(startsIn(group.log).length, 12)
})

t.test('a worker that crashes while it joins delays an idle group by at most two seconds', async (t) => {
  const group = await start(t)
  const healthy = group.join('a', { count: 4 })
  await group.pass(300)
  const crashing = group.join('b', { count: 4 })
  await group.pass(100)
  crashing.crash()
  await group.pass(2000)
  t.equal(healthy.partitions.length, 4)
})

t.test('L5 a slow heartbeat does not postpone the next one', async (t) => {
  const group = await start(t, { nodes: 3 })
  const worker = group.join('a', { count: 1 })
  await group.untilBalanced([worker], 1)
  await group.pass(5000)
  for (const id of group.cluster.ids) group.cluster.inject(id, { kind: 'disk', writeMs: 300 })
  const sent = worker.link.sent.length
  await group.pass(20_000)
  t.equal(worker.link.sent.length - sent, 20)
})

t.test('a settled worker writes only one renewal per second', async (t) => {
  const group = await start(t)
  const workers = ['a', 'b'].map((owner) => group.join(owner, { count: 4 }))
  await group.untilBalanced(workers, 4)
  await group.pass(5000)
  const table = () => group.cluster.replicaOf(leaderOf(group.cluster))?.table
  const written = () => [
    table()?.nextSequence,
    ...[...(table()?.locks.values() ?? [])].map(({ holder }) => holder?.options.revision),
  ]
  const before = written()
  const sent = workers[0]?.link.sent.length ?? 0
  await group.pass(10_000)
  t.same(written(), before)
  t.ok((workers[0]?.link.sent.length ?? Infinity) - sent <= 10)
})

t.test('the cleanup of stopped work finishes before its successor starts', async (t) => {
  const group = await start(t)
  const work: Work = (held) => untilAborted(held).then(() => group.cluster.sleep(8000))
  const a = group.join('a', { count: 2, work })
  await group.untilBalanced([a], 2)
  const b = group.join('b', { count: 2 })
  await group.untilBalanced([a, b], 2)
  await group.cluster.finish(a.stop())
  await group.untilBalanced([b], 2)
  t.same(group.log, ['+a0', '+a1', '-a1', '+b1', '-a0', '+b0'])
  t.same(a.reports, [])
})

t.test('a delayed heartbeat ends no grant that it does not mention', async (t) => {
  const group = await start(t)
  const work: Work = (held) => untilAborted(held).then(() => group.cluster.sleep(3000))
  const a = group.join('a', { count: 2, work })
  await group.untilBalanced([a], 2)
  const early = a.link.sent.filter(({ path }) => path.endsWith('/heartbeat'))
  const b = group.joinNode('b', { count: 2 })
  await group.pass(1500)
  for (const call of early) await group.cluster.finish(a.link.deliver(call))
  await group.untilBalanced([a, b], 2)
  t.same([group.violations, a.reports], [[], []])
})

t.test('a grant from the queue is not reclaimed while its worker is cut off', async (t) => {
  const group = await start(t)
  const setup = { count: 2, ttlMs: 60_000 }
  const work: Work = (held) => untilAborted(held).then(() => group.cluster.sleep(1000))
  const a = group.joinNode('a', { work, ...setup })
  await group.untilBalanced([a], 2)
  const b = group.join('b', setup)
  await group.timeUntil(() => b.partitions.length === 1)
  b.link.isCut = true
  await group.pass(45_000)
  t.same([sizesOf([a, b]), group.violations], [[1, 1], []])
  await group.pass(17_000)
  t.same([sizesOf([a, b]), group.violations], [[2, 0], []], 'it stops by its own deadline, and then moves')
})

t.test('a heartbeat lists no grant from the queue that it has not fetched', async (t) => {
  const group = await start(t)
  const { token } = Object(await group.call(`${lockOf(0)}/acquire`, {}))
  const a = group.join('a', { count: 1, ttlMs: 60_000 })
  await group.pass(1000)
  const { body } = a.link.sent.at(-1) ?? {}
  a.link.isCut = true
  await group.call(`${lockOf(0)}/release`, { token })
  // The worker's list no longer has the partition, so the heartbeat does not fetch it.
  const response = await group.call('/v1/partitions/orders/heartbeat', { ...body, count: undefined, names: ['other'] })
  t.match(response, { partitions: { 0: { partition: '0', action: 'stop', validForMs: 0 } } })
})

t.test('a revoked partition stops and starts again, and is not extended for a worker that hangs', async (t) => {
  const group = await start(t)
  const hangs: Work = ({ partition, signal }) => (partition === '0' ? new Promise(() => {}) : once(signal, 'abort'))
  const a = group.join('a', { count: 2, work: hangs })
  await group.untilBalanced([a], 2)
  await group.call(`${lockOf(1)}/revoke`, {})
  await group.pass(2000)
  t.same([group.log.splice(0), a.reports.splice(0)], [['+a0', '+a1', '-a1', '+a1'], ['1 revoked']])
  await group.call(`${lockOf(0)}/revoke`, {})
  await group.pass(9000)
  t.same(a.reports, ['0 revoked', '0 lost'])
  t.match(await group.view(), {
    workers: [{ state: 'standby', hung: ['0'] }],
    partitions: [{ state: 'hung' }, { state: 'running' }],
  })
  const b = group.join('b', { count: 2 })
  await group.untilBalanced([a, b], 2)
  t.same(b.partitions, ['0'])
})

t.test('a worker whose member lock is revoked or broken stops its work and joins again', async (t) => {
  const group = await start(t)
  const a = group.join('a', { count: 1 })
  for (const how of ['revoke', 'break']) {
    await group.untilBalanced([a], 1)
    const [member] = (await group.view()).workers
    await group.call(`/v1/locks/orders%2Fworkers%2F${member?.session}/${how}`, {})
    await group.pass(3000)
    t.same([a.reports.splice(0), a.partitions], [['0 revoked'], ['0']], how)
  }
})

t.test('a partition ends at its maximum hold time, and the membership does not', async (t) => {
  const group = await start(t)
  const a = group.join('a', { count: 1, maxHoldMs: 4000 })
  await group.untilBalanced([a], 1)
  const tookMs = await group.timeUntil(() => a.partitions.length === 0)
  t.ok(tookMs > 3000 && tookMs < 4000, `${tookMs} ms`)
  await group.untilBalanced([a], 1)
  t.same(a.reports, ['0 lost'])
  t.ok(((await group.view()).workers[0]?.joinedMs ?? 0) > 4000)
})

t.test('the lock delay applies after a crash, but not to a handover', async (t) => {
  const group = await start(t)
  const setup = { count: 2, lockDelayMs: 10_000 }
  const a = group.join('a', setup)
  await group.untilBalanced([a], 2)
  const b = group.join('b', setup)
  t.ok((await group.untilBalanced([a, b], 2)) <= 3000)
  await group.pass(2000)
  a.crash()
  const tookMs = await group.untilBalanced([b], 2)
  t.ok(tookMs >= 15_000 && tookMs <= 17_500, `${tookMs} ms`)
})

t.test('a host in a crash loop costs one share', async (t) => {
  const group = await start(t)
  const setup = { count: 12, ttlMs: 30_000 }
  const healthy = [group.join('a:1', setup), group.joinNode('b:1', setup), group.join('c:1', setup)]
  let least = 12
  await group.untilBalanced(healthy, 12)
  for (let pid = 1; pid <= 6; pid++) {
    const doomed = group.join(`bad:${pid}`, setup)
    await group.pass(7000, () => (least = Math.min(least, ...sizesOf(healthy))))
    doomed.crash()
  }
  t.equal(least, 3)
  await group.untilBalanced(healthy, 12)
})

t.test('differing lists converge, and are reported once', async (t) => {
  const group = await start(t)
  const old = ['eu', 'us', 'br', 'jp']
  const next = ['eu', 'us', 'br', 'jp', 'in', 'au']
  const a = group.joinNode('a', { names: old })
  await group.untilBalanced([a], 4)
  const b = group.join('b', { names: next })
  await group.untilBalanced([a, b], 6)
  t.match(b.reports, [/^the workers of orders have different partitions \(6 here, 4 at "a"\)/])
  const c = group.join('c', { names: next.toReversed() })
  await group.cluster.finish(a.stop())
  await group.untilBalanced([b, c], 6)
  t.match(await group.view(), { listsDiffer: false, running: 6 })
})

t.test('a failing partition moves, and the group shows its cause', async (t) => {
  const group = await start(t)
  const work: Work = (held) => (held.partition === '0' ? Promise.reject(new Error('bad message')) : untilAborted(held))
  const a = group.join('a', { count: 2, work })
  await group.pass(5000)
  const failing = { partition: '0', state: 'failing', cause: 'bad message' }
  t.match(await group.view(), { running: 1, notRunning: 1, partitions: { 0: failing } })
  const b = group.joinNode('b', { count: 2 })
  await group.untilBalanced([a, b], 2)
  t.same(b.partitions, [0])
})

t.test('work that fails slowly shows as failing until it outlasts its timeout, and moves if it can', async (t) => {
  const group = await start(t)
  let timeoutMs = 3500
  const work: Work = ({ signal }) => group.nap(timeoutMs, signal).then(() => Promise.reject(new Error('timed out')))
  const setup = { count: 1, retryMs: 100, work }
  const a = group.join('a', setup)
  await group.pass(14_000)
  t.match(await group.view(), { partitions: [{ state: 'failing', cause: 'timed out' }] })
  timeoutMs = 20_000
  await group.pass(8000)
  t.match(await group.view(), { partitions: [{ state: 'running' }] })
  const b = group.join('b', { count: 1 })
  await group.timeUntil(() => b.partitions.length === 1)
  t.same([a.partitions, a.reports.length], [[], 5], 'it moves at the next failure')
})

t.test('no worker gets more than two shares in a shared outage', async (t) => {
  const group = await start(t)
  let isDown = false
  // Each host notices the outage later than the one before.
  const workOf =
    (host: number): Work =>
    async ({ signal }) => {
      for (let hasFailed = isDown; !hasFailed; hasFailed = isDown) await group.nap(1000 + 2000 * host, signal)
      throw new Error('connection refused')
    }
  const workers = [0, 1, 2, 3].map((host): Worker => {
    const setup = { count: 12, ttlMs: 60_000, work: workOf(host) }
    return host === 1 ? group.joinNode('node', setup) : group.join(`host-${host}`, setup)
  })
  await group.untilBalanced(workers, 12)
  let most = 0
  const measure = () => void (most = Math.max(most, ...sizesOf(workers)))
  isDown = true
  await group.pass(15_000, measure)
  isDown = false
  await group.pass(20_000, measure)
  t.equal(most, 6)
  await group.untilBalanced(workers, 12)
})

t.test('a healthy worker takes two shares from several bad hosts at once, and the rest after a trial', async (t) => {
  const group = await start(t)
  const a = group.join('a', { count: 12, retryMs: 300 })
  for (const owner of ['b', 'c', 'd'])
    group.join(owner, { count: 12, work: () => Promise.reject(new Error('no broker')) })
  await group.pass(9000)
  t.equal(a.partitions.length, 6)
  t.ok((await group.timeUntil(() => a.partitions.length === 12)) < 10_000)
})

for (const kind of ['join', 'joinNode'] as const)
  t.test(`a standby ends early when its failing partitions have run for eight seconds again (${kind})`, async (t) => {
    const group = await start(t)
    let failures = 0
    const work: Work = (held) =>
      held.partition.toString() === '0' && failures++ < 5 ? Promise.reject(new Error('no broker')) : untilAborted(held)
    const setup = { count: 4, ttlMs: 60_000 }
    const a = group[kind]('a', { work, ...setup })
    // The fifth failure calls for a standby of 64 s, and the next attempt starts 16 s after it.
    await group.timeUntil(() => failures === 6)
    const status = async () => {
      const { locks } = Object(await group.call('/v1/locks?prefix=orders/workers/'))
      return locks[0].holders[0].metadata.status
    }
    await group.pass(7000)
    t.equal(await status(), 'standby')
    await group.pass(2500)
    t.same([await status(), a.partitions.length], ['active', 4])
  })

t.test('a join stops no paused partition', async (t) => {
  for (const scope of ['orders/partitions/', 'orders/partitions/3']) {
    const group = await start(t)
    const a = group.join('a', { count: 4 })
    await group.untilBalanced([a], 4)
    await group.call('/v1/pauses', { scope })
    const b = group.join('b', { count: 4 })
    await group.pass(6000)
    t.same(sizesOf([a, b]), scope.endsWith('/') ? [4, 0] : [3, 1])
    t.match((await group.view()).workers[1], { state: scope.endsWith('/') ? 'joining' : 'active' })
    await group.call(`/v1/pauses?scope=${scope}`, undefined, 'DELETE')
    await group.untilBalanced([a, b], 4)
  }
})

t.test('a worker waits to join a paused group, and says why', async (t) => {
  const group = await start(t)
  await group.call('/v1/pauses', { scope: 'orders/', reason: 'migration' })
  const a = group.join('a', { count: 1 })
  await group.pass(3000)
  t.match(a.reports, [/^this worker of orders cannot join: the lock is paused .*"migration"/])
  await group.call('/v1/pauses?scope=orders/', undefined, 'DELETE')
  await group.untilBalanced([a], 1)
})

t.test('a worker starts 1,000 partitions over several heartbeats, and hands half of them over', async (t) => {
  const group = await start(t)
  const a = group.join('a', { count: 1000 })
  t.ok((await group.untilBalanced([a], 1000)) <= 3000)
  t.ok((await group.untilBalanced([a, group.join('b', { count: 1000 })], 1000)) <= 5000)
  t.equal(startsIn(group.log).length, 1500)
})

t.test('a worker gets its partitions although each commit takes longer than a heartbeat waits', async (t) => {
  const group = await start(t)
  group.cluster.inject(leaderOf(group.cluster), { kind: 'disk', writeMs: 600 })
  const a = group.join('a', { count: 2, ttlMs: 30_000 })
  await group.untilBalanced([a], 2)
  t.same(a.reports, [])
})
