// Stalls the holders of each kind of lock in Node.js. Their names and tokens come from a cluster on virtual time, which
// passes each lock on when its lease expires. The kind of store makes no difference here, so the guard is in memory.
import t from 'tap'
import type { AcquireOptions, ClientLock, Lock, LockClient } from '../../../../src/client/index.ts'
import { memoryTokens, readingToken } from '../../../../src/guard/index.ts'
import { TestCluster } from '../../../../src/testing/index.ts'
import type { Adapter, Increment, Outcome } from './adapter.ts'
import { findViolation, judgeGuards } from './suite.ts'

const cluster = await TestCluster.start({ nodes: 1, time: 'virtual' })
t.teardown(() => cluster.stop())

const tokens = memoryTokens()

function admits(resource: string, token: number): boolean {
  return tokens.admitNow({ resource, token }).kind === 'admitted'
}

/** Starts work under one kind of lock. The work receives the locks that it must pass to the guard. */
type Kind = (client: LockClient, name: string, work: (locks: readonly Lock[]) => Promise<void>) => unknown

const ttlMs = 2000
const runOptions = { ttlMs, retryMs: 1000, maxAttempts: 10 }

const kinds = {
  lock: (client, name, work) => client.withLock(name, { ttlMs }, ({ lock }) => work([lock])),
  'multi-lock': (client, name, work) =>
    client.withLocks([`other/${name}`, name], { ttlMs }, ({ locks }) => work(locks)),
  election: (client, name, work) => client.lead(name, { ttlMs }, ({ lock }) => work([lock])),
  partition: (client, name, work) => client.partitions(name, 1, { ttlMs }, ({ lock }) => work([lock])),
  run: (client, name, work) => client.once(name, 'the run', runOptions, ({ lock }) => work([lock])),
  schedule: (client, name, work) => client.schedule(name, '* * * * *', runOptions, ({ lock }) => work([lock])),
} satisfies Record<string, Kind>

/** Waits for a grant, and then ends its renewals, so that the next holder gets the lock when the lease has expired. */
async function holdWithoutRenewal(kind: Kind, name: string): Promise<readonly Lock[]> {
  const client = cluster.client()
  const granted = new Promise<readonly Lock[]>((resolve, reject) => {
    const work = (locks: readonly Lock[]): Promise<void> => {
      resolve(locks)
      return new Promise(() => {})
    }
    Promise.resolve(kind(client, name, work)).catch(reject)
  })
  const locks = await cluster.until(granted)
  cluster.crash(client)
  return locks
}

function adapter(name: string, { former, successor = former }: { former: Kind; successor?: Kind }): Adapter {
  const counters = new Map<string, number>()

  async function increment(kind: Kind, { resource, amount, step }: Increment): Promise<Outcome> {
    const locks = await holdWithoutRenewal(kind, resource)
    const passesGuard = (): boolean => locks.every((lock) => admits(lock.name, lock.token))
    await step()
    if (!passesGuard()) return 'stale'
    const value = counters.get(resource) ?? 0
    await step()
    if (!passesGuard()) return 'stale'
    counters.set(resource, value + amount)
    return 'acknowledged'
  }

  return {
    name,
    blocksForMs: 0,
    readCounter: async (resource) => counters.get(resource) ?? 0,
    openHolder: async (_t, role) => ({ increment: (turn) => increment({ former, successor }[role], turn) }),
  }
}

await t.test('no kind of exclusive lock loses an update', (t) =>
  judgeGuards(t, [
    ...Object.entries(kinds).map(([name, former]) => adapter(name, { former })),
    adapter('a lock after a multi-lock', { former: kinds['multi-lock'], successor: kinds.lock }),
    adapter('a multi-lock after a lock', { former: kinds.lock, successor: kinds['multi-lock'] }),
  ]),
)

await t.test('a guard for only the first lock of a multi-lock loses an update', async (t) => {
  const former: Kind = (client, name, work) => kinds['multi-lock'](client, name, (locks) => work(locks.slice(0, 1)))
  const violation = await findViolation(t, adapter('the first lock', { former, successor: kinds.lock }))
  t.match(violation, /^acknowledged \d+, stored \d+/)
})

async function acquireWithoutRenewal(name: string, options: AcquireOptions = {}): Promise<ClientLock> {
  const client = cluster.client()
  const lock = await cluster.until(client.acquire(name, { ttlMs, ...options }))
  cluster.crash(client)
  return lock
}

await t.test(
  'readers fence off a stalled writer but not each other, and the next writer fences them off',
  async (t) => {
    const formerWriter = await acquireWithoutRenewal('catalog')
    t.ok(admits('catalog', formerWriter.token))
    const earlierReader = await acquireWithoutRenewal('catalog', { mode: 'shared' })
    const laterReader = await acquireWithoutRenewal('catalog', { mode: 'shared' })
    t.ok(admits('catalog', readingToken(laterReader)))
    t.ok(admits('catalog', readingToken(earlierReader)))
    t.notOk(admits('catalog', formerWriter.token))

    const nextWriter = await acquireWithoutRenewal('catalog')
    t.ok(admits('catalog', nextWriter.token))
    t.notOk(admits('catalog', readingToken(laterReader)))
  },
)

for (const [kind, options] of Object.entries({ reader: { mode: 'shared' }, permit: { limit: 2 } } as const)) {
  await t.test(`the token of a ${kind} makes the guard reject another valid holder`, async (t) => {
    const earlier = await acquireWithoutRenewal(kind, options)
    const later = await acquireWithoutRenewal(kind, options)
    t.equal((await cluster.client().inspect(kind)).holders.length, 2)
    t.ok(admits(kind, later.token))
    t.notOk(admits(kind, earlier.token))
  })
}

await t.test('a permit has no reading token', async (t) => {
  const permit = await acquireWithoutRenewal('semaphore', { limit: 2 })
  t.throws(() => readingToken(permit), { code: 'invalid_option' })
})
