// Tests clients that reach three real nodes only through HAProxy, while nodes are paused. HAProxy leaves established
// connections alone, so the clients must replace them.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import t from 'tap'
import type { Test } from 'tap'
import { LockClient } from '../../../src/client/index.ts'
import { startPython } from '../../support/toolchains/python.ts'
import { until } from '../../support/processes/process-cluster.ts'
import { readStatistic, startProxy } from '../../support/proxies/proxy.ts'
import { startTlsCluster } from '../../support/tls/tls-cluster.ts'

const { cluster, upstream } = await startTlsCluster(t, 3)
const proxy = await startProxy(t, 'haproxy', upstream)
/** The Python clients have their own proxy, so that their connections are counted separately. */
const pythonProxy = await startProxy(t, 'haproxy', upstream)
const caFile = proxy.files.ca

function openClient(t: Test, ttlMs: number, endpoint = proxy.url): LockClient {
  const trust = endpoint.startsWith('https:') ? { caFile } : {}
  const client = new LockClient({ endpoints: [endpoint], ttlMs, followLeader: false, onTrouble: () => {}, ...trust })
  t.teardown(() => client.close({ timeoutMs: 1000 }))
  return client
}

const countConnections = async (at = proxy): Promise<number> => Number(await readStatistic(at, 'FRONTEND', 'stot'))

/** Each client holds one lock and waits for another. After `resume`, the program prints how many of each it holds. */
const pythonClients = `
clients = [holdfast.Client(ttl=10) for _ in range(6)]
held = [client.acquire(f"python-held-{n}") for n, client in enumerate(clients)]
taken = []
def stand_by(n):
    taken.append(clients[n].acquire(f"python-primary-{n}", wait=None))
for n in range(6):
    threading.Thread(target=stand_by, args=(n,), daemon=True).start()
input()
print(*(sum(not lock.lost.is_set() for lock in locks) for locks in (held, taken)))`

t.test('with one hung node, locks with a TTL of 10 s survive, and standbys take over', async (t) => {
  const ttlMs = 10_000
  const leader = await cluster.leader()
  const direct = openClient(t, 600_000, leader.url)
  const [hung = assert.fail()] = cluster.othersThan(leader)
  const clients = Array.from({ length: 6 }, () => openClient(t, ttlMs))
  // Renewal threads start slowly on a busy machine. Only a running one reports a break before the deadline.
  await Promise.all(
    clients.map(async (client, n) => {
      const { signal } = await client.acquire(`warm-up-${n}`, { ttlMs: 120_000 })
      await Promise.all([once(signal, 'abort'), direct.break(`warm-up-${n}`)])
    }),
  )
  const primaries = clients.flatMap((_, n) => [`primary-${n}`, `python-primary-${n}`])
  const leaders = await Promise.all(primaries.map((name) => direct.acquire(name)))
  const python = startPython(t, pythonClients, { env: pythonProxy.variables })
  const locks = await Promise.all(clients.map((client, n) => client.acquire(`held-${n}`)))
  const standbys = clients.map((client, n) => client.elect(`primary-${n}`))
  await direct.acquire('clock')
  const clusterMs = async (): Promise<number> => (await direct.inspect('clock')).holders[0]?.heldMs ?? assert.fail()
  for (const { name } of leaders)
    await until('the standby is queued', async () => (await direct.inspect(name)).queueLength === 1)
  for (const each of [proxy, pythonProxy])
    t.ok(Number(await readStatistic(each, hung.id, 'scur')) > 0, 'some connections lead to the node')

  const before = await countConnections()
  const pythonBefore = await countConnections(pythonProxy)
  const pausedAtMs = await clusterMs()
  hung.signal('SIGSTOP')
  t.teardown(() => hung.signal('SIGCONT'))
  await Promise.all(leaders.map((lock) => lock.release()))
  const isOver = async (): Promise<boolean> => (await clusterMs()) > pausedAtMs + 1.5 * ttlMs
  await until('the standbys lead', async () => standbys.every(({ office }) => office !== null) || isOver(), 250)
  t.comment(`the takeovers took up to ${(await clusterMs()) - pausedAtMs} ms`)
  await until('every lease from before the pause has ended', isOver, 250)

  t.same(
    locks.map(({ signal }) => signal.reason),
    clients.map(() => undefined),
  )
  t.same(
    standbys.map(({ office }) => office !== null),
    clients.map(() => true),
  )
  t.match(await readStatistic(proxy, hung.id, 'status'), /^DOWN/)
  const opened = (await countConnections()) - before
  t.ok(opened <= 6 * clients.length, `${opened} new connections`)

  const pythonOpened = (await countConnections(pythonProxy)) - pythonBefore
  python.resume()
  t.equal(await python.line(), '6 6', 'the Python clients hold all their locks', { log: python.log() })
  t.ok(pythonOpened <= 6 * clients.length, `${pythonOpened} new connections from Python`)
})
