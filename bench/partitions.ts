// Measures how soon 1,000 partitions on 50 workers settle after a change, and how many of them move. Each worker has its
// own client, but all share this process, so their computations take turns on one thread.
import { once } from 'node:events'
import { LockClient } from '../src/client/index.ts'
import { seconds } from './acquire-release.ts'
import { BenchCluster } from './cluster.ts'
import type { Collector } from './report.ts'
import type { Settings } from './settings.ts'

const partitionCount = 1000
const workerCount = 50

export async function measurePartitions({ rounds }: Settings, collector: Collector): Promise<void> {
  await using cluster = await BenchCluster.start(3)
  const endpoints = cluster.nodes.map(({ http }) => `http://${http.host}:${http.port}`)
  const workers: { readonly client: LockClient; running: number }[] = []
  let starts = 0
  let lastStartAt = 0

  const join = (): void => {
    const worker = { client: new LockClient({ endpoints }), running: 0 }
    workers.push(worker)
    worker.client.partitions('bench', partitionCount, async ({ signal }) => {
      starts++
      lastStartAt = performance.now()
      worker.running++
      if (!signal.aborted) await once(signal, 'abort')
      worker.running--
    })
  }
  const leave = (count: number) => Promise.all(workers.splice(0, count).map(({ client }) => client.close()))
  const isSettled = (): boolean => {
    const counts = workers.map(({ running }) => running)
    const isBalanced = Math.max(...counts) - Math.min(...counts) <= 1
    return isBalanced && counts.reduce((a, b) => a + b) === partitionCount && performance.now() - lastStartAt > 1000
  }
  const measure = async (name: string, change: () => unknown): Promise<void> => {
    const from = performance.now()
    const cpuBefore = process.cpuUsage()
    starts = 0
    await change()
    while (!isSettled()) {
      if (performance.now() - from > 120_000) throw new Error(`the partitions did not settle after: ${name}`)
      await seconds(0.05)
    }
    const { user, system } = process.cpuUsage(cpuBefore)
    collector.add(`partitions, ${name}`, {
      'until settled': [lastStartAt - from, 'ms'],
      'starts of work': [starts, ''],
      'CPU of all workers': [(user + system) / 1000, 'ms'],
    })
  }

  try {
    await measure('50 workers start at once', () => Array.from({ length: workerCount }, join))
    for (let round = 0; round < rounds; round++) {
      await measure('one worker leaves', () => leave(1))
      await measure('one worker joins', join)
      await measure('ten workers leave', () => leave(10))
      await measure('ten workers join', () => Array.from({ length: 10 }, join))
    }
  } finally {
    await leave(workers.length)
  }
}
