// Tests the complete client, including its renewal thread, against real nodes that are killed while it runs.
import t from 'tap'
import { LockClient } from '../../src/client/index.ts'
import type { ClientOptions } from '../../src/client/index.ts'
import { ProcessCluster, until } from '../support/processes/process-cluster.ts'

const cluster = await ProcessCluster.start(t, 3)
const endpoints = cluster.nodes.map(({ url }) => url)

function create(options: Partial<ClientOptions> = {}): LockClient {
  const client = new LockClient({ endpoints, ttlMs: 5000, onTrouble: () => {}, ...options })
  t.teardown(() => client.close())
  return client
}

const queueLength = async (lock: string): Promise<number> => {
  const response = await fetch(`${endpoints[0]}/v1/locks/${lock}`)
  const view: unknown = await response.json()
  return typeof view === 'object' && view !== null && 'queueLength' in view ? Number(view.queueLength) : -1
}
const queued = (lock: string, count: number): Promise<true> =>
  until(`${count} wait for ${lock}`, async () => (await queueLength(lock)) === count)

t.test('a lock, a session and a leadership are renewed for as long as they are held', async (t) => {
  await using client = create()
  const other = create()
  const lock = await client.acquire('kept')
  const session = await client.session()
  const inSession = await session.acquire('kept in a session')
  const office = await client.elect('kept office', { value: 7 }).elected()
  // Longer than the TTL of all of them.
  await t.rejects(other.acquire('kept', { waitMs: 8000 }), { code: 'wait_timeout' })
  for (const held of [lock, session, inSession, office]) {
    held.assertHeld()
    t.equal(held.signal.aborted, false)
  }
  t.match(await other.leader('kept office'), { token: office.token, value: 7 })
})

t.test('waiters, locks and leaderships survive when the Raft leader is killed', async (t) => {
  // Long enough for an election on any machine.
  const ttlMs = 60_000
  await using client = create({ ttlMs })
  const other = create({ ttlMs })
  const lock = await client.acquire('survivor')
  const election = client.elect('surviving office')
  const office = await election.elected()
  const waits = [other.acquire('survivor'), other.acquire('survivor', { waitMs: Infinity })]
  await queued('survivor', 2)
  const killed = await cluster.leader()
  await killed.kill()
  await cluster.leader()
  lock.assertHeld()
  await lock.release()
  // The waiters are granted the lock one after the other.
  const first = await Promise.race(waits)
  t.ok(first.token > lock.token)
  await first.release()
  const [a, b] = await Promise.all(waits)
  t.ok(Math.max(a?.token ?? 0, b?.token ?? 0) > first.token)
  t.equal(office.signal.aborted, false)
  t.equal(election.office, office)
  killed.start()
  await killed.ready()
  await Promise.all([a?.release(), b?.release()])
})

t.test('if the cluster is gone, work under a lock is stopped in time and no call hangs', async (t) => {
  const client = create({ ttlMs: 2000, timeoutMs: 1500 })
  const working = client.withLock('cut off', async ({ lock, signal }) => {
    for (const node of cluster.nodes) node.signal('SIGSTOP')
    await new Promise((resolve) => signal.addEventListener('abort', resolve))
    t.equal(lock.remainingMs(), 0)
    return 'too late'
  })
  await t.rejects(working, { code: 'lock_lost' })
  await t.rejects(client.tryAcquire('cut off'), { name: 'HoldfastError' })
  const { unconfirmed } = await client.close({ timeoutMs: 500 })
  for (const { what } of unconfirmed) t.equal(what, 'request')
  for (const node of cluster.nodes) node.signal('SIGCONT')
  await cluster.leader()
  const after = create()
  await (await after.acquire('cut off')).release()
})
