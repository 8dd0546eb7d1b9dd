// Tests the diagnostics of a node whose cluster is not bootstrapped, including `--never-found`.
import t from 'tap'
import { call } from '../support/processes/http-client.ts'
import { ProcessCluster, until } from '../support/processes/process-cluster.ts'
import type { ClusterNode } from '../support/processes/process-cluster.ts'

const cluster = await ProcessCluster.prepare(t, 3)
const [n1, n2, n3] = [cluster.node('n1'), cluster.node('n2'), cluster.node('n3')]
// The node treats `127.1` as a host name, and the system resolves it to loopback without an entry in /etc/hosts.
const members = cluster.members.replace('n1=127.0.0.1', 'n1=127.1')
const whyNotReady = async ({ url }: ClusterNode): Promise<string> =>
  String((await call(`${url}/readyz`, { method: 'GET' })).body['detail'])

t.test('/readyz names the initial members that a node cannot reach', async (t) => {
  n1.start({ members })
  t.match(await until('n1 answers', () => whyNotReady(n1)), /not founded yet: n1 does not reach n2, n3\./)
  n2.start({ members })
  await until('n1 misses only n3', async () => (await whyNotReady(n1)).includes('n1 does not reach n3.'))
})

t.test(
  'a node warns if its host name resolves to loopback, but not if it was configured to listen there',
  async (t) => {
    const advice = `add --peer-listen 0.0.0.0:${n1.place.peerPort}`
    t.match(n1.log, new RegExp(`"level":40.*127.1 leads to 127.0.0.1 here, so only this machine reaches.*${advice}`))
    n3.start({ members })
    await Promise.all(cluster.nodes.map((node) => node.ready()))
    t.notMatch(n2.log, /leads to/)
  },
)
