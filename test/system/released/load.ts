// Load on a cluster while it changes. The client of a release holds one lock of every kind throughout, while plain HTTP
// clients compete for those locks and for others. The checker of test/search/chaos verifies the recorded history.
import { once } from 'node:events'
import { setTimeout as pause } from 'node:timers/promises'
import type { Test } from 'tap'
import type { Lock, LockClient } from '../../../src/client/index.ts'
import { BareClient } from '../../search/chaos/clients/bare-client.ts'
import { instant } from '../../search/chaos/clients/instant.ts'
import type { Recorder, TimedRecord } from '../../search/chaos/clients/records.ts'
import { checkHistory } from '../../search/chaos/check-history.ts'
import { createRandom } from '../../support/random.ts'
import { until } from '../../support/processes/process-cluster.ts'
import { importClient } from '../../support/releases/builds.ts'
import type { Build } from '../../support/releases/builds.ts'
import type { MixedCluster } from '../../support/releases/mixed-cluster.ts'

const grantsPerStep = 10
/** The pause of each client between its operations, unless the test waits for grants. Every call costs a TLS handshake. */
const idlePauseMs = 250

interface Holding {
  readonly lock: Lock | undefined
  /** Absent if closing the client releases the lock. */
  readonly release?: () => Promise<unknown>
}

const holders: Readonly<Record<string, (client: LockClient, name: string) => Promise<Holding>>> = {
  exclusive: async (client, name) => holdingOf(await client.acquire(name)),
  async session(client, name) {
    const session = await client.session()
    return { lock: await session.acquire(name), release: () => session.close() }
  },
  async election(client, name) {
    const election = client.elect(name)
    return { lock: await election.elected(), release: () => election.resign() }
  },
  shared: async (client, name) => holdingOf(await client.acquire(name, { mode: 'shared' })),
  semaphore: async (client, name) => holdingOf(await client.acquire(name, { limit: 3, permits: 2 })),
  async 'multi-lock'(client, name) {
    const multiLock = await client.acquireAll([name, `${name}-2`])
    return { lock: multiLock.locks[0], release: () => multiLock.release() }
  },
  async job(client, name) {
    const lock = await client.acquire(name, { once: 'today' })
    return { lock, release: () => lock.release({ outcome: 'done' }) }
  },
  partition: (client, group) =>
    new Promise((resolve) =>
      client.partitions(group, 1, ({ lock, signal }) => (resolve({ lock }), once(signal, 'abort'))),
    ),
  async paused(client, name) {
    const lock = await client.acquire(name)
    await client.pause(name)
    return holdingOf(lock)
  },
}

function holdingOf(lock: Lock): Holding {
  return { lock, release: () => lock.release() }
}

/** Also returns if the lock is lost. */
async function untilRenewed(lock: Lock): Promise<void> {
  const expiry = () => performance.now() + lock.remainingMs()
  // A renewal moves the expiry by much more than a second.
  const later = expiry() + 1000
  await until(`${lock.name} is renewed`, async () => lock.signal.aborted || expiry() > later, 100)
}

/** The lock's name as it appears in a path, and in the history of the plain HTTP clients. */
function pathOf({ name }: Lock): string {
  return encodeURIComponent(name)
}

/**
 * Runs `change` under load, and asserts that no lock was lost and that the history is linearizable. `change` receives a
 * function that waits for further grants.
 */
export async function underLoad(
  t: Test,
  { cluster, release }: { readonly cluster: MixedCluster; readonly release: Build },
  change: (progress: () => Promise<void>) => Promise<void>,
): Promise<void> {
  const history: TimedRecord[] = []
  const recorder = (client: string): Recorder => {
    return (record) => void history.push({ ...record, client, at: instant() })
  }
  const grants = (): number => history.filter(({ kind }) => kind === 'granted').length

  const { LockClient } = await importClient(release)
  await using client = new LockClient({ ...cluster.clientOptions, ttlMs: cluster.ttlMs })
  const record = recorder('holder')
  const held: Lock[] = []
  const holdings: Holding[] = []
  for (const [kind, acquire] of Object.entries(holders)) {
    const name = `load-${kind}`
    const askedAt = instant()
    const holding = await acquire(client, name)
    holdings.push(holding)
    const { lock } = holding
    if (lock === undefined) throw new Error(`${name} was not granted`)
    history.push({ kind: 'asks', call: name, lock: pathOf(lock), client: 'holder', at: askedAt })
    record({ kind: 'granted', call: name, token: lock.token, until: instant() + lock.remainingMs() })
    held.push(lock)
  }

  const stop = new AbortController()
  const random = createRandom(Math.random())
  const free = ['x', 'y']
  let wanted = 0
  const workers = [free, free, held.map(pathOf)].map(async (locks, number) => {
    const name = `client-${number}`
    const { endpoints, callOptions } = cluster
    const setup = { name, endpoints, callOptions, locks, random: random.fork(name), tell: recorder(name) }
    const worker = new BareClient(setup)
    while (!stop.signal.aborted) {
      let operations = 0
      await worker.work(() => stop.signal.aborted || (operations++ > 0 && grants() >= wanted))
      await pause(idlePauseMs)
    }
  })
  try {
    await change(async () => {
      wanted = grants() + grantsPerStep
      await until('clients acquire more locks', async () => grants() >= wanted)
    })
  } finally {
    stop.abort()
    await Promise.all(workers)
  }

  await Promise.all(held.map(untilRenewed))
  for (const lock of held) {
    // The checker would mistake the next grant of a lost lock for a second holder.
    if (!lock.signal.aborted) record({ kind: 'counts', token: lock.token, until: instant() })
    t.equal(lock.signal.reason, undefined, `${lock.name} was held throughout`)
    const { body } = await cluster.member(0).post(`/v1/locks/${pathOf(lock)}/check`, { token: lock.token })
    t.equal(body['valid'], true, 'the cluster agrees')
  }
  t.same(checkHistory(history), [], `the history of ${grants()} grants is linearizable`)
  for (const holding of holdings) await holding.release?.()
  t.same((await client.close()).unconfirmed, [], 'the client has released its locks')
}
