// Scripted histories with slow nodes (H89 to H93), and the harm that working around them must not do.
import t from 'tap'
import type { Test } from 'tap'
import { assert } from '../../../../src/base/assert.ts'
import type { NodeId } from '../../../../src/base/ids.ts'
import { SharedServers } from '../calls/servers.ts'
import { hungMs, SlowCluster } from './cluster.ts'
import type { ClusterOptions, Fault } from './cluster.ts'
import { leaderOf, writeEntries } from './run.ts'

t.setTimeout(600_000)

const servers = new SharedServers()
t.teardown(() => servers.close())

const faults = {
  disk: { kind: 'disk', writeMs: 2000 },
  cpu: { kind: 'pauses', stoppedMs: 320, runningMs: 80 },
  link: { kind: 'latency', roundTripMs: 600 },
} satisfies Record<string, Fault>

/** Starts three nodes, of which `a` leads, and a client that holds a lock. */
async function start(t: Test, options: Partial<ClusterOptions> = {}) {
  const cluster = await SlowCluster.start({ nodes: 3, seed: 1, servers, ...options })
  t.teardown(() => cluster.stop())
  const a = leaderOf(cluster)
  const [b, c] = cluster.ids.filter((id) => id !== a)
  assert(b !== undefined && c !== undefined, 'there are two followers')
  const lock = await cluster.finish(cluster.client().acquire('held'))
  await cluster.time.advance(6000)
  const http = (id: NodeId, path: string, body?: object) => cluster.finish(cluster.http(id, path, body))
  return { cluster, time: cluster.time, a, b, c, lock, http }
}

t.test('H89 L3 a holder keeps its lock through an election that needs a voter with 2 s per write', async (t) => {
  const { cluster, time, a, b, c, lock } = await start(t)
  cluster.inject(b, faults.disk)
  await time.advance(8000)
  cluster.inject(a, { kind: 'crash' })
  await time.advance(31_000)
  t.equal(cluster.term, 2)
  t.same(cluster.ready, [b, c])
  t.notOk(lock.signal.aborted)
})

t.test('H90 reads and can-stop succeed at a follower with round trips of 600 ms', async (t) => {
  const { cluster, time, a, b, http } = await start(t)
  for (const id of cluster.ids) cluster.inject(id, faults.link)
  await time.advance(2000)
  t.match(await http(b, '/v1/locks/held'), { status: 200 })
  t.match(await http(b, `/v1/cluster/members/${a}/can-stop`), { status: 200 })
})

t.test('H90 L4 with round trips of 600 ms, the leader serves overlapping reads before a client retries', async (t) => {
  const { cluster, time } = await start(t)
  const client = cluster.client()
  await cluster.finish(client.inspect('held'))
  for (const id of cluster.ids) cluster.inject(id, faults.link)
  const reads = Array.from({ length: 20 }, async (_, position) => {
    await cluster.sleep(70 * position)
    const sentAt = time.now()
    await client.inspect('held')
    return time.now() - sentAt
  })
  const longestMs = Math.max(...(await cluster.finish(Promise.all(reads))))
  t.ok(longestMs < 1000, `the slowest read takes ${longestMs} ms`)
})

t.test('H91 a follower that applies nothing ends its waits and streams', async (t) => {
  const { cluster, time, a, b, c, http } = await start(t)
  const wait = cluster.http(b, '/v1/locks/held/acquire', { waitMs: 60_000 })
  await http(b, '/v1/events?lock=held')
  t.equal(cluster.replicaOf(b)?.events.listeners, 1)
  cluster.inject(b, { kind: 'disk', writeMs: hungMs })
  await cluster.finish(writeEntries(cluster, 260))
  await time.advance(7000)
  t.match(await Promise.race([wait, Promise.resolve(null)]), { status: 503, body: { code: 'outcome_unknown' } })
  t.equal(cluster.replicaOf(b)?.events.listeners, 0)
  t.match(await http(b, '/readyz'), { status: 503, body: { detail: /cannot keep up.*disk/ } })
  const detail = /is not ready \(slow disk\)$/
  t.match(await http(a, `/v1/cluster/members/${c}/can-stop`), { status: 409, body: { detail } })
})

t.test('H91 a follower that hears the leader but cannot dial it is unready until it can', async (t) => {
  const { cluster, time, a, b, http } = await start(t)
  const heal = cluster.inject(b, { kind: 'firewall', direction: 'out', peers: [a] })
  await time.advance(7000)
  t.match(await http(b, '/readyz'), { status: 503, body: { detail: /links/ } })
  heal()
  await time.advance(5000)
  t.same(cluster.ready, cluster.ids)
})

t.test('H91 a follower that receives only a trickle of old frames stays unready', async (t) => {
  const { cluster, time, b } = await start(t)
  cluster.inject(b, { kind: 'bandwidth', bytesPerSecond: 300 })
  void writeEntries(cluster, 600)
  await time.advance(12_000)
  await t.rejects(
    time.until(() => cluster.ready.includes(b), 'it is ready', 20_000),
    /it is ready/,
  )
})

