// Tests clients that are quiet or forgotten, with real threads, sockets and garbage collections, and a real node.
import t from 'tap'
import type { Test } from 'tap'
import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { once } from 'node:events'
import { createServer } from 'node:net'
import type { AddressInfo, Socket } from 'node:net'
import { setImmediate } from 'node:timers/promises'
import type { Worker } from 'node:worker_threads'
import { ExchangeError } from '../../../src/client/connections/exchange.ts'
import { Transports } from '../../../src/client/connections/transport.ts'
import { processEnvironment } from '../../../src/client/environment.ts'
import { LockClient } from '../../../src/client/index.ts'
import { ManualLeaseManager } from '../../support/client/client-world.ts'
import { collectGarbage } from '../../support/collect-garbage.ts'
import { ProcessCluster, until } from '../../support/processes/process-cluster.ts'

const node = (await ProcessCluster.start(t, 1)).node('n1')
const options = { endpoints: [`http://127.0.0.1:${node.place.httpPort}`], onTrouble: () => {} }
const warnings: string[] = []
process.on('warning', ({ message }) => warnings.push(message))

function collectUntil(what: string, isTrue: () => boolean): Promise<unknown> {
  return until(what, async () => {
    collectGarbage()
    return isTrue()
  })
}

/** Counts the threads and sockets that this process opens during the test, without keeping them in memory. */
function countResources(t: Test) {
  const counts = { threads: 0, openThreads: 0, sockets: 0, openSockets: 0 }
  const onWorker = (worker: Worker): void => {
    counts.threads++
    counts.openThreads++
    worker.once('exit', () => counts.openThreads--)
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
  const areReleased = (): boolean => counts.openThreads === 0 && counts.openSockets === 0
  return { counts, released: () => collectUntil('the threads and sockets are released', areReleased) }
}

/** Resolves when another client has been reclaimed, which shows that the garbage collector had its chance. */
async function reclaimAnother(counts: { readonly openThreads: number }): Promise<void> {
  // A suspended function may keep its temporary values, so the client is used in a function that has returned.
  const use = (): Promise<void> => new LockClient(options).withLock('another', () => {})
  await setImmediate()
  const { openThreads } = counts
  await use()
  await collectUntil('its thread has ended', () => counts.openThreads <= openThreads)
}

t.test('a quiet client that the application refers to keeps its thread and its connections', async (t) => {
  const { counts } = countResources(t)
  const environment = processEnvironment(options)
  let polls = 0
  await using client = new LockClient(options, {
    ...environment,
    repeat: (_, task) => environment.repeat?.(50, task),
    exchange: (request) => environment.exchange(request).finally(() => request.path === '/healthz' && polls++),
  })
  await client.withLock('a', () => client.inspect('a'))
  await reclaimAnother(counts)
  const before = { ...counts, polls }
  await collectUntil('it has asked for the members three times', () => polls >= before.polls + 3)
  await client.withLock('a', () => {})
  t.match(counts, { threads: before.threads, openThreads: 1 })
  t.ok(counts.openSockets >= 2, 'one connection for calls and one for reads')
})

t.test(
  'a forgotten client is reclaimed, even if its callbacks refer to it, and has no timer that keeps the process alive',
  async (t) => {
    const timers = (): number => process.getActiveResourcesInfo().filter((kind) => kind === 'Timeout').length
    const use = async (): Promise<void> => {
      const client: LockClient = new LockClient({ ...options, onTrouble: () => void client })
      await client.withLock('b', () => client.inspect('b'))
      await client.once('b-job', 'today', () => {})
      await (await client.session()).close()
      const events = client.observe('b')
      await events.next()
      await events.return()
    }
    const { counts, released } = countResources(t)
    const before = timers()
    await use()
    t.ok(timers() <= before)
    await released()
    t.equal(counts.threads, 1)
  },
)

t.test('the lock of a forgotten client is renewed, and the client is reclaimed after its release', async (t) => {
  const { counts, released } = countResources(t)
  const use = async (): Promise<void> => {
    const lock = await new LockClient(options).acquire('c', { ttlMs: 9000 })
    await reclaimAnother(counts)
    let before = lock.remainingMs()
    await collectUntil('the lock is renewed', () => before < (before = lock.remainingMs()))
    await lock.release()
  }
  await use()
  await released()
  t.equal(counts.threads, 2)
})

t.test('a resigned candidate and a schedule outlive the last reference to their client', async (t) => {
  const { counts } = countResources(t)
  const election = new LockClient(options).elect('d')
  await election.elected()
  await election.resign()
  const controller = new AbortController()
  let isDue = false
  let runs = 0
  const often = '*/2 * * * * *'
  new LockClient(options).schedule('d-job', often, () => isDue && runs++, { signal: controller.signal })
  t.teardown(() => controller.abort())
  await until('the schedule has started its thread', async () => counts.threads === 2)
  await reclaimAnother(counts)
  isDue = true
  await until('the job has run again', async () => runs > 0)
  election.campaign()
  await election.elected()
  await election.resign()
  t.match(counts, { threads: 3, openThreads: 2 })
})

t.test('25 open clients cause one warning, and closed or reclaimed clients cause none', async (t) => {
  const { released } = countResources(t)
  const use = async (): Promise<LockClient> => {
    const client = new LockClient(options)
    await client.inspect('e')
    return client
  }
  for (let count = 0; count < 25; count++) await (await use()).close()
  for (let round = 0; round < 2; round++) {
    for (let count = 0; count < 15; count++) await use().then(() => {})
    await released()
  }
  const open: LockClient[] = []
  t.teardown(() => Promise.all(open.map((client) => client.close())).then(() => {}))
  while (open.length < 24) open.push(await use())
  await setImmediate()
  t.same(warnings, [])
  while (open.length < 27) open.push(await use())
  t.match(warnings, [/^25 LockClients are open.* share one client/])
})

t.test('the release of a lost lock is retried on timers that keep no process alive', async (t) => {
  const environment = processEnvironment(options)
  const leases = new ManualLeaseManager()
  let isDown = false
  const refused = new ExchangeError('refused', 'the cluster is down', { mayBeDone: false })
  await using client = new LockClient(options, {
    ...environment,
    createLeaseManager: () => leases,
    exchange: (request) => (isDown ? Promise.reject(refused) : environment.exchange(request)),
    setBackgroundTimer: (delayMs, fire) => ((isDown = false), environment.setTimer(delayMs, fire)),
  })
  const lock = await client.acquire('h', { ttlMs: 600_000 })
  isDown = true
  leases.last.lose()
  await t.rejects(lock.release(), { code: 'lock_lost' })
  await until('a background timer has been set', async () => !isDown)
  await until('the lock is free', async () => (await client.inspect('h')).holders.length === 0)
})

t.test('a client that is soon closed adds no work for the garbage collector', async (t) => {
  await using shared = new LockClient(options)
  await using brief = new LockClient(options)
  const allocations = t.capture(Buffer, 'allocUnsafeSlow', Buffer.allocUnsafeSlow.bind(Buffer))
  for (const client of [shared, brief]) await client.withLock('g', () => {})
  t.notOk(allocations.args().some(([bytes]) => bytes > 1024 * 1024))
})

t.test('forgotten clients are reclaimed without a forced garbage collection', async (t) => {
  const { counts } = countResources(t)
  // A client survives a collection during which its timer fires, so the timer must not fire all the time.
  const use = (): Promise<void> =>
    new LockClient(options, processEnvironment(options, { ballastAfterMs: 1500 })).withLock('f', () => {})
  for (let count = 0; count < 20; count++) await use()
  await until('a client is reclaimed', async () => counts.openThreads < counts.threads)
  t.equal(counts.threads, 20)
})

t.test('the handshake of a canceled call does not keep the process alive', async (t) => {
  const silent = createServer((socket) => socket.resume().unref()).unref()
  await once(silent.listen(0, '127.0.0.1'), 'listening')
  t.teardown(() => void silent.close())
  const { port } = silent.address() as AddressInfo
  const transports = new Transports()
  t.teardown(() => transports.close())
  const countActive = (): number => process.getActiveResourcesInfo().filter((name) => /Timeout|TCP/.test(name)).length
  const before = countActive()
  const stopper = new AbortController()
  const request = { method: 'GET', path: '/v1/cluster', timeoutMs: 60_000, signal: stopper.signal } as const
  const call = transports.exchange({ ...request, endpoint: `https://127.0.0.1:${port}` })
  await once(silent, 'connection')
  stopper.abort()
  await t.rejects(call)
  t.ok(countActive() <= before)
})
