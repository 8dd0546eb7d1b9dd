// Scripted histories with `--preferred-leaders`: leadership moves to a preferred node, but never at the cost of
// availability. In each of them, a client holds a lock with a short lease, which it must keep.
import t from 'tap'
import type { Test } from 'tap'
import { assert } from '../../../../src/base/assert.ts'
import { asNodeId } from '../../../../src/base/ids.ts'
import type { NodeId } from '../../../../src/base/ids.ts'
import { SharedServers } from '../calls/servers.ts'
import { hungMs, SlowCluster } from './cluster.ts'
import type { ClusterOptions, Fault } from './cluster.ts'
import { transfersOf } from './preferences.ts'
import { writeEntries } from './run.ts'

t.setTimeout(600_000)

const servers = new SharedServers()
t.teardown(() => servers.close())

const n1 = asNodeId('n1')
const n2 = asNodeId('n2')
const n3 = asNodeId('n3')
const pauses: Fault = { kind: 'pauses', stoppedMs: 320, runningMs: 80 }

/** Starts three nodes that prefer n1, and makes n3 the leader. */
async function start(t: Test, options: Partial<ClusterOptions> = {}) {
  const cluster = await SlowCluster.start({ nodes: 3, seed: 1, servers, preferredLeaders: [n1], ...options })
  const { time } = cluster
  const transferTo = (to: NodeId) => cluster.finish(cluster.http(n2, '/v1/cluster/transfer', { to }))
  await transferTo(n3)
  const lock = await cluster.finish(cluster.client().acquire('held', { ttlMs: 5000 }))
  t.teardown(async () => {
    const isLost = lock.signal.aborted
    await cluster.stop()
    assert(!isLost, 'the holder keeps its lease')
  })
  return {
    cluster,
    time,
    term: cluster.term,
    transferTo,
    targets: () => transfersOf(cluster).map(({ to }) => to),
    untilLeads: (id: NodeId) => time.until(() => cluster.leader === id, `${id} leads`, 20_000),
    untilTransfer: () => time.until(() => transfersOf(cluster).length > 0, 'a transfer starts', 20_000),
  }
}

function spreadOverRegions(cluster: SlowCluster, roundTripMs: number): void {
  cluster.separate([n1, n2], [n2, n3], roundTripMs)
}

/** Starts a fault whenever n1 becomes the leader, and heals it once another node leads. */
async function injectWhileLeading(cluster: SlowCluster, fault: Fault): Promise<never> {
  for (;;) {
    while (cluster.leader !== n1) await cluster.sleep(200)
    const heal = cluster.inject(n1, fault)
    while (cluster.leader === n1 || cluster.leader === null) await cluster.sleep(200)
    heal()
  }
}

t.test('a preferred node in another region takes over under load, and no call or can-stop check fails', async (t) => {
  // The can-stop check sets a timer, and a shared server has the clock of its first cluster.
  const { cluster, time, term } = await start(t, { servers: undefined })
  spreadOverRegions(cluster, 140)
  await time.advance(9000)
  t.equal(cluster.leader, n3)
  void writeEntries(cluster, 80)
  const calls = []
  for (let step = 0; step < 25; step++) {
    for (const id of cluster.ids) {
      calls.push(cluster.http(id, `/v1/locks/${id}-${step}/acquire`, {}))
      calls.push(cluster.http(id, '/v1/cluster/members/n2/can-stop'))
    }
    await time.advance(80)
  }
  const responses = await cluster.finish(Promise.all(calls))
  t.same(
    responses.filter(({ status }) => status !== 200),
    [],
  )
  await time.advance(12_000)
  t.same([cluster.leader, cluster.term], [n1, term + 1])

  cluster.inject(n3, { kind: 'crash' })
  const check = await cluster.finish(cluster.http(n1, '/v1/cluster/members/n2/can-stop'))
  t.match(check, { status: 409 }, 'a stop that would cost the quorum is still rejected')
})

t.test("the response to an operator's transfer says which node will take leadership back, and when", async (t) => {
  const { transferTo, untilLeads } = await start(t)
  t.same((await transferTo(n2)).body, { leader: n2, preferredLeader: { member: n1, waitMs: 10_000 } })
  await untilLeads(n1)
  t.same((await transferTo(n1)).body, { leader: n1 })
})

t.test('the second preferred node takes over if the first is down, and stays when it returns', async (t) => {
  const { cluster, time, targets, untilLeads } = await start(t, { preferredLeaders: [n1, n2] })
  const restart = cluster.inject(n1, { kind: 'crash' })
  await untilLeads(n2)
  restart()
  await time.advance(13_000)
  t.same([cluster.leader, targets()], [n2, [n2]])
})

t.test('L3 a preferred node that crashes every few seconds never takes over', async (t) => {
  const { cluster, time, term, targets } = await start(t)
  for (let crashes = 0; crashes < 3; crashes++) {
    await time.advance(7000)
    const restart = cluster.inject(n1, { kind: 'crash' })
    await time.advance(10)
    restart()
  }
  t.same([cluster.term, targets()], [term, []])
})

for (const [behavior, fault] of [
  ['crashes', { kind: 'crash' }],
  ['is slow', pauses],
] as const)
  t.test(`H93 L3 L4 a preferred node that ${behavior} whenever it leads gets three attempts`, async (t) => {
    const { cluster, time } = await start(t)
    void injectWhileLeading(cluster, fault)
    await time.advance(150_000)
    const tenures = cluster.log.filter(({ node, message }) => node === n1 && message.startsWith('n1 is the leader'))
    t.equal(tenures.length, 3)
    for (const { at, term } of tenures) {
      const next = cluster.log.find((line) => line.message.endsWith(`is the leader in term ${term + 1}`))
      t.ok(next !== undefined && next.at - at < 15_000, 'another node has taken over in time')
    }
    t.match(cluster.log.findLast(({ message }) => message.includes('cannot take over'))?.message, /for 600 s$/)
    t.same(cluster.ready, cluster.ids)
  })