t.test('H91 a link counts as down once the reports on it are too old to measure it', async (t) => {
  const { cluster, time, a, b, c } = await start(t)
  // On a congested link this happens only intermittently, so the test withholds the reports.
  Object.assign(cluster.replicaOf(b)?.health ?? {}, { receive: () => {} })
  await time.advance(7000)
  t.same(cluster.ready, [a, c].sort())
})

for (const [cause, fault] of Object.entries(faults)) {
  t.test(`H92 L4 a leader hands over if it alone is slow, and names the cause: ${cause}`, async (t) => {
    const { cluster, time, a, b, lock, http } = await start(t)
    const heal = cluster.inject(a, fault)
    await time.advance(10_000)
    t.not(leaderOf(cluster), a)
    t.equal(cluster.ready.includes(a), cause === 'link', 'only a distant follower stays ready')
    const members = cluster.ids.map((id) => ({ slowness: id === a ? cause : undefined }))
    t.match(await http(b, '/v1/cluster'), { body: { members } })
    heal()
    await time.advance(8000)
    t.equal(cluster.replicaOf(a)?.health.slowness, null)
    t.equal(cluster.term, 2)
    t.notOk(lock.signal.aborted)
  })

  t.test(`H93 no node counts as slow when all slow down and recover together: ${cause}`, async (t) => {
    const { cluster, time } = await start(t)
    const heals = cluster.ids.map((id) => cluster.inject(id, fault))
    const verdicts = new Set<unknown>()
    for (let step = 0; step < 80; step++) {
      if (step === 50) for (const heal of heals) heal()
      await time.advance(250)
      for (const id of cluster.ids) verdicts.add(cluster.replicaOf(id)?.health.slowness)
    }
    t.same([...verdicts], [null])
    t.equal(cluster.term, 1)
  })
}

t.test('H92 a slow leader hands over although only one of the healthy voters can reach it', async (t) => {
  const { cluster, time, a, b, c } = await start(t)
  cluster.inject(a, faults.cpu)
  cluster.inject(a, { kind: 'cut', direction: 'in', peers: [b] })
  await time.advance(10_000)
  t.equal(cluster.leader, c)
  t.same(cluster.ready, [b, c])
})

t.test('H92 a slow leader hands over although only a voter in another region can reach it', async (t) => {
  const { cluster, time, a, b, c } = await start(t)
  cluster.separate([a, b], [c], 140)
  cluster.inject(a, faults.cpu)
  cluster.inject(a, { kind: 'cut', direction: 'in', peers: [b] })
  await time.advance(10_000)
  t.equal(cluster.leader, c)
})

for (const [distant, near] of [
  ['b', 'c'],
  ['c', 'b'],
] as const)
  t.test(`H92 a slow leader chooses ${near}, because its offers to ${distant} would time out`, async (t) => {
    const { cluster, time, ...nodes } = await start(t)
    cluster.inject(nodes.a, faults.cpu)
    cluster.inject(nodes.a, { kind: 'latency', roundTripMs: 1700, peers: [nodes[distant]] })
    await time.advance(10_000)
    t.equal(cluster.leader, nodes[near])
  })

t.test('H93 a leader stays if it is slow only briefly, or only a little', async (t) => {
  const { cluster, time, a } = await start(t)
  const heal = cluster.inject(a, faults.cpu)
  await time.advance(2000)
  heal()
  cluster.inject(a, { kind: 'latency', roundTripMs: 80 })
  await time.advance(10_000)
  t.equal(cluster.term, 1)
})

t.test('H93 leadership moves only once if every node is slow while it leads', async (t) => {
  const { cluster, time, a } = await start(t)
  const heal = cluster.inject(a, faults.cpu)
  await time.until(() => cluster.term === 2, 'the leader hands over')
  heal()
  cluster.inject(leaderOf(cluster), faults.cpu)
  await time.advance(50_000)
  t.equal(cluster.term, 2)
  t.same(cluster.ready, cluster.ids)
})

t.test('H92 a successor that has led well hands over when it becomes slow itself', async (t) => {
  const { cluster, time, a } = await start(t)
  const heal = cluster.inject(a, faults.cpu)
  await time.until(() => cluster.term === 2, 'the leader hands over')
  heal()
  await time.advance(30_000)
  cluster.inject(leaderOf(cluster), faults.cpu)
  await time.advance(10_000)
  t.equal(cluster.term, 3)
})

t.test('H92 a successor with a fault of another kind than its predecessor hands over at once', async (t) => {
  const { cluster, time, a } = await start(t)
  const heal = cluster.inject(a, faults.link)
  await time.until(() => cluster.term === 2, 'the leader hands over')
  heal()
  cluster.inject(leaderOf(cluster), faults.cpu)
  await time.advance(10_000)
  t.equal(cluster.term, 3)
})

t.test('H92 work on other threads does not hide slow links', async (t) => {
  const { cluster, time, a } = await start(t, { backgroundShare: 0.15 })
  cluster.inject(a, { kind: 'latency', roundTripMs: 160 })
  await time.advance(6000)
  t.not(leaderOf(cluster), a)
})

