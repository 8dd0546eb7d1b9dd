// Load on a cluster while it changes. The client of a release holds one lock of every kind throughout, while plain HTTP
// clients compete for those locks and for others. The checker of test/chaos verifies the recorded history.
import { once } from 'node:events'
import { setTimeout as pause } from 'node:timers/promises'
import type { Test } from 'tap'
import type { Lock, LockClient } from '../../src/client/index.ts'
import { BareClient } from '../chaos/clients/bare-client.ts'
import { instant } from '../chaos/clients/instant.ts'
import type { Recorder, TimedRecord } from '../chaos/clients/records.ts'
import { checkHistory } from '../chaos/check-history.ts'
import { createRandom } from '../support/random.ts'
import { until } from '../support/processes/process-cluster.ts'
import { importClient } from './builds.ts'
import type { Build } from './builds.ts'
import type { MixedCluster } from './mixed-cluster.ts'

const grantsPerStep = 10
/** The pause of each client between its operations, unless the test waits for grants. Every call costs a TLS handshake. */
const idlePauseMs = 250

type Acquire = (client: LockClient, name: string) => Promise<Lock | undefined>

const holders: Readonly<Record<string, Acquire>> = {
  exclusive: (client, name) => client.acquire(name),
  session: async (client, name) => (await client.session()).acquire(name),
  election: (client, name) => client.elect(name).elected(),
  shared: (client, name) => client.acquire(name, { mode: 'shared' }),
  semaphore: (client, name) => client.acquire(name, { limit: 3, permits: 2 }),
  'multi-lock': async (client, name) => (await client.acquireAll([name, `${name}-2`])).locks[0],
  job: (client, name) => client.acquire(name, { once: 'today' }),
  partition: holdPartition,
  paused: holdPaused,
}

async function holdPaused(client: LockClient, name: string): Promise<Lock> {
  const lock = await client.acquire(name)
  await client.pause(name)
  return lock
}

function holdPartition(client: LockClient, group: string): Promise<Lock> {
  return new Promise((resolve) =>
    client.partitions(group, 1, ({ lock, signal }) => (resolve(lock), once(signal, 'abort'))),
  )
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
  for (const [kind, acquire] of Object.entries(holders)) {
    const name = `load-${kind}`
    const askedAt = instant()
    const lock = await acquire(client, name)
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
  t.same((await client.close()).unconfirmed, [], 'the client has released its locks')
}
