// Measures how 1,000 event listeners affect the lock throughput of 64 clients. It alternates between no listeners,
// listeners on one client's locks, and listeners on all locks. Nodes limit the time they spend on listeners, so it also
// reports how many events were delivered.
import { once } from 'node:events'
import { Worker } from 'node:worker_threads'
import { BenchCluster } from './cluster.ts'
import type { ListenerOptions, ListenerStats } from './listening-thread.ts'
import { measurePairs, seconds } from './acquire-release.ts'
import type { Collector } from './report.ts'

const listeners = 1000
const prefixes = { 'the locks of one client': 'bench/client-0/', 'all locks': 'bench/' }

export async function measureListeners(
  { rounds, loadSeconds }: { rounds: number; loadSeconds: number },
  collector: Collector,
): Promise<void> {
  await using cluster = await BenchCluster.start(3)
  const load = { nodes: cluster.nodes, clients: 64, seconds: loadSeconds, warmUpSeconds: 1 }
  await measurePairs(cluster, { ...load, seconds: 0.1, warmUpSeconds: 6 })
  for (let round = 0; round < rounds; round++) {
    for (const [what, prefix] of Object.entries(prefixes)) {
      const alone = await measurePairs(cluster, load)
      collector.add('pairs, C = 64, no listeners', {
        pairs: [alone.pairsPerSecond, '/s'],
        'CPU of all nodes per pair': [alone.nodeCpuMicros, 'us'],
      })
      const workerData: ListenerOptions = { addresses: cluster.nodes.map(({ http }) => http), listeners, prefix }
      const thread = new Worker(new URL('./listening-thread.ts', import.meta.url), { workerData })
      await once(thread, 'message')
      const { pairsPerSecond, nodeCpuMicros } = await measurePairs(cluster, load)
      thread.postMessage('the load is over')
      const stats = await new Promise<ListenerStats>((resolve) => thread.once('message', resolve))
      await thread.terminate()
      collector.add(`pairs, C = 64, ${listeners} listeners to ${what}`, {
        pairs: [pairsPerSecond, '/s'],
        'pairs, of those without listeners': [(pairsPerSecond / alone.pairsPerSecond) * 100, '%'],
        'CPU of all nodes per pair': [nodeCpuMicros, 'us'],
        'events that each listener got': [stats.events / (loadSeconds + load.warmUpSeconds), '/s'],
        'resets of each listener': [stats.resets, ''],
      })
      // Give the nodes time to close the connections.
      await seconds(0.5)
    }
  }
}
