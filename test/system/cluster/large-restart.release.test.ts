// Restarts a real node whose checkpoint is large enough to be read by a second thread.
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { createServer } from 'node:net'
import { join } from 'node:path'
import t from 'tap'
import { Transports } from '../../../src/client/connections/transport.ts'
import { exitCodes } from '../../../src/server/exit-codes.ts'
import { defaultPreloadOptions } from '../../../src/storage/preload.ts'
import { call, lockUrl } from '../../support/processes/http-client.ts'
import { ClusterNode, ProcessCluster, until } from '../../support/processes/process-cluster.ts'

const cluster = await ProcessCluster.prepare(t, 1, { 'log-level': 'debug' })
const first = cluster.node('n1')
const locks = defaultPreloadOptions.recordsMin + 100
const failure = /failed to load the state with a second thread/

first.start()
await first.ready()
const transports = new Transports()
let next = 0
const fill = async (): Promise<void> => {
  while (next < locks) {
    const path = `/v1/locks/lock-${next++}/acquire`
    const body = { ttlMs: 3_600_000 }
    await transports.exchange({ endpoint: first.url, method: 'POST', path, body, timeoutMs: 60_000 })
  }
}
await Promise.all(Array.from({ length: 500 }, fill)).finally(() => transports.close())
await until('there is a checkpoint', async () => first.log.includes('made a checkpoint'))
await first.stop()

/** Starts the node with a new log file, as if on that many cores. Its loading thread first runs `source`. */
function restart(name: string, source: string, cores = 2): ClusterNode {
  const file = join(cluster.directory, `${name}.cjs`)
  const prelude = "const { isMainThread, parentPort } = require('node:worker_threads'), fs = require('node:fs')"
  const machine = `require('node:os').availableParallelism = () => ${cores}`
  writeFileSync(file, `${prelude}\n${machine}\nif (!isMainThread) { ${source} }`)
  const through = ['env', `NODE_OPTIONS=--require ${JSON.stringify(file)}`]
  const flags = { data: first.directory }
  const node = new ClusterNode(first.place, cluster.members, cluster.directory, { name, through, flags })
  node.start()
  return node
}

async function isHeld({ url }: ClusterNode, lock: string): Promise<boolean> {
  return (await call(lockUrl(url, lock, 'acquire'), { body: { waitMs: 0 } })).body['code'] === 'lock_held'
}

t.test('a node whose thread crashes warns, and keeps its locks', async (t) => {
  const node = restart('crash', "throw new Error('sabotaged')")
  await node.ready()
  t.ok(await isHeld(node, 'lock-0'))
  t.match(node.log, failure)
  t.match(node.log, /sabotaged/)
  t.notMatch(node.log, /damaged/)
  t.equal(await node.stop(), 0)
})

t.test('a node with one core starts no thread', async (t) => {
  const node = restart('one-core', "throw new Error('the thread ran')", 1)
  await node.ready()
  t.ok(await isHeld(node, 'lock-0'))
  t.notMatch(node.log, /the thread ran/)
  t.equal(await node.stop(), 0)
})

t.test('SIGTERM in the middle of the load stops the node gracefully', async (t) => {
  const gate = join(cluster.directory, 'gate')
  const node = restart(
    'stop',
    `const post = parentPort.postMessage.bind(parentPort); let count = 0
    parentPort.postMessage = (...message) => {
      if (++count === 5) fs.writeSync(1, 'halfway\\n')
      while (count === 5 && !fs.existsSync(${JSON.stringify(gate)})) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 10)
      post(...message)
    }`,
  )
  await until('the load is halfway', async () => node.log.includes('halfway') && node.log.includes('"started"'))
  node.signal('SIGTERM')
  await until('the node is stopping', async () => node.log.includes('"stopping"'))
  writeFileSync(gate, '')
  t.equal(await node.exited(), 0)
  t.notMatch(node.log, /member of cluster|damaged/)
  t.notMatch(node.log, failure)
})

t.test('a node that cannot start while its thread runs exits with the usual code', async (t) => {
  const blocker = createServer().listen(first.place.peerPort, '127.0.0.1')
  t.teardown(() => once(blocker.close(), 'close'))
  await once(blocker, 'listening')
  t.equal(await restart('blocked', '').exited(), exitCodes.address_in_use.code)
})

t.test('a node loads its locks with the thread, which exits although a preloaded module has a timer', async (t) => {
  const node = restart('healthy', "setInterval(() => {}, 1000); process.on('exit', () => fs.writeSync(1, 'exited\\n'))")
  await node.ready()
  for (const lock of ['lock-0', `lock-${locks - 1}`]) t.ok(await isHeld(node, lock))
  await until('the thread has exited', async () => node.log.includes('exited\n'))
  t.notMatch(node.log, failure)
  t.equal(await node.stop(), 0)
})
