// What the clients of the soak test do. A scenario uses one feature from start to end, and throws if a result is wrong.
import assert from 'node:assert/strict'
import { randomBytes, randomUUID } from 'node:crypto'
import { once } from 'node:events'
import { createRequire } from 'node:module'
import { setTimeout as sleep } from 'node:timers/promises'
import type * as RedlockModule from '../../node_modules/redlock/dist/index.js'
import type { ClientSession } from '../../src/client/index.ts'
import type { Deployment } from './deployment.ts'

// The package's `exports` field hides its type declarations from a plain import.
const { default: Redlock }: typeof RedlockModule = createRequire(import.meta.url)('redlock')

export interface Context extends Deployment {
  /** A lock name that has never been used. */
  readonly name: string
  /** The session and the signal last for the whole run, so anything that a call leaves on them accumulates. */
  readonly session: ClientSession
  readonly signal: AbortSignal
}

export interface Scenario {
  /** How often the scenario runs, relative to the others. */
  readonly weight: number
  /** Set if a leader change may fail the scenario, because one of its calls is not retried. */
  readonly needsStableLeader?: true
  readonly run: (context: Context) => Promise<unknown>
}

export const scenarios: Readonly<Record<string, Scenario>> = {
  pair: { weight: 300, run: acquireAndRelease },
  queue: { weight: 40, run: waitInQueue },
  'read-write lock': { weight: 30, run: downgradeForReader },
  semaphore: { weight: 30, run: exhaustSemaphore },
  'multi-lock': { weight: 30, run: waitForSeveralLocks },
  'timeout and cancellation': { weight: 30, run: giveUpWaiting },
  'long session': { weight: 60, run: async ({ session, name }) => (await session.acquire(name)).release() },
  'closed session': { weight: 30, run: closeSession },
  'expired session': { weight: 15, needsStableLeader: true, run: abandonSession },
  election: { weight: 20, run: handOverLeadership },
  once: { weight: 200, run: runOnce },
  partitions: { weight: 3, run: joinPartitionGroup },
  revoke: { weight: 10, run: (context) => takeAway(context, 'revoke') },
  break: { weight: 10, needsStableLeader: true, run: (context) => takeAway(context, 'break') },
  listener: { weight: 15, run: watchLock },
  reads: { weight: 20, run: inspectAndList },
  denial: { weight: 10, run: ({ app, name }) => assert.rejects(app.acquire(`other/${name}`), { code: 'forbidden' }) },
  'Redis key': { weight: 60, needsStableLeader: true, run: letKeyExpire },
  Redlock: { weight: 60, needsStableLeader: true, run: extendRedlock },
  'new Redis client': { weight: 3, needsStableLeader: true, run: useNewRedisClient },
  'new client': { weight: 1, run: useNewClient },
  metrics: { weight: 4, needsStableLeader: true, run: ({ request }) => request('GET', '/metrics') },
  backup: { weight: 1, needsStableLeader: true, run: takeBackup },
}

