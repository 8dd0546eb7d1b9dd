// Nodes of 0.5.0 and of this build judge each other's health correctly. Both run their own code in the cluster of the
// liveness simulation. A young process of 0.5.0 underestimates its delays, so each test has such nodes, or warm ones.
import t from 'tap'
import type { Test } from 'tap'
import type { NodeId } from '../../src/base/ids.ts'
import { SharedServers } from '../sim/calls/servers.ts'
import { SlowCluster } from '../sim/liveness/cluster.ts'
import type { Fault } from '../sim/liveness/cluster.ts'
import { leaderOf } from '../sim/liveness/run.ts'
import { fileOf, releaseOf } from './builds.ts'

t.setTimeout(600_000)

const { Member } = await import(fileOf(releaseOf('0.5.0'), 'testing/member.js'))
const { Replica } = await import(fileOf(releaseOf('0.5.0'), 'node/replica.js'))
// The simulation asks every replica whether it is ready.
Object.defineProperty(Replica.prototype, 'fitness', {
  get(this: { obstacle(): unknown }) {
    return { canServeClients: this.obstacle() === null }
  },
})
const servers = new SharedServers()
const oldServers = new SharedServers()
t.teardown(() => Promise.all([servers.close(), oldServers.close()]))

const pauses = { kind: 'pauses', stoppedMs: 320, runningMs: 80 } satisfies Fault
const faults: readonly Fault[] = [{ kind: 'disk', writeMs: 150 }, pauses, { kind: 'latency', roundTripMs: 160 }]

/** Starts a cluster that n1 leads. `releases` has a digit for each node: 5 for 0.5.0, and 6 for this build. */
async function start(t: Test, releases: string, { isYoung }: { readonly isYoung: boolean }) {
  const old = { Member, servers: oldServers, backgroundShare: isYoung ? 0.15 : 0 }
  const overrides = Array.from(releases, (digit) => (digit === '5' ? old : {}))
  const cluster = await SlowCluster.start({ nodes: releases.length, seed: 1, servers, overrides })
  t.teardown(() => cluster.stop())
  const [n1, n2, ...rest] = cluster.ids as [NodeId, NodeId, ...NodeId[]]
  await cluster.finish(cluster.http(n1, '/v1/cluster/transfer', { to: n1 }))
  await cluster.finish(cluster.client().acquire('held'))
  await cluster.time.advance(4000)
  const { term } = cluster
  const slow = new Set<NodeId>()
  const watch = async (ms: number): Promise<void> => {
    for (let left = ms; left > 0; left -= 250) {
      await cluster.time.advance(250)
      for (const id of cluster.ids) if (cluster.replicaOf(id)?.health.slowness) slow.add(id)
    }
  }
  return { cluster, n1, n2, rest, term, slow, watch }
}

for (const [releases, isYoung] of [
  ['566', false],
  ['566', true],
  ['655', false],
  ['655', true],
] as const)
  t.test(
    `${releases}, young: ${isYoung}: no node counts as slow when all slow down and recover together`,
    async (t) => {
      const { cluster, term, slow, watch } = await start(t, releases, { isYoung })
      for (const fault of faults) {
        const heals = cluster.ids.map((id) => cluster.inject(id, fault))
        await watch(8000)
        for (const heal of heals) heal()
        await watch(4000)
      }
      t.same([[...slow], cluster.term], [[], term])
    },
  )

for (const releases of ['566', '565', '656', '655'])
  t.test(`${releases}: a leader is not slow when its only neighbor returns`, async (t) => {
    const { cluster, n1, n2, rest, term, slow, watch } = await start(t, releases, { isYoung: false })
    cluster.separate([n1, n2], rest, 140)
    const freeze = { kind: 'pauses', stoppedMs: 8000, runningMs: 1 } as const
    for (const fault of [{ kind: 'crash' }, { kind: 'cut', direction: 'both' }, freeze] as const) {
      const heal = cluster.inject(n2, fault)
      await watch(8500)
      heal()
      await watch(fault === freeze ? 16_000 : 8000)
    }
    t.same([slow.has(n1), cluster.term], [false, term])
  })

for (const releases of ['65666', '56666'])
  t.test(`${releases}: one young node of 0.5.0 makes no node in three regions look slow`, async (t) => {
    const { cluster, n1, rest, term, slow, watch } = await start(t, releases, { isYoung: true })
    cluster.separate([n1], cluster.ids.slice(1), 140)
    cluster.separate(cluster.ids.slice(1, 3), rest.slice(1), 140)
    await watch(12_000)
    t.same([[...slow], cluster.term], [[], term])
  })

for (const releases of ['566', '656', '655'])
  for (const fault of faults)
    t.test(`${releases}: a slow leader hands over: ${fault.kind}`, async (t) => {
      const { cluster, n1, watch } = await start(t, releases, { isYoung: false })
      cluster.inject(n1, fault)
      await watch(8000)
      t.not(leaderOf(cluster), n1)
    })

for (const fault of faults)
  t.test(`65555: a slow leader hands over although a follower is paused: ${fault.kind}`, async (t) => {
    const { cluster, n1, n2, watch } = await start(t, '65555', { isYoung: false })
    cluster.inject(n1, fault)
    cluster.inject(n2, pauses)
    await watch(10_000)
    t.notOk([n1, n2].includes(leaderOf(cluster)))
  })

for (const stoppedMs of [200, 320])
  t.test(`655: a leader with pauses of ${stoppedMs} ms hands over to a young follower`, async (t) => {
    const { cluster, n1, watch } = await start(t, '655', { isYoung: true })
    cluster.inject(n1, { ...pauses, stoppedMs })
    await watch(10_000)
    t.not(leaderOf(cluster), n1)
  })

t.test('56655: two paused followers both become unready', async (t) => {
  const { cluster, n1, rest, watch } = await start(t, '56655', { isYoung: false })
  for (const id of cluster.ids.slice(1, 3)) cluster.inject(id, pauses)
  await watch(10_000)
  t.same(cluster.ready, [n1, ...rest.slice(1)])
})

t.test('65555: a busy follower does not make a leader in three regions look slow', async (t) => {
  const { cluster, n1, n2, rest, term, slow, watch } = await start(t, '65555', { isYoung: false })
  cluster.separate([n1], cluster.ids.slice(1), 140)
  cluster.separate(cluster.ids.slice(1, 3), rest.slice(1), 140)
  cluster.inject(n2, { kind: 'work', workingMs: 150, idleMs: 20 })
  await watch(12_000)
  t.same([slow.has(n1), cluster.term], [false, term])
})
