// Tests the status of a real node that has not joined a cluster yet.
import t from 'tap'
import { call } from '../../support/processes/http-client.ts'
import { ProcessCluster, until } from '../../support/processes/process-cluster.ts'

t.test('a node that waits to be added reports no upgrade, because it does not know the cluster version', async (t) => {
  const cluster = await ProcessCluster.prepare(t, 2)
  const n1 = cluster.node('n1')
  const n2 = cluster.node('n2')
  n1.start({ members: `n1=127.0.0.1:${n1.place.peerPort}` })
  n2.start({ members: `n2=127.0.0.1:${n2.place.peerPort}`, join: `127.0.0.1:${n1.place.peerPort}` })
  await until('n2 waits to be added', async () => n2.log.includes('waiting to be added'))
  const { status, body } = await call(`${n2.url}/v1/cluster`, { method: 'GET' })
  t.same([status, body['upgrade']], [200, null])
})
