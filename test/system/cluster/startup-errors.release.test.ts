// Tests the nodes and input that a cluster rejects, and the message and exit code of a process that must not take part.
import { execFile } from 'node:child_process'
import { rmSync } from 'node:fs'
import { connect } from 'node:net'
import { join } from 'node:path'
import { promisify } from 'node:util'
import t from 'tap'
import type { Test } from 'tap'
import { exitCodes } from '../../../src/server/exit-codes.ts'
import type { ExitReason } from '../../../src/server/exit-codes.ts'
import { asIndex, asClusterId, asDiskId, asNodeId, asProcessEpoch } from '../../../src/base/ids.ts'
import { defaultLimits } from '../../../src/lockfsm/state/state.ts'
import { BootstrapFile } from '../../../src/storage/bootstrap-store.ts'
import { openLevelLogStore } from '../../../src/storage/level-log-store.ts'
import { holdfast } from '../../support/processes/command-line.ts'
import { built } from '../../support/checkout.ts'
import { call, callCluster, lockUrl, tokenIn } from '../../support/processes/http-client.ts'
import { ClusterNode, freePort, ProcessCluster, until } from '../../support/processes/process-cluster.ts'

const cluster = await ProcessCluster.start(t, 3)
const [n1, n2, n3] = cluster.nodes
if (n1 === undefined || n2 === undefined || n3 === undefined) throw new Error('three nodes expected')

async function exitsWith(t: Test, node: ClusterNode, reason: ExitReason): Promise<void> {
  t.equal(await node.exited(), exitCodes[reason].code, reason)
  t.match(node.log.trimEnd().split('\n').at(-1), new RegExp(`^holdfast: ${reason}: \\S`))
}

/** A second process with the id and ports of `node`, but with a data directory of its own. */
function duplicateOf(node: ClusterNode, name: string): ClusterNode {
  const { httpPort, peerPort } = node.place
  return new ClusterNode({ id: node.id, httpPort, peerPort }, cluster.members, cluster.directory, { name })
}

t.test('a second process on the same data is rejected, and does not disturb the first', async (t) => {
  const second = duplicateOf(n1, 'second')
  second.start({ data: n1.directory })
  await exitsWith(t, second, 'locked')
  t.match(second.log, /another Holdfast process has it open/)
  await t.resolves(n1.ready())
})

t.test('an HTTP address that is in use stops the process as address_in_use', async (t) => {
  const atHttp = duplicateOf(n1, 'http-in-use')
  atHttp.start({ 'peer-listen': `127.0.0.1:${await freePort()}` })
  await exitsWith(t, atHttp, 'address_in_use')
  t.match(atHttp.log, String(n1.place.httpPort))
})

t.test('invalid flags end the process at once', async (t) => {
  const home = duplicateOf(n1, 'home')
  home.start({ data: '~/data' })
  await exitsWith(t, home, 'config')
  t.match(home.log, /--data: ~\/data is in a directory named ~/)
})

t.test(
  'a node and `key add` warn about an unexpanded variable in a path; a peer address in use stops it',
  async (t) => {
    const node = duplicateOf(n1, 'variable')
    node.start({ data: join(cluster.directory, '$DATA') })
    await exitsWith(t, node, 'address_in_use')
    t.match(node.log, `EADDRINUSE: address already in use 127.0.0.1:${n1.place.peerPort}`)
    t.match(node.log, /--data: \S+ contains a variable/)
    const added = await holdfast(t, ['key', 'add', 'admin', '--administer', '--file', join(cluster.directory, '$FILE')])
    t.match(added, { code: 0, err: /--file: \S+ contains a variable/ })
  },
)

t.test('the last log line of a node reaches a slow reader', async (t) => {
  // The pipe is full when the node ends, and is read a moment later.
  const script = `{ head -c 65536 /dev/zero; exec "$@"; } 2>&1 >&1 | { sleep 0.5; tr -d '\\0'; }`
  const asked = ['-c', script, 'bash', process.execPath, built('src/main.js'), '--id', 'n1']
  const { stdout } = await promisify(execFile)('bash', asked)
  t.match(stdout, /^holdfast: config: --members .* is missing/)
})

