// A partition group whose workers are upgraded from a release one by one, and rolled back again.
import { once } from 'node:events'
import type { Test } from 'tap'
import type { PartitionWorker } from '../../../src/client/index.ts'
import { TestCluster } from '../../../src/testing/index.ts'
import { call } from '../../support/processes/http-client.ts'
import { until } from '../../support/processes/process-cluster.ts'
import { current, importClient } from '../../support/releases/builds.ts'
import type { Build } from '../../support/releases/builds.ts'

export function testMixedGroup(t: Test, release: Build): void {
  t.test(
    `workers of ${release.version} and of this release share a group without overlap or idle partitions`,
    async (t) => {
      const cluster = await TestCluster.start({ nodes: 1 })
      t.teardown(() => cluster.stop())
      const { endpoints } = cluster
      const running = new Set<number>()
      const faults: unknown[] = []
      const join = async (build: Build, count: number): Promise<PartitionWorker> => {
        const client = new (await importClient(build)).LockClient({ endpoints, ttlMs: 300_000, onTrouble: () => {} })
        t.teardown(() => client.close())
        return client.partitions(
          'orders',
          count,
          { onError: (error) => faults.push(error) },
          async ({ partition, signal }) => {
            if (running.has(partition)) faults.push(`${partition} runs twice`)
            running.add(partition)
            await once(signal, 'abort')
            running.delete(partition)
          },
        )
      }
      const workers = await Promise.all([1, 2, 3].map(() => join(release, 12)))
      const settled = (count: number, { isEven }: { isEven: boolean }) =>
        until(`all ${count} partitions run`, async () => {
          const sizes = workers.map(({ partitions }) => partitions.length)
          const { body } = await call(`${endpoints[0]}/v1/partitions/orders`, { method: 'GET' })
          const isShown = body['workerCount'] === 3 && body['partitionCount'] === count && body['notRunning'] === 0
          return isShown && running.size === count && (!isEven || Math.max(...sizes) - Math.min(...sizes) <= 1)
        })
      await settled(12, { isEven: true })

      const deployments = [
        [current, 12, true],
        [release, 12, true],
        [current, 13, false],
      ] as const
      for (const [build, count, isEven] of deployments)
        for (const [index, old] of workers.entries()) {
          workers[index] = await join(build, count)
          await old.stop()
          await settled(count, { isEven })
        }
      await settled(13, { isEven: true })
      await Promise.all(workers.map((worker) => worker.stop()))
      t.same(faults, [])
    },
  )
}
