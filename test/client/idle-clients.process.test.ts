// Tests idle clients with real threads, sockets and a real node. The clients become idle within milliseconds.
import t from 'tap'
import type { Test } from 'tap'
import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import type { Socket } from 'node:net'
import { setImmediate, setTimeout } from 'node:timers/promises'
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import type { Worker } from 'node:worker_threads'
import { processEnvironment } from '../../src/client/environment.ts'
import { LockClient } from '../../src/client/index.ts'
import { ProcessCluster, until } from '../support/processes/process-cluster.ts'

const node = (await ProcessCluster.start(t, 1)).node('n1')
const options = { endpoints: [`http://127.0.0.1:${node.place.httpPort}`], onTrouble: () => {} }
const policy = { intervalMs: 20, checks: 10 }

/** Creates a client that also asks for the members more often. */
function createClient(refreshMs = 10_000): LockClient {
  const environment = processEnvironment(options, policy)
  return new LockClient(options, { ...environment, repeat: (_, task) => environment.repeat?.(refreshMs, task) })
}

/** Counts the threads and sockets that this process opens during the test, without keeping them in memory. */
function countResources(t: Test) {
  const counts = { threads: 0, startedThreads: 0, openThreads: 0, sockets: 0, openSockets: 0 }
  const onWorker = (worker: Worker): void => {
    counts.threads++
    counts.openThreads++
    worker.once('message', () => counts.startedThreads++).once('exit', () => counts.openThreads--)
  }
  const onSocket = (message: unknown): void => {
    counts.sockets++
    counts.openSockets++
    const { socket } = message as { socket: Socket }
    socket.once('close', () => counts.openSockets--)
  }
  process.on('worker', onWorker)
  subscribe('net.client.socket', onSocket)
  t.teardown(() => {
    process.off('worker', onWorker)
    unsubscribe('net.client.socket', onSocket)
  })
  const areReleased = async (): Promise<boolean> => counts.openThreads === 0 && counts.openSockets === 0
  return { counts, released: () => until('the threads and sockets are released', areReleased) }
}

t.test(
  'an idle client releases its thread and sockets, and then renews a lock with a blocked event loop',
  async (t) => {
    const { counts, released } = countResources(t)
    await using client = createClient()
    await client.withLock('a', () => client.inspect('a'))
    await released()
    const { startedThreads } = counts
    const lock = await client.acquire('a', { ttlMs: 9000 })
    t.match(counts, { threads: 2, startedThreads: startedThreads + 1 }, 'the thread runs before the lock is granted')
    let [before, leftMs] = [Infinity, lock.remainingMs()]
    for (; leftMs > 0 && leftMs <= before; [before, leftMs] = [leftMs, lock.remainingMs()])
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 50)
    t.ok(leftMs > before, 'the lock was renewed')
    await lock.release()
  },
)

t.test('a client in steady use keeps its thread', async (t) => {
  const { counts } = countResources(t)
  await using client = createClient()
  const read = async (): Promise<void> => {
    for (let calls = 0; calls < 15; calls++) await client.inspect('b').then(() => setTimeout(2 * policy.intervalMs))
  }
  await Promise.all([client.withLock('b', () => {}), read()])
  t.match(counts, { threads: 1, openThreads: 1 })
})

t.test('an idle client still asks for the members, and keeps no socket for that', async (t) => {
  const { counts, released } = countResources(t)
  await using client = createClient(100)
  await client.withLock('c', () => {})
  await released()
  const { sockets } = counts
  await until('two requests have each opened a socket', async () => counts.sockets >= sockets + 2)
  t.match(counts, { threads: 1, openThreads: 0 })
})

t.test('a forgotten client is collected, and has no timer that keeps the process alive', async (t) => {
  setFlagsFromString('--expose-gc')
  const collectGarbage: () => void = runInNewContext('gc')
  const timers = (): number => process.getActiveResourcesInfo().filter((kind) => kind === 'Timeout').length
  const use = async (): Promise<WeakRef<LockClient>> => {
    const client = createClient()
    await client.withLock('d', () => {})
    return new WeakRef(client)
  }
  const { released } = countResources(t)
  const before = timers()
  const forgotten = await use()
  t.ok(timers() <= before)
  await released()
  await until('the client is collected', async () => {
    collectGarbage()
    return forgotten.deref() === undefined
  })
})

t.test('25 open clients cause one warning, and closed or idle clients cause none', async (t) => {
  const warnings: string[] = []
  process.on('warning', ({ message }) => warnings.push(message))
  const { released } = countResources(t)
  const use = async (client: LockClient): Promise<LockClient> => {
    t.teardown(() => client.close().then(() => {}))
    await client.inspect('e')
    await setImmediate()
    return client
  }
  for (let count = 0; count < 25; count++) await (await use(new LockClient(options))).close()
  await use(createClient())
  await released()
  for (let count = 0; count < 24; count++) await use(new LockClient(options))
  t.same(warnings, [])
  for (let count = 0; count < 3; count++) await use(new LockClient(options))
  t.match(warnings, [/^25 LockClients are open .* share one client/])
})
