import t from 'tap'
import { LockClient } from '../../../../src/client/lock-client.ts'
import { HoldfastError } from '../../../../src/client/types/errors.ts'
import { Scope } from '../../../../src/client/leases/scope.ts'
import { tryWithBackoff } from '../../../../src/client/leases/acquire.ts'
import { ManualLeaseManager } from '../../../support/client/client-world.ts'
import { collectGarbage } from '../../../support/collect-garbage.ts'
import { granted, problem, VirtualEnvironment } from '../../../support/client/virtual-environment.ts'
import type { ScriptedResult } from '../../../support/client/virtual-environment.ts'

t.test('the backoff between attempts stays within minMs and maxMs', async (t) => {
  const pausesOf = async (retry: { attempts: number; minMs?: number; maxMs?: number }) => {
    const environment = new VirtualEnvironment(() => 'silence')
    environment.randomValues = [1]
    const triedAtMs: number[] = []
    const attempt = async (): Promise<never> => {
      triedAtMs.push(environment.nowMs)
      throw new HoldfastError('lock_held', 'by another')
    }
    t.equal(await environment.run(tryWithBackoff({ environment, scope: new Scope() }, { retry }, attempt)), null)
    return triedAtMs.slice(1).map((atMs, n) => atMs - (triedAtMs[n] ?? 0))
  }
  t.same(await pausesOf({ attempts: 8 }), [100, 200, 400, 800, 1600, 3200, 5000])
  t.same(await pausesOf({ attempts: 4, minMs: 1000, maxMs: 2500 }), [1000, 2000, 2500])
  t.same(await pausesOf({ attempts: 3, minMs: 60_000 }), [60_000, 60_000], 'minMs may exceed the default maxMs')
})

/** Acquires a lock that is held, and returns the wait of each request for it. */
async function waitsSent(environment: VirtualEnvironment, waitMs: number): Promise<unknown[]> {
  environment.createLeaseManager = () => new ManualLeaseManager()
  const client = new LockClient({ endpoints: ['http://node:1'], timeoutMs: 60_000, onTrouble: () => {} }, environment)
  await environment.run(Promise.allSettled([client.acquire('busy', { waitMs })]))
  return environment.sent.filter(({ path }) => path.endsWith('/acquire')).map(({ fields }) => fields['waitMs'] ?? 0)
}

const busy = { status: 423, body: { code: 'wait_timeout', detail: 'the lock is held' } }

t.test('a wait that is over before its request is sent does not become 0, which means lock_held', async (t) => {
  for (const waitMs of [0, 1]) {
    const environment = new VirtualEnvironment(() => busy)
    // A millisecond passes whenever the client reads the clock.
    environment.clock.now = () => ({ monotonicMs: environment.nowMs++, sinceBootMs: null })
    t.strictSame(await waitsSent(environment, waitMs), [waitMs])
  }
})

t.test('a long wait that is over before its session is open does not become 0 either', async (t) => {
  const waitMs = 300_000
  const environment = new VirtualEnvironment(({ atMs, path }) => {
    if (atMs <= waitMs) return { fails: 'refused' }
    return path.endsWith('/acquire') ? busy : { status: 201, body: { session: 's', ttlMs: 15_000, validForMs: 15_000 } }
  })
  t.strictSame(await waitsSent(environment, waitMs), [1])
})

t.test("wait_timeout states the caller's wait, and not what was left for the last request", async (t) => {
  const opened = { status: 201, body: { session: 's', ttlMs: 15_000, validForMs: 15_000 } }
  for (const waitMs of [20, 300_000]) {
    const environment = new VirtualEnvironment(({ path }) => (path.endsWith('/acquire') ? busy : opened))
    environment.clock.now = () => ({ monotonicMs: environment.nowMs++, sinceBootMs: null })
    environment.createLeaseManager = () => new ManualLeaseManager()
    const client = new LockClient({ endpoints: ['http://node:1'], onTrouble: () => {} }, environment)
    await t.rejects(environment.run(client.acquire('busy', { waitMs })), { message: `after a wait of ${waitMs} ms` })
  }
})

t.test('grants that arrive too late are returned and requested again, for waitMs plus timeoutMs', async (t) => {
  const environment = new VirtualEnvironment((request) => {
    if (!request.path.endsWith('/acquire')) return problem(409, 'token_stale')
    return { status: 200, body: { ...Object(granted(request).body), validForMs: 0 }, afterMs: 100 }
  })
  environment.createLeaseManager = () => new ManualLeaseManager()
  const client = new LockClient({ endpoints: ['http://node:1'], onTrouble: () => {} }, environment)
  await t.rejects(environment.run(client.acquire('x', { waitMs: 2000, timeoutMs: 1000 })), { code: 'lock_lost' })
  t.ok(environment.nowMs >= 3000 && environment.nowMs < 3200, `after ${environment.nowMs} ms`)
})

