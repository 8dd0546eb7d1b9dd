import t from 'tap'
import { ClusterNode, ProcessCluster } from '../support/processes/process-cluster.ts'

t.test('a node keeps running when the process that reads its log exits', async (t) => {
  const cluster = await ProcessCluster.prepare(t, 1)
  const [{ place }] = cluster.nodes as [ClusterNode]
  // The reader ends after the first line, and more lines follow before the node is ready.
  const through = ['bash', '-c', 'exec "$@" > >(head -n 1)', 'bash']
  const node = new ClusterNode(place, cluster.members, cluster.directory, { through })
  t.teardown(() => node.kill())
  node.start()
  t.equal(await Promise.race([node.ready().then(() => 'ready'), node.exited()]), 'ready')
  t.equal(await node.stop(), 0)
})
