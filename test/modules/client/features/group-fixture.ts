// Sets up the partition group `orders` in a cluster on virtual time, and records what its workers do.
import type { Test } from 'tap'
import { once } from 'node:events'
import type {
  PartitionList,
  PartitionOptions,
  PartitionWork,
  PartitionWorker,
  Trouble,
} from '../../../../src/client/index.ts'
import { TestCluster } from '../../../../src/testing/index.ts'
import type { TestClientOptions, TestClusterOptions } from '../../../../src/testing/index.ts'

export const untilAborted: PartitionWork = ({ signal }) => once(signal, 'abort')

export const sizesOf = (workers: readonly PartitionWorker[]) => workers.map(({ partitions }) => partitions.length)

interface WorkerSetup extends PartitionOptions {
  readonly work?: PartitionWork
  readonly client?: TestClientOptions
}

/** Starts a cluster. `log` records each start and end of work, such as `+a0` and `-a0` for partition 0 of worker a. */
export async function groupOf(t: Test, clusterOptions: TestClusterOptions = {}) {
  const cluster = await TestCluster.start({ time: 'virtual', nodes: 1, ...clusterOptions })
  t.teardown(() => cluster.stop())
  const log: string[] = []
  const errors: unknown[][] = []
  const troubles: Trouble[] = []
  const join = (owner: string, list: PartitionList, setup: WorkerSetup = {}) => {
    const { work = untilAborted, client: clientOptions, ...options } = setup
    const client = cluster.client({ owner, ttlMs: 3000, onTrouble: (one) => troubles.push(one), ...clientOptions })
    const logged: PartitionWork = async (held) => {
      log.push(`+${owner}${held.partition}`)
      try {
        await work(held)
      } finally {
        log.push(`-${owner}${held.partition}`)
      }
    }
    const onError = (...reported: unknown[]) => errors.push(reported)
    return Object.assign(client.partitions('orders', list, logged, { onError, ...options }), { client })
  }
  const view = async () => Object(await (await fetch(`${cluster.endpoints[0]}/v1/partitions/orders`)).json())
  return { cluster, log, errors, troubles, join, view, ...timedWork(cluster) }
}

/** Work that takes virtual time. Advance the time with `pass`, which calls `each` after every second. */
function timedWork(cluster: TestCluster) {
  const naps = new Map<() => void, number>()
  const nap = (delayMs: number, signal: AbortSignal) =>
    new Promise<void>((wake, reject) => {
      naps.set(wake, cluster.now() + delayMs)
      signal.addEventListener('abort', () => reject(signal.reason), { once: true })
    })
  const failsAfter =
    (delayMs: () => number): PartitionWork =>
    ({ signal }) =>
      nap(delayMs(), signal).then(() => Promise.reject(new Error('timed out')))
  const pass = async (ms: number, each = (): void => {}): Promise<void> => {
    for (let passed = 0; passed < ms; passed += 1000) {
      await cluster.advance(1000)
      for (const [wake, at] of naps) if (at <= cluster.now() && naps.delete(wake)) wake()
      each()
    }
  }
  return { nap, failsAfter, pass }
}