for (const [flaw, fault] of [
  ['cannot dial the other follower', { kind: 'firewall', direction: 'out', peers: [n2] }],
  ['cannot be dialed by the other follower', { kind: 'firewall', direction: 'in', peers: [n2] }],
  ['does not hear the leader', { kind: 'cut', direction: 'in', peers: [n3] }],
  ['has a slow link to the other follower', { kind: 'latency', roundTripMs: 1800, peers: [n2] }],
  ['is far from both other nodes', { kind: 'latency', roundTripMs: 140 }],
  ['gets too little CPU time', pauses],
] as const)
  t.test(`L3 L4 a preferred node that ${flaw} takes over only after its repair`, async (t) => {
    const { cluster, time, term, targets, untilLeads } = await start(t)
    const heal = cluster.inject(n1, fault)
    await time.advance(13_000)
    t.same([cluster.term, targets()], [term, []])
    heal()
    await untilLeads(n1)
  })

t.test('a preferred node takes over beside a follower that has a slow link to every node', async (t) => {
  const { cluster, targets, untilLeads } = await start(t)
  cluster.inject(n2, { kind: 'latency', roundTripMs: 1200 })
  await untilLeads(n1)
  t.same(targets(), [n1])
})

t.test('L4 a preferred node does not take over until a follower whose disk hangs has stopped', async (t) => {
  const { cluster, time, targets, untilLeads } = await start(t)
  cluster.inject(n2, { kind: 'disk', writeMs: hungMs })
  await time.advance(9000)
  // n2 would miss the last entries of n3, and could not ask n1 for them.
  cluster.separate([n2], [n3], 80)
  void writeEntries(cluster, 80)
  await time.advance(7000)
  t.same([cluster.replicaOf(n2)?.fitness.canStreamEvents, targets()], [true, []])
  cluster.inject(n2, { kind: 'crash' })
  await untilLeads(n1)
})

t.test('L4 if a link proves too narrow only after the transfer, only that follower stalls', async (t) => {
  const { cluster, time, term, untilLeads } = await start(t)
  await cluster.finish(cluster.http(n2, '/v1/events?lock=held'))
  // This is enough for health reports, which are all that two followers exchange.
  cluster.inject(n2, { kind: 'bandwidth', bytesPerSecond: 500, peers: [n1] })
  await untilLeads(n1)
  t.equal(cluster.replicaOf(n2)?.events.listeners, 1)
  void writeEntries(cluster, 200)
  await time.advance(15_000)
  t.same([cluster.term, cluster.ready], [term + 1, [n1, n3]])
  t.equal(cluster.replicaOf(n2)?.fitness.canStreamEvents, false)
  t.equal(cluster.replicaOf(n2)?.events.listeners, 0, 'it has closed its event streams, so that their clients move')
})

t.test('L4 a slow preferred node does not take over, although the quorum needs it and it is ready', async (t) => {
  const { cluster, time, targets } = await start(t)
  cluster.inject(n2, { kind: 'crash' })
  cluster.inject(n1, { kind: 'disk', writeMs: 400 })
  await time.advance(13_000)
  t.same([cluster.ready, targets()], [[n1, n3], []])
})

t.test('a preferred node that waits for a safe stop does not take over', async (t) => {
  const { cluster, time, targets } = await start(t)
  Object.assign(cluster.replicaOf(n1)?.operators.statuses ?? {}, { stopIntent: 'pending' })
  await time.advance(13_000)
  t.same(targets(), [])
})

for (const id of [n1, n2, n3])
  t.test(`L3 the other nodes keep serving if ${id} stops during the transfer`, async (t) => {
    const { cluster, time, untilTransfer } = await start(t)
    spreadOverRegions(cluster, 30)
    await untilTransfer()
    await cluster.finish(new Promise<void>((stopped) => cluster.replicaOf(id)?.stop(stopped)))
    cluster.inject(id, { kind: 'crash' })
    await time.advance(2000)
    t.same(
      cluster.ready,
      cluster.ids.filter((other) => other !== id),
    )
    await time.advance(4000)
  })

t.test('L3 a transfer that fails is not repeated while the preferred node is unfit', async (t) => {
  const { cluster, time, targets, untilTransfer } = await start(t)
  spreadOverRegions(cluster, 30)
  await untilTransfer()
  cluster.inject(n1, { kind: 'disk', writeMs: hungMs })
  await time.advance(15_000)
  t.same([cluster.leader, targets()], [n3, [n1]])
})

for (const [subject, lists, expected] of [
  ['each prefer themselves', [[n1], [n2], [n3]], []],
  ['each prefer the next', [[n2], [n3], [n1]], []],
  ['agree in part', [[n2, n1], [n2], [n1]], [n1]],
] as const)
  t.test(`H93 L3 nodes that ${subject} do not pass leadership around, and warn of their lists`, async (t) => {
    const overrides = lists.map((preferredLeaders) => ({ preferredLeaders }))
    const { cluster, time, targets } = await start(t, { overrides })
    await time.advance(23_000)
    t.same(targets(), expected)
    const warnings = cluster.log.filter(({ message }) => message.includes('Give all nodes the same list'))
    t.same(new Set(warnings.map(({ node }) => node).sort()), new Set(cluster.ids))
  })

t.test('a preferred node takes over beside a node without a list, which never does itself', async (t) => {
  const { targets, untilLeads } = await start(t, { preferredLeaders: [n1, n2], overrides: [{ preferredLeaders: [] }] })
  await untilLeads(n2)
  t.same(targets(), [n2])
})
