// The client programs of a liveness run. Each starts on a healthy cluster and returns a check, which runs once the
// cluster has had its time to work around the faults. All bounds are on the clients' clocks, not in cluster time.
import { once } from 'node:events'
import { assert } from '../../../../src/base/assert.ts'
import { majority } from '../../../../src/raft/quorum.ts'
import type { Random } from '../../../support/random.ts'
import type { SlowCluster } from './cluster.ts'

export interface Bounds {
  /** For one call of a client that follows the leader. */
  readonly callMs: number
  /** For news to reach a client that waits or listens at any node. */
  readonly noticeMs: number
  /** How many times longer than its TTL the lock of a crashed holder may last. */
  readonly ttlStretch: number
}

/** How long a request may take to be queued, if it has to cross regions. */
const enqueueMs = 600

type Check = (bounds: Bounds) => Promise<void>
export type Workload = (cluster: SlowCluster) => Promise<Check>

const calls: Workload = async (cluster) => {
  const client = cluster.client()
  await client.inspect('call')
  return async ({ callMs, noticeMs }) => {
    // This response names the current leader.
    await within(cluster, noticeMs + 4000, 'the first call', client.inspect('call'))
    for (let count = 0; count < 2; count++) {
      const lock = await within(cluster, callMs, 'an acquire', client.acquire('call'))
      await within(cluster, callMs, 'a read', client.inspect('call'))
      await within(cluster, callMs, 'a release', lock.release())
      await cluster.sleep(1130)
    }
  }
}

const readiness: Workload = async (cluster) => async () => {
  const { ready, ids } = cluster
  assert(ready.length >= majority(ids.length), () => `only [${ready.join()}] are ready`)
  const served = ready.map(async (id) => {
    const responses = [cluster.http(id, '/v1/locks/call'), cluster.http(id, `/v1/locks/at-${id}/acquire`, {})]
    const statuses = (await Promise.all(responses)).map(({ status }) => status).join()
    assert(statuses === '200,200' || !cluster.ready.includes(id), () => `${id} is ready, but responds ${statuses}`)
  })
  await Promise.all(served)
}

const takeover: Workload = async (cluster) => async (bounds) => {
  const ttlMs = bounds.ttlStretch === 1 ? 8000 : 15_000
  const holder = cluster.client()
  const waiter = cluster.client()
  await Promise.all([holder.inspect('takeover'), waiter.inspect('takeover')])
  const sentAt = cluster.time.now()
  await holder.acquire('takeover', { ttlMs })
  cluster.crashClient(holder)
  const limitMs = ttlMs * bounds.ttlStretch + 1000 + bounds.callMs
  await within(cluster, limitMs, 'L1: the takeover', waiter.acquire('takeover', { waitMs: Infinity }))
  assert(cluster.time.now() - sentAt >= ttlMs - 1, 'S5: the lock expired early')
}

const waiters: Workload = async (cluster) => {
  let lock = await cluster.client().acquire('queue')
  // This client rotates among the nodes, as it would behind a load balancer.
  const client = cluster.client({ followLeader: false })
  const queue: ReturnType<typeof client.acquire>[] = []
  for (let count = 0; count < 3; count++) {
    queue.push(handled(client.acquire('queue', { waitMs: Infinity })))
    await cluster.sleep(enqueueMs)
  }
  return async ({ noticeMs }) => {
    for (const [position, grant] of queue.entries()) {
      assert(!lock.signal.aborted, 'a holder lost its lock')
      await lock.release()
      lock = await within(cluster, noticeMs, `L2: the grant to waiter ${position + 1}`, grant)
    }
  }
}

const election: Workload = async (cluster) => {
  const resignation = new AbortController()
  const led: string[] = []
  const lead = (value: string, until?: AbortSignal): Promise<void> =>
    handled(
      cluster.client().lead('primary', ({ signal }) => (led.push(value), once(until ?? signal, 'abort')), { value }),
    )
  const first = lead('first', resignation.signal)
  await cluster.sleep(enqueueMs)
  void lead('second')
  const observe = async (): Promise<void> => {
    for await (const leader of cluster.client().observe('primary')) if (leader?.value === 'second') return
  }
  const observers = handled(Promise.all(cluster.ids.map(observe)))
  return async ({ noticeMs }) => {
    assert(led.join() === 'first', () => `the election had the leaders ${led.join()}`)
    resignation.abort()
    await first
    await within(cluster, noticeMs, 'telling all observers of the new leader', observers)
  }
}

const schedule: Workload = async (cluster) => {
  // A run takes four commits, each of up to 4 s on the slowest disks.
  const periodMs = 20_000
  let ran = (): void => {}
  cluster.client().schedule('job', { cron: '*/20 * * * * *', timeZone: 'UTC' }, () => ran(), { onError: () => {} })
  return ({ noticeMs }) =>
    within(cluster, periodMs + 2 * noticeMs, 'the next scheduled run', new Promise<void>((resolve) => (ran = resolve)))
}

const partitions: Workload = async (cluster) => {
  const join = () => cluster.client().partitions('orders', 2, ({ signal }) => once(signal, 'abort'))
  const leaving = join()
  const staying = join()
  const takeAll = async (): Promise<void> => {
    while (staying.partitions.length < 2) await cluster.sleep(100)
  }
  return async ({ noticeMs }) => {
    await leaving.stop()
    await within(cluster, 3 * noticeMs, 'moving the partitions', takeAll())
  }
}

/** Each run has only some of the programs, which keeps it cheap and lets some clusters be nearly idle. */
export function drawWorkloads(random: Random): readonly Workload[] {
  return [calls, readiness, ...[takeover, waiters, election, schedule, partitions].filter(() => random.chance(0.35))]
}

function within<Result>(cluster: SlowCluster, limitMs: number, what: string, work: Promise<Result>): Promise<Result> {
  const timeout = cluster.sleep(limitMs).then(() => Promise.reject(new Error(`${what} took over ${limitMs} ms`)))
  return Promise.race([work, timeout])
}

/** Lets a promise reject before its check awaits it. */
function handled<Result>(work: Promise<Result>): Promise<Result> {
  work.catch(() => {})
  return work
}