for (const [cause, own, shared] of [
  ['cpu', faults.cpu, { kind: 'latency', roundTripMs: 140 }],
  ['disk', { kind: 'disk', writeMs: 300 }, { kind: 'latency', roundTripMs: 140 }],
  ['link', { kind: 'latency', roundTripMs: 300 }, { kind: 'disk', writeMs: 150 }],
] as const)
  t.test(`H92 a delay that all nodes share does not hide a leader's delay of another kind: ${cause}`, async (t) => {
    const { cluster, time, a } = await start(t)
    for (const id of cluster.ids) cluster.inject(id, shared)
    cluster.inject(a, own)
    await time.advance(8000)
    t.not(leaderOf(cluster), a)
    t.equal(cluster.replicaOf(a)?.health.slowness?.cause, cause)
  })

t.test('H93 a leader stays when its only neighbor returns', async (t) => {
  const { cluster, time, a, b, c } = await start(t)
  cluster.separate([a, b], [c], 140)
  const heal = cluster.inject(b, { kind: 'cut', direction: 'both' })
  await time.advance(8000)
  heal()
  await time.advance(8000)
  t.equal(cluster.term, 1)
})

t.test('H93 a leader stays when its only neighbor is paused so much that it takes few samples', async (t) => {
  const { cluster, time, a, b, c } = await start(t)
  cluster.separate([a, b], [c], 140)
  cluster.inject(b, { kind: 'pauses', stoppedMs: 1400, runningMs: 30 })
  await time.advance(10_000)
  t.equal(cluster.term, 1)
})

t.test('H93 a leader stays if all disks are equally slow and its followers are busy', async (t) => {
  const { cluster, time, b, c } = await start(t)
  for (const id of cluster.ids) cluster.inject(id, { kind: 'disk', writeMs: 200 })
  for (const id of [b, c]) cluster.inject(id, { kind: 'work', workingMs: 150, idleMs: 20 })
  await time.advance(10_000)
  t.equal(cluster.term, 1)
})

t.test('H93 nodes with different faults stay ready if the quorum needs one of them', async (t) => {
  const { cluster, time, b, c } = await start(t)
  cluster.inject(b, faults.cpu)
  cluster.inject(c, { kind: 'disk', writeMs: 1000 })
  await time.advance(8000)
  t.same(cluster.ready, cluster.ids)
})

t.test('H93 a slow leader stays if it recovers just before a successor is available', async (t) => {
  const { cluster, time, a, b, c } = await start(t)
  const followers = [b, c].map((id) => cluster.replicaOf(id)?.fitness ?? {})
  for (const fitness of followers) Object.defineProperty(fitness, 'canLead', { value: false, configurable: true })
  const heal = cluster.inject(a, { kind: 'latency', roundTripMs: 200 })
  await time.advance(6000)
  heal()
  await time.advance(1000)
  for (const fitness of followers) Reflect.deleteProperty(fitness, 'canLead')
  await time.advance(1000)
  t.equal(cluster.replicaOf(a)?.health.slowness?.cause, 'link', 'the verdict still stands')
  await time.advance(3000)
  t.equal(cluster.term, 1)
})

t.test('H93 a leader with a slow disk stays if its followers are paused for longer', async (t) => {
  const { cluster, time, a, b, c } = await start(t)
  for (const id of [b, c]) cluster.inject(id, faults.cpu)
  cluster.inject(a, { kind: 'disk', writeMs: 150 })
  await time.advance(10_000)
  t.equal(cluster.term, 1)
})

t.test('H93 a leader with a slow disk stays if every successor would have to wait for that disk', async (t) => {
  const { cluster, time, a, b, c } = await start(t)
  cluster.separate([a], [b, c], 70)
  cluster.separate([b], [c], 600)
  cluster.inject(a, { kind: 'disk', writeMs: 150 })
  await time.advance(10_000)
  t.equal(cluster.term, 1)
})

for (const [occasion, afterMs] of [
  ['a transfer', 200],
  ['a transfer', 1200],
  ['a graceful stop', 1200],
] as const)
  t.test(`${occasion} chooses a distant voter ${afterMs} ms after the disk of the near one has hung`, async (t) => {
    const { cluster, time, a, b, c, http } = await start(t)
    cluster.separate([a, b], [c], 140)
    await time.advance(6000)
    cluster.inject(b, { kind: 'disk', writeMs: hungMs })
    await cluster.finish(writeEntries(cluster, 4))
    await time.advance(afterMs)
    if (occasion === 'a transfer') t.match(await http(a, '/v1/cluster/transfer', {}), { status: 200 })
    else await cluster.finish(new Promise<void>((stopped) => cluster.replicaOf(a)?.stop(stopped)))
    t.equal(cluster.leader, c)
  })

t.test('a transfer under load chooses a fit voter, although only an unfit one has the latest entries', async (t) => {
  const { cluster, time, a, b, c, http } = await start(t)
  cluster.separate([a, b], [c], 80)
  Object.defineProperty(cluster.replicaOf(b)?.fitness ?? {}, 'canLead', { value: false })
  void writeEntries(cluster, 80)
  await time.advance(1500)
  t.match(await http(a, '/v1/cluster/transfer', {}), { status: 200 })
  t.equal(cluster.leader, c)
})
