// Measures checkpoint overhead by running the same load on a default cluster and on one with checkpoints disabled.
import { BenchCluster } from './cluster.ts'
import { measurePairs } from './acquire-release.ts'
import { addPauses, resetPauses } from './node-stats.ts'
import type { Collector } from './report.ts'

const clients = 64
const never = ['entries', 'records', 'log-bytes'].flatMap((what) => [`--checkpoint-${what}`, String(1e15)])

/** Loads the two clusters alternately, and swaps their order in each round. */
export async function measureCheckpointCost(
  options: { rounds: number; loadSeconds: number },
  collector: Collector,
): Promise<void> {
  await using withThem = await BenchCluster.start(3, { isProbed: true })
  await using without = await BenchCluster.start(3, { flags: never, isProbed: true })
  const clusters = [
    ['with checkpoints', withThem],
    ['without', without],
  ] as const
  for (const [, cluster] of clusters)
    await measurePairs(cluster, { nodes: cluster.nodes, clients, seconds: 0.1, warmUpSeconds: 6 })
  for (let round = 0; round < options.rounds; round++) {
    for (const [name, cluster] of round % 2 === 0 ? clusters : clusters.toReversed()) {
      await resetPauses(cluster)
      const result = await measurePairs(cluster, {
        nodes: cluster.nodes,
        clients,
        seconds: options.loadSeconds,
        warmUpSeconds: 1,
      })
      await addPauses(cluster, collector, `C = 64 on an empty table, ${name}`)
      collector.add(`pairs, C = 64, on an empty table, ${name}`, {
        pairs: [result.pairsPerSecond, '/s'],
        'pair, p99': [result.p99Ms, 'ms'],
        'CPU of all nodes per pair': [result.nodeCpuMicros, 'us'],
      })
      console.log(`round ${round + 1}, ${name}: ${result.pairsPerSecond.toFixed(0)} pairs/s`)
    }
  }
}
