import t from 'tap'
import { holdfast } from '../cli/command-line.ts'
import { call, lockUrl, tokenIn } from '../support/processes/http-client.ts'
import { ProcessCluster, until } from '../support/processes/process-cluster.ts'

t.test(
  'with --never-found a node serves existing data, and explains why it does not with an empty directory',
  async (t) => {
    const cluster = await ProcessCluster.start(t, 1)
    const node = cluster.node('n1')
    const take = async (lock: string) =>
      tokenIn(await call(lockUrl(node.url, lock, 'acquire'), { body: { metadata: { secret: 1 } } }))
    const before = await take('a')
    await node.stop()

    node.start({ 'never-found': 'true', data: `${node.directory}-not-mounted` })
    await until('it says why', async () => node.log.includes('is its disk mounted?'))
    t.match(await call(`${node.url}/readyz`, { method: 'GET' }), { status: 503, body: { detail: /--never-found/ } })
    const { err } = await holdfast(t, ['status', '--endpoints', node.url])
    t.match(err, /n1: the data folder is empty/)
    t.notMatch(err, /Start the nodes/)
    await node.stop()
    t.equal(node.log.match(/member of cluster/g)?.length, 1)

    node.start({ 'never-found': 'true', 'log-level': 'debug', 'log-format': 'text' })
    await node.ready()
    t.equal(await take('b'), before + 1)
    await node.stop()
    t.match(
      node.log,
      /Z debug n1 acquire\w*: ok \{"address":"127.0.0.1.*"lock":"b".*"token":2/,
      'debug shows who got what',
    )
    t.match(node.log, /Z debug n1 the cluster has version/, 'what is applied again is no news')
    t.notMatch(node.log, /secret/)
  },
)
