// Tests the diagnostics of a node whose cluster is not bootstrapped, including `--no-bootstrap`.
import { holdfast } from '../../support/processes/command-line.ts'
import { call, callCluster, lockUrl, tokenIn } from '../../support/processes/http-client.ts'
import t from 'tap'
import { ProcessCluster, until } from '../../support/processes/process-cluster.ts'
import type { ClusterNode } from '../../support/processes/process-cluster.ts'

const cluster = await ProcessCluster.prepare(t, 3)
const n1 = cluster.node('n1')
const n2 = cluster.node('n2')
const n3 = cluster.node('n3')
// The node treats `127.1` as a host name, and the system resolves it to loopback without an entry in /etc/hosts.
const members = cluster.members.replace('n1=127.0.0.1', 'n1=127.1')
const whyNotReady = async ({ url }: ClusterNode): Promise<string> =>
  String((await call(`${url}/readyz`, { method: 'GET' })).body['detail'])

t.test('/readyz names the initial members that a node cannot reach', async (t) => {
  n1.start({ members })
  const bothMissing = 'not bootstrapped yet: n1 cannot reach n2, n3.'
  await t.resolves(until('n1 misses n2 and n3', async () => (await whyNotReady(n1)).includes(bothMissing)))
  n2.start({ members })
  await until('n1 misses only n3', async () => (await whyNotReady(n1)).includes('n1 cannot reach n3.'))
})

t.test(
  'a node warns if its host name resolves to loopback, but not if it was configured to listen there',
  async (t) => {
    const advice = `add --peer-listen 0.0.0.0:${n1.place.peerPort}`
    t.match(
      n1.log,
      new RegExp(`"level":40.*127.1 resolves to 127.0.0.1 here, so only this machine can reach.*${advice}`),
    )
    n3.start({ members })
    await Promise.all(cluster.nodes.map((node) => node.ready()))
    t.notMatch(n2.log, /resolves to/)
  },
)

t.test(
  'with --no-bootstrap a node serves existing data, and explains why it does not with an empty directory',
  async (t) => {
    const cluster = await ProcessCluster.start(t, 1)
    const node = cluster.node('n1')
    const take = async (lock: string) =>
      tokenIn(await callCluster(lockUrl(node.url, lock, 'acquire'), { body: { metadata: { secret: 1 } } }))
    const before = await take('a')
    await node.stop()

    node.start({ 'no-bootstrap': 'true', data: `${node.directory}-not-mounted` })
    await until('it says why', async () => node.log.includes('check that the disk is mounted'))
    t.match(await call(`${node.url}/readyz`, { method: 'GET' }), { status: 503, body: { detail: /--no-bootstrap/ } })
    const { err } = await holdfast(t, ['status', '--endpoints', node.url])
    t.match(err, /n1: the data directory is empty/)
    t.notMatch(err, /start those that are down/)
    await node.stop()
    t.equal(node.log.match(/member of cluster/g)?.length, 1)

    node.start({ 'no-bootstrap': 'true', 'log-level': 'debug', 'log-format': 'text' })
    await node.ready()
    t.equal(await take('b'), before + 1)
    await node.stop()
    t.match(
      node.log,
      new RegExp(`Z debug n1 acquire\\w*: ok \\{"address":"127.0.0.1.*"lock":"b".*"token":${before + 1}`),
      'debug shows who got what',
    )
    t.match(node.log, /Z debug n1 the cluster version is now/, 'what is applied again is no news')
    t.notMatch(node.log, /secret/)
  },
)