/** Starts the work that lasts for the whole run. Resolves when `signal` aborts. */
export async function runInBackground(
  { app, operator }: Deployment,
  signal: AbortSignal,
  onError: (error: unknown) => void,
): Promise<void> {
  for (const client of [app, operator]) client.schedule('app/schedule', '*/5 * * * * *', () => {}, { signal, onError })
  app.partitions('app/partitions', 8, holdUntilAborted, { signal, onError })
  const leading = app.lead('app/leader', holdUntilAborted, { signal, onError })
  for await (const event of operator.watch({ prefix: 'app/' }, { signal }))
    if ('lock' in event) assert.match(event.lock, /^app\//)
  await leading
}

async function holdUntilAborted({ signal }: { signal: AbortSignal }): Promise<void> {
  if (!signal.aborted) await once(signal, 'abort')
}

async function acquireAndRelease({ app, name, signal }: Context): Promise<void> {
  // Incompressible metadata makes a log that is never truncated show in the disk usage.
  const lock = await app.acquire(name, {
    signal,
    owner: name,
    metadata: { padding: randomBytes(1500).toString('base64') },
  })
  await lock.release()
}

/** The last grant of a lock that is contended for the whole run. */
let previous = { token: 0, sequence: 0 }

async function waitInQueue({ app, operator, signal }: Context): Promise<void> {
  const takeTurns = [app, operator].map((client) =>
    client.withLock('app/queue', { signal }, ({ lock: { token, sequence } }) => {
      assert.ok(token > previous.token && sequence > previous.sequence, 'tokens and sequence numbers must increase')
      previous = { token, sequence }
    }),
  )
  await Promise.all(takeTurns)
}

async function downgradeForReader({ app, operator, name }: Context): Promise<void> {
  await using writer = await app.acquire(name)
  await Promise.all([operator.withLock(name, { mode: 'shared' }, () => {}), writer.downgrade()])
}

async function exhaustSemaphore({ app, name }: Context): Promise<void> {
  await using _ = await app.acquire(name, { limit: 3, permits: 2 })
  assert.equal(await app.tryAcquire(name, { limit: 3, permits: 2 }), null)
}

async function waitForSeveralLocks({ app, operator, name }: Context): Promise<void> {
  await Promise.all([app, operator].map((client) => client.withLocks([name, `${name}/${randomUUID()}`], () => {})))
}

async function giveUpWaiting({ app, operator, name }: Context): Promise<void> {
  await using _ = await operator.acquire(name)
  await assert.rejects(app.acquire(name, { waitMs: 100 }), { code: 'wait_timeout' })
  await assert.rejects(app.acquire(name, { signal: AbortSignal.timeout(100) }), { code: 'aborted' })
}

async function closeSession({ app, name, signal }: Context): Promise<void> {
  await using session = await app.session({ name, signal })
  await session.acquire(name)
}

/** Acts like a client that crashes while it holds locks. */
async function abandonSession({ app, request, name }: Context): Promise<void> {
  const { session } = (await request('POST', '/v1/sessions', { ttlMs: 3000 })).body
  const locks = Array.from({ length: 16 }, (_, number) => `${name}/${number}`)
  await request('POST', '/v1/locks/acquire', { session, locks, requestId: randomUUID(), lockDelayMs: 100 })
  await app.withLock(`${name}/0`, () => {})
}

async function handOverLeadership({ app, operator, name }: Context): Promise<void> {
  await using first = app.elect(name)
  await first.elected()
  await using second = operator.elect(name, { value: 'second' })
  await first.proclaim('first')
  await Promise.all([first.resign(), second.elected()])
  assert.equal((await app.leader(name))?.value, 'second')
}

async function runOnce({ app, name, signal }: Context): Promise<void> {
  const job = `app/jobs/${name.at(-1)}`
  assert.equal((await app.once(job, name, { signal }, () => {})).ran, true)
  assert.equal((await app.once(job, name, { signal }, () => {})).ran, false)
}

/** Takes partitions from the permanent worker, and returns them. */
async function joinPartitionGroup({ app }: Context): Promise<void> {
  await using _ = app.partitions('app/partitions', 8, holdUntilAborted)
  await sleep(2000)
}

async function takeAway({ app, operator, name }: Context, verb: 'revoke' | 'break'): Promise<void> {
  const holding = app.withLock(name, { ttlMs: 6000 }, ({ token, signal }) =>
    Promise.all([operator[verb](name, { token }), holdUntilAborted({ signal })]),
  )
  await assert.rejects(holding, { code: 'lock_lost' })
}

async function watchLock({ app, name, signal }: Context): Promise<void> {
  await using lock = await app.acquire(name)
  for await (const { type } of app.watch(name, { signal, state: true })) {
    if (type === 'synced') return lock.release()
  }
  assert.fail('the stream ended early')
}

async function inspectAndList({ app, name, signal }: Context): Promise<void> {
  assert.deepEqual((await app.inspect(name, { signal })).holders, [])
  for await (const { lock } of app.listLocks('app/partitions', { signal })) assert.match(lock, /^app\/partitions/)
}

async function letKeyExpire({ redis, name }: Context): Promise<void> {
  assert.equal(await redis.set(name, 'value', 'PX', 5000, 'NX'), 'OK')
  // Every script is new, so the script cache must evict.
  assert.equal(await redis.eval(`return redis.call('GET', '${name}')`, 0), 'value')
}

async function extendRedlock({ redis, name }: Context): Promise<void> {
  const lock = await new Redlock([redis], { retryCount: 0 }).acquire([name], 10_000)
  await (await lock.extend(10_000)).release()
}

async function useNewRedisClient({ connectRedis, name }: Context): Promise<void> {
  const redis = connectRedis()
  try {
    await redis.watch(name)
    assert.deepEqual(await redis.multi().set(name, 'value', 'PX', 1000, 'NX').exec(), [[null, 'OK']])
  } finally {
    redis.disconnect()
  }
}

async function useNewClient({ connect, name }: Context): Promise<void> {
  await using client = connect()
  await client.acquire(name)
}

let isBackupRunning = false

/** A node streams one backup at a time. */
async function takeBackup({ request }: Context): Promise<void> {
  if (isBackupRunning) return
  isBackupRunning = true
  await request('GET', '/v1/backup').finally(() => (isBackupRunning = false))
}
