// Scripted bursts beside a holder (L5), and the harm that bounding them must not do.
import t from 'tap'
import { assert } from '../../../../src/base/assert.ts'
import { asLockName } from '../../../../src/base/ids.ts'
import type { NodeId } from '../../../../src/base/ids.ts'
import type { CommandResult } from '../../../../src/node/commands/submission.ts'
import { SharedServers } from '../calls/servers.ts'
import { SlowCluster } from '../liveness/cluster.ts'
import { leaderOf } from '../liveness/run.ts'
import { loadRoutes } from './bursts.ts'
import type { Burst } from './bursts.ts'
import { lan, runScenario } from './run.ts'
import type { Counts } from './run.ts'

t.setTimeout(600_000)

const servers = new SharedServers()
t.teardown(() => servers.close())

/** Sends the bursts to the leader, or with `isEverywhere` to all nodes. */
function run(bursts: readonly Partial<Burst>[], { isEverywhere = false, roundTripMs = 0 } = {}): Promise<Counts> {
  const usual = { operation: 'acquireLock', calls: 1, afterMs: 500, locks: 10, ttlMs: 60_000 }
  return runScenario({
    ...{ ...lan, roundTripMs, nodes: 3, unitMs: 0.04 },
    bursts: (ids) => bursts.map((burst) => ({ ...usual, nodes: isEverywhere ? ids : ids.slice(0, 1), ...burst })),
  })
}

t.test('L5 a holder keeps its leases beside 2,000 multi-locks, of which the last get 503 overloaded', async (t) => {
  const counts = await run([{ operation: 'acquireLocks', calls: 2000 }])
  t.same(Object.keys(counts), ['ok', 'lock_held', 'overloaded'])
})

t.test('L5 a holder keeps its leases while all nodes of three regions have a backlog', async (t) => {
  const counts = await run([{ operation: 'breakLock', calls: 500 }], { isEverywhere: true, roundTripMs: 100 })
  t.same(Object.keys(counts), ['ok', 'overloaded'])
})

t.test('L5 a holder keeps its leases while all nodes have a backlog, and one of them rejects thousands', async (t) => {
  const burst = { operation: 'breakLock', ttlMs: 60_000 }
  const counts = await runScenario({
    ...{ ...lan, nodes: 3, unitMs: 0.04 },
    bursts: (ids) => [
      { ...burst, calls: 333, nodes: ids, afterMs: 359, locks: 100 },
      { ...burst, calls: 10_000, nodes: ids.slice(2), afterMs: 454, locks: 1 },
    ],
  })
  t.same(Object.keys(counts), ['ok', 'overloaded'])
})

t.test("L5 an identity at its connection quota keeps its leases and can poll beside another's backlog", async (t) => {
  const counts = await runScenario({
    ...{ ...lan, nodes: 3, unitMs: 0.04, bystander: 'at connection quota' },
    bursts: (ids) => [{ operation: 'breakLock', calls: 500, nodes: ids, afterMs: 500, locks: 10, ttlMs: 60_000 }],
  })
  t.same(Object.keys(counts), ['ok', 'overloaded'])
})

t.test('L5 the leader stays while it starts 15,000 calls that arrive together', async (t) => {
  const bursts = [
    { operation: 'checkToken', calls: 7500 },
    { operation: 'releaseLock', calls: 7500 },
  ]
  t.same(await run(bursts), { ok: 7500, token_stale: 7500 })
})

t.test('L5 a holder keeps its leases beside heartbeats that request thousands of partitions', async (t) => {
  t.same(await run([{ operation: 'heartbeat', calls: 300, locks: 100 }]), { ok: 300 })
})

t.test('every operation can be part of a burst', async (t) => {
  const counts = await run(loadRoutes.map(({ operation }) => ({ operation: operation.name })))
  t.equal(
    Object.values(counts).reduce((a, b) => a + b),
    loadRoutes.length,
  )
})

/** Its cost is 250, and applying it takes almost no real time. */
const command = { kind: 'breakLock', lock: asLockName('free'), token: null, reason: null } as const

/** `unbounded` is the work per second without a work window, when only the leader limits the work of one commit. */
for (const [where, at, roundTripMs, writeMs, unbounded] of [
  ['across regions', 'leader', 100, 0, 50_000],
  ['across regions', 'follower', 100, 0, 50_000],
  ['on slow disks', 'leader', 0, 200, 12_500],
  ['on slow disks', 'follower', 0, 200, 12_500],
] as const)
  t.test(`L5 the work window does not limit the throughput of a ${at} ${where}`, async (t) => {
    const cluster = await SlowCluster.start({ nodes: 3, seed: 1, servers })
    t.teardown(() => cluster.stop())
    const id = cluster.ids.find((each) => (each === cluster.leader) === (at === 'leader'))
    assert(id !== undefined, 'the cluster has a leader and a follower')
    cluster.separate(cluster.ids, cluster.ids, roundTripMs)
    for (const each of cluster.ids) cluster.inject(each, { kind: 'disk', writeMs })
    let work = 0
    const respond = ({ kind }: CommandResult): boolean => {
      if (kind !== 'outcome') return true
      work += 250
      call()
      return true
    }
    const call = (): void => void cluster.replicaOf(id)?.call({ command, waitMs: 0, respond })
    // Together they are as much work as the 10,000 single acquires that a node accepts at once.
    for (let callers = 0; callers < 40; callers++) call()
    await cluster.time.advance(2000)
    work = 0
    await cluster.time.advance(4000)
    t.ok(work / 4 >= unbounded, `${work / 4} per second`)
  })

t.test('L5 a node that has filled the queue first makes room for the others', async (t) => {
  const cluster = await SlowCluster.start({ nodes: 3, seed: 1, servers })
  t.teardown(() => cluster.stop())
  const leader = leaderOf(cluster)
  for (const id of cluster.ids) cluster.inject(id, { kind: 'disk', writeMs: 50 })
  let served: NodeId[] = []
  for (const id of [leader, ...cluster.ids.filter((each) => each !== leader)]) {
    const respond = ({ kind }: CommandResult): boolean => {
      if (kind === 'outcome') served.push(id)
      call()
      return true
    }
    const call = (): void => void cluster.replicaOf(id)?.call({ command, waitMs: 0, respond })
    for (let callers = 0; callers < 40; callers++) call()
    await cluster.time.advance(333)
  }
  await cluster.time.advance(4000)
  served = []
  await cluster.time.advance(3000)
  for (const id of cluster.ids) {
    const share = served.filter((each) => each === id).length / served.length
    t.ok(share > 1 / 8, `${id} gets ${share}`)
  }
})

t.test('a node whose window is full because it has lost its quorum reports no_leader', async (t) => {
  const cluster = await SlowCluster.start({ nodes: 3, seed: 1, servers })
  t.teardown(() => cluster.stop())
  const id = leaderOf(cluster)
  cluster.inject(id, { kind: 'cut', direction: 'both' })
  for (let count = 0; count < 20; count++) cluster.replicaOf(id)?.call({ command, waitMs: 0, respond: () => true })
  t.match(await cluster.finish(cluster.http(id, '/v1/locks/x/acquire', {})), { body: { code: 'no_leader' } })
})