t.test('garbage on the peer port closes the connection, logs one line and does no harm', async (t) => {
  const before = linesAbout(n1)
  for (const [number, bytes] of [
    Buffer.from('GET / HTTP/1.1\r\nhost: x\r\n\r\n'),
    Buffer.from([0xff, 0xff, 0xff, 0xff, 1, 2, 3, 4]),
    Buffer.alloc(64),
    Buffer.from([0, 0, 0, 4, 0, 0, 0, 0, 1, 2, 3, 4]),
  ].entries()) {
    await new Promise<void>((resolve) => {
      const socket = connect({ port: n1.place.peerPort, host: '127.0.0.1' }, () => socket.write(bytes))
      socket.on('error', () => {})
      socket.on('close', () => resolve())
    })
    await until('the log has a line', async () => linesAbout(n1) > before + number)
    t.equal(linesAbout(n1), before + number + 1)
  }
  const token = tokenIn(await callCluster(lockUrl(n1.url, 'unharmed', 'acquire'), { body: {} }))
  t.equal((await callCluster(lockUrl(n2.url, 'unharmed', 'release'), { body: { token } })).status, 200)
})

t.test('H27 a node whose disk was wiped exits with the code stranger, and the others continue', async (t) => {
  const wiped = n2
  await wiped.kill()
  rmSync(wiped.directory, { recursive: true })
  wiped.start()
  await exitsWith(t, wiped, 'stranger')
  const leader = await cluster.leader()
  const token = tokenIn(await callCluster(lockUrl(leader.url, 'without-it', 'acquire'), { body: {} }))
  t.equal((await callCluster(lockUrl(leader.url, 'without-it', 'release'), { body: { token } })).status, 200)
})

t.test('a node that is given the data directory of another member ends', async (t) => {
  await n3.kill()
  n2.start({ data: n3.directory })
  await exitsWith(t, n2, 'config')
  t.match(n2.log, /belongs to node n3, not to n2/)
})

t.test('S1 a node that is restarted with fewer members does not lead a cluster of its own', async (t) => {
  n3.start({ members: `n3=127.0.0.1:${n3.place.peerPort}` })
  await exitsWith(t, n3, 'config')
  t.match(n3.log, /initial members are n1,n2,n3, not n3/)
})

t.test('these rejected starts have left the data directory intact', async (t) => {
  n3.start()
  await t.resolves(n3.ready())
})

t.test('a node of another cluster is rejected as foreign_cluster, and serves nothing', async (t) => {
  const visitor = duplicateOf(n3, 'visitor')
  await bootstrapElsewhere(visitor)
  await n3.kill()
  visitor.start()
  await until('the refusal is in the log', async () => visitor.log.includes('foreign_cluster'))
  t.equal((await call(`${visitor.url}/readyz`, { method: 'GET' })).status, 503)
  t.equal((await call(lockUrl(visitor.url, 'a', 'acquire'), { body: {} })).body['code'], 'no_leader')
  await visitor.kill()
})

t.test('a node with inconsistent data ends instead of voting', async (t) => {
  rmSync(join(n3.directory, 'founding'))
  n3.start()
  await exitsWith(t, n3, 'damaged')
  t.match(n3.log, /the bootstrap file is missing/)
})

/** Gives the node the data of another cluster whose initial members have the same ids. */
async function bootstrapElsewhere(node: ClusterNode): Promise<void> {
  const members = cluster.nodes.map(({ id }, number) => ({
    id: asNodeId(id),
    diskId: asDiskId(String(number).repeat(32)),
  }))
  const diskId = members.find(({ id }) => id === node.id)?.diskId ?? asDiskId('')
  const store = await openLevelLogStore(join(node.directory, 'log'))
  const founding = new BootstrapFile(join(node.directory, 'founding'))
  const meta = { node: asNodeId(node.id), diskId, epoch: asProcessEpoch(1), voterSince: asIndex(0) }
  const written = promisify(store.write.bind(store))
  const nothing = { hardState: null, truncateFrom: null, entries: [], trimTo: null, installed: null, peers: null }
  await written({ ...nothing, meta: { ...meta, bootstrapped: false } })
  await promisify(founding.write.bind(founding))({
    clusterId: asClusterId('f'.repeat(32)),
    members,
    limits: { ...defaultLimits },
    restored: null,
  })
  await written({ ...nothing, meta: { ...meta, bootstrapped: true } })
  await store.close()
}

function linesAbout(node: ClusterNode): number {
  return node.log.split('\n').filter((line) => line.includes('invalid data')).length
}
