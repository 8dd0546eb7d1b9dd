// Opens more connections than the file descriptor limit allows, on the client port and on the peer port. LevelDB needs
// descriptors too, and a write that cannot open a file stops the node.
import { connect } from 'node:net'
import type { Socket } from 'node:net'
import t from 'tap'
import type { Test } from 'tap'
import { callCluster, lockUrl } from '../../support/processes/http-client.ts'
import { ClusterNode, ProcessCluster, until } from '../../support/processes/process-cluster.ts'

const filesMax = 256
const clientsMax = 128

const cluster = await ProcessCluster.prepare(t, 1)
const through = ['sh', '-c', `ulimit -n ${filesMax} && exec "$@"`, 'sh']
const node = new ClusterNode(cluster.node('n1').place, cluster.members, cluster.directory, { through })
t.teardown(() => node.kill())
node.start()
await node.ready()

interface Connections {
  readonly sockets: readonly Socket[]
  closed: number
}

/** Opens more connections than the node may have open files. */
async function flood(t: Test, port: number): Promise<Connections> {
  const sockets = Array.from({ length: 2 * filesMax }, () => connect({ port, host: '127.0.0.1' }))
  const connections: Connections = { sockets, closed: 0 }
  t.teardown(() => {
    for (const socket of sockets) socket.destroy()
  })
  const begun = sockets.map((socket) => {
    socket.on('error', () => {}).on('close', () => connections.closed++)
    return new Promise((resolve) => socket.once('connect', resolve).once('close', resolve))
  })
  await Promise.all(begun)
  return connections
}

t.test('connections of clients do not use up the open files that a node needs for its disk', async (t) => {
  const connections = await flood(t, node.place.httpPort)
  const { sockets } = connections
  await until('surplus connections are closed', async () => connections.closed >= sockets.length - clientsMax)
  t.equal(connections.closed, sockets.length - clientsMax)
  t.match(node.log, /"clientsMax":128/)
  for (const socket of sockets) socket.destroy()
  await until(
    'new clients are accepted',
    async () => (await callCluster(lockUrl(node.url, 'a', 'acquire'), { body: {} })).status === 200,
  )
})

t.test('silent connections to the peer port do not use up the open files of a node', async (t) => {
  await flood(t, node.place.peerPort)
  t.equal((await callCluster(lockUrl(node.url, 'b', 'acquire'), { body: {} })).status, 200, 'a client can connect')
})