t.test('the holder of a permit has no fence, whether it has acquired or adopted the permit', async (t) => {
  const permit = { lock: 'x', token: 5, mode: 'permits', sequence: 7, ttlMs: 30_000, validForMs: 29_900 }
  const holder = { ...permit, session: null, owner: null, heldMs: 0, expiresInMs: 29_900, metadata: null }
  const environment = new VirtualEnvironment(({ path, fields: { requestId } }) => ({
    status: 200,
    body: path.endsWith('/check') ? { valid: true, holders: [holder] } : { ...permit, requestId },
  }))
  environment.createLeaseManager = () => new ManualLeaseManager()
  const client = new LockClient({ endpoints: ['http://node:1'] }, environment)
  t.equal((await environment.run(client.acquire('x', { limit: 2 }))).fence, null)
  t.equal((await environment.run(client.adopt('x', 5))).fence, null)
})

/** A client whose acquires are granted, and whose other calls get `response`. */
function startGranting(response: ScriptedResult) {
  const environment = new VirtualEnvironment((request) =>
    request.path.endsWith('/acquire') ? granted(request) : response,
  )
  const leases = new ManualLeaseManager()
  environment.createLeaseManager = () => leases
  const client = new LockClient({ endpoints: ['http://node:1'], onTrouble: () => {} }, environment)
  return { environment, leases, client }
}

t.test('a client does not keep a released lock in memory', async (t) => {
  const { environment, leases, client } = startGranting({ status: 200, body: { lock: 'x', token: 1 } })
  const holdBriefly = async (): Promise<WeakRef<object>> => {
    const lock = await client.acquire('x')
    await lock.release()
    return new WeakRef(lock)
  }
  const released = await environment.run(holdBriefly())
  leases.all.length = 0
  environment.sent.length = 0
  await environment.pass(0)
  collectGarbage()
  t.equal(released.deref(), undefined)
  t.same(await environment.run(client.close()), { unconfirmed: [] })
})

t.test('the release of a lost lock is retried only during an outage, and for one TTL', async (t) => {
  const releaseTimes = async (response: ScriptedResult): Promise<readonly number[]> => {
    const { environment, leases, client } = startGranting(response)
    const lock = await environment.run(client.acquire('x', { ttlMs: 10_000 }))
    leases.last.lose()
    await t.rejects(lock.release(), { code: 'lock_lost' })
    await environment.pass(30_000)
    return environment.sent.filter(({ path }) => path.endsWith('/release')).map(({ atMs }) => atMs)
  }
  t.equal((await releaseTimes(problem(409, 'token_stale'))).length, 1)
  const lastMs = Math.max(...(await releaseTimes({ fails: 'refused' })))
  t.ok(lastMs > 9000 && lastMs < 12_000, `the last attempt is at ${lastMs} ms`)
})

t.test('a multi-lock that arrives late is returned only after each of its locks has been renewed', async (t) => {
  const locks = [
    { lock: 'x', token: 1 },
    { lock: 'y', token: 2 },
  ]
  const environment = new VirtualEnvironment(({ path, fields: { requestId, token } }) => {
    if (path.endsWith('/renew')) return { status: 200, body: { ...locks[Number(token) - 1], validForMs: 29_900 } }
    return { status: 200, body: { locks, requestId, sequence: 7, ttlMs: 30_000, validForMs: 0 } }
  })
  environment.createLeaseManager = () => new ManualLeaseManager()
  const client = new LockClient({ endpoints: ['http://node:1'] }, environment)
  await environment.run(client.acquireAll(['x', 'y']))
  t.same(
    environment.sent.map(({ path }) => path),
    ['/v1/locks/acquire', '/v1/locks/x/renew', '/v1/locks/y/renew'],
  )
})

t.test('a grant whose maximum hold time is spent is returned, although its renewal succeeds', async (t) => {
  const environment = new VirtualEnvironment((request, count) => {
    if (!request.path.endsWith('/acquire')) return { status: 200, body: { lock: 'x', token: 1, validForMs: 4900 } }
    if (count > 0) return granted(request, 2)
    return { status: 200, body: { ...Object(granted(request).body), validForMs: 0, maxValidForMs: 0 } }
  })
  environment.createLeaseManager = () => new ManualLeaseManager()
  const client = new LockClient({ endpoints: ['http://node:1'] }, environment)
  t.equal((await environment.run(client.acquire('x', { maxHoldMs: 5000 }))).token, 2)
  t.match(
    environment.sent.find(({ path }) => path.endsWith('/release')),
    { fields: { token: 1 } },
  )
})

t.test('close() stops the holder of a shared lock after another holder in this client has released it', async (t) => {
  const { environment, client } = startGranting({ status: 200, body: { lock: 'x', token: 1 } })
  const acquire = () => environment.run(client.acquire('x', { mode: 'shared' }))
  const first = await acquire()
  const second = await acquire()
  await environment.run(first.release())
  await environment.run(client.close())
  t.match(second.signal.reason, { code: 'closed' })
})
