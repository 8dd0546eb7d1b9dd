// An application uses `holdfast-client`, and its tests use the testing kit of `holdfast`. This only has to compile.
import type { LockClient } from 'holdfast-client'
import type { TestCluster } from 'holdfast/testing'

export async function crashWorker(cluster: TestCluster): Promise<void> {
  const client: LockClient = cluster.client()
  await cluster.untilBalanced([client.partitions('orders', 2, () => {})])
  await cluster.loseLock(await client.acquire('import'))
  cluster.crash(client)
}
