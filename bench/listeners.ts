// What a thousand listeners cost those who take locks: pairs at C = 64 in turns without listeners, with listeners to the
// locks of one of the clients, and with listeners to all. Nodes spend only a share of their time on listeners, so the
// figures also say how much of what happened has reached them.
import { once } from 'node:events'
import { Worker } from 'node:worker_threads'
import { BenchCluster } from './cluster.ts'
import type { Crowd, Heard } from './listening-thread.ts'
import { measurePairs, seconds } from './pairs.ts'
import type { Gathering } from './report.ts'

const listeners = 1000
const prefixes = { 'the locks of one client': 'bench/client-0/', 'all locks': 'bench/' }

export async function measureListeners(
  { rounds, loadSeconds }: { rounds: number; loadSeconds: number },
  gathering: Gathering,
): Promise<void> {
  await using cluster = await BenchCluster.start(3)
  const load = { nodes: cluster.nodes, clients: 64, seconds: loadSeconds, warmUpSeconds: 1 }
  await measurePairs(cluster, { ...load, seconds: 0.1, warmUpSeconds: 6 })
  for (let round = 0; round < rounds; round++) {
    for (const [what, prefix] of Object.entries(prefixes)) {
      const alone = await measurePairs(cluster, load)
      gathering.add('pairs, C = 64, no listeners', {
        pairs: [alone.pairsPerSecond, '/s'],
        'CPU of all nodes per pair': [alone.nodeCpuMicros, 'us'],
      })
      const workerData: Crowd = { addresses: cluster.nodes.map(({ http }) => http), listeners, prefix }
      const thread = new Worker(new URL('./listening-thread.js', import.meta.url), { workerData })
      await once(thread, 'message')
      const { pairsPerSecond, nodeCpuMicros } = await measurePairs(cluster, load)
      thread.postMessage('the load is over')
      const heard = await new Promise<Heard>((resolve) => thread.once('message', resolve))
      await thread.terminate()
      gathering.add(`pairs, C = 64, ${listeners} listeners to ${what}`, {
        pairs: [pairsPerSecond, '/s'],
        'pairs, of those without listeners': [(pairsPerSecond / alone.pairsPerSecond) * 100, '%'],
        'CPU of all nodes per pair': [nodeCpuMicros, 'us'],
        'events that each listener got': [heard.events / (loadSeconds + load.warmUpSeconds), '/s'],
        'resets of each listener': [heard.resets, ''],
      })
      // The nodes close the connections.
      await seconds(0.5)
    }
  }
}
