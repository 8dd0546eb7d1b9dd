// The default benchmark: throughput and latency of acquire/release pairs over HTTP, and handoffs of a contended lock.
// Each round runs every load on a new cluster.
import { measurePairs } from './acquire-release.ts'
import { BenchCluster } from './cluster.ts'
import { measureContended } from './contended.ts'
import { measureBare } from './http-baseline.ts'
import type { Collector } from './report.ts'
import type { Settings } from './settings.ts'

export async function measureThroughput(settings: Settings, collector: Collector): Promise<void> {
  for (let round = 0; round < settings.rounds; round++) await runRound(settings, collector)
}

async function runRound({ loadSeconds: seconds, isWanted }: Settings, collector: Collector): Promise<void> {
  if (isWanted('bare Fastify')) {
    const bare = await measureBare(64, Math.min(3, seconds))
    collector.add('bare Fastify, C = 64', {
      requests: [bare.requestsPerSecond, '/s'],
      'CPU of the server per request': [bare.serverCpuMicros, 'us'],
    })
  }
  await using cluster = await BenchCluster.start(3)
  // Warm up first, or the first loads would measure JIT compilation.
  await measurePairs(cluster, { nodes: cluster.nodes, clients: 64, seconds: 0.1, warmUpSeconds: 6 })
  const leader = await cluster.leader()
  for (const clients of [1, 16, 64, 256]) {
    for (const [where, nodes] of [
      ['through the leader', [leader]],
      ['spread over all nodes', cluster.nodes],
    ] as const) {
      const load = `pairs, C = ${clients}, ${where}`
      if (!isWanted(load)) continue
      const result = await measurePairs(cluster, { nodes, clients, seconds, warmUpSeconds: 2 })
      collector.add(load, {
        pairs: [result.pairsPerSecond, '/s'],
        'pair, p50': [result.p50Ms, 'ms'],
        'pair, p99': [result.p99Ms, 'ms'],
        'CPU of all nodes per pair': [result.nodeCpuMicros, 'us'],
        'CPU of the clients per pair': [result.clientCpuMicros, 'us'],
        'commands per log entry': [result.commandsPerEntry, ''],
        'fsyncs per pair, all nodes': [result.fsyncsPerPair, ''],
      })
    }
  }
  for (const [where, nodes] of [
    ['through the leader', [leader]],
    ['spread over all nodes', cluster.nodes],
  ] as const) {
    const load = `one lock, 64 waiters, ${where}`
    if (!isWanted(load)) continue
    const result = await measureContended({ nodes, waiters: 64, seconds, warmUpSeconds: 2 })
    collector.add(load, {
      'hand-overs': [result.handOversPerSecond, '/s'],
      'release sent to next answered, p50': [result.p50Ms, 'ms'],
      'release sent to next answered, p99': [result.p99Ms, 'ms'],
    })
  }
}
