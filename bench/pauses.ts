import type { BenchCluster } from './cluster.ts'
import { probe } from './observed.ts'
import type { ProbeReply } from './pause-probe.ts'
import type { Collector } from './report.ts'

type Nodes = Pick<BenchCluster, 'nodes'>

/** Resets the pause histograms of all nodes. */
export async function resetPauses(cluster: Nodes): Promise<void> {
  await askAll(cluster)
}

/** Adds each node's event loop pauses since the previous query to the report. */
export async function addPauses(cluster: Nodes, collector: Collector, when: string): Promise<void> {
  for (const { pauses } of await askAll(cluster)) {
    collector.add(`pauses of the event loops, ${when}, per node`, {
      longest: [pauses.maxMs, 'ms'],
      'p99.9': [pauses.p999Ms, 'ms'],
      'longest, CPU time only': [pauses.computedMaxMs, 'ms'],
      'p99.9, CPU time only': [pauses.computedP999Ms, 'ms'],
    })
  }
}

function askAll({ nodes }: Nodes): Promise<readonly ProbeReply[]> {
  return Promise.all(nodes.map((node) => probe(node, 'pauses')))
}
