// A soak test: runs full load for minutes to check that a node's memory and disk usage stay constant.
import { BenchCluster } from './cluster.ts'
import { diskMiB, residentMemory } from './node-stats.ts'
import { measurePairs } from './acquire-release.ts'
import type { Collector } from './report.ts'

const sampleSeconds = 30
/** Earlier samples are ignored, because tombstones and retained log entries are still accumulating. */
const settledSeconds = 120

/** Samples memory and disk usage every half minute. */
export async function measureSoak(minutes: number, collector: Collector): Promise<void> {
  await using cluster = await BenchCluster.start(3)
  const samples = Math.max(1, Math.round((minutes * 60) / sampleSeconds))
  for (let sample = 1; sample <= samples; sample++) {
    const { pairsPerSecond } = await measurePairs(cluster, {
      clients: 64,
      nodes: cluster.nodes,
      warmUpSeconds: 0,
      seconds: sampleSeconds,
    })
    await sampleAll(cluster, collector, {
      atSeconds: sample * sampleSeconds,
      pairsPerSecond,
      isLast: sample === samples,
    })
  }
}

async function sampleAll(
  { nodes }: BenchCluster,
  collector: Collector,
  { atSeconds, pairsPerSecond, isLast }: { atSeconds: number; pairsPerSecond: number; isLast: boolean },
): Promise<void> {
  const each = await Promise.all(
    nodes.map(async (node) => ({ disk: await diskMiB(node), resident: residentMemory(node).nowMiB })),
  )
  const texts = each.map(({ disk, resident }) => `${disk.toFixed(0).padStart(5)} ${resident.toFixed(0).padStart(5)}`)
  console.log(
    `${String(atSeconds).padStart(4)} s ${pairsPerSecond.toFixed(0).padStart(6)} pairs/s; disk, memory MiB: ${texts.join(', ')}`,
  )
  collector.add('endless load, C = 64, per half minute', { pairs: [pairsPerSecond, '/s'] })
  if (atSeconds < settledSeconds) return
  for (const { disk, resident } of each) {
    collector.add('endless load, C = 64, from the second minute on, per node', {
      'data folder': [disk, 'MiB'],
      'resident memory': [resident, 'MiB'],
    })
    if (isLast) {
      collector.add('endless load, C = 64, at the end, per node', {
        'data folder': [disk, 'MiB'],
        'resident memory': [resident, 'MiB'],
      })
    }
  }
}
