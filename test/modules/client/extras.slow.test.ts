// Tests the client's other features: `tryWithLock`, `adopt`, `inspect`, default endpoints and error messages.
import t from 'tap'
import { LockClient } from '../../../src/client/index.ts'
import type { Locks } from '../../../src/client/index.ts'
import { startWorld } from '../../support/client/client-world.ts'

t.test('tryWithLock() runs the work if the lock is free, and skips it otherwise', async (t) => {
  const { client, other, holders } = await startWorld(t)
  t.same(await client.tryWithLock('job', ({ token }) => token > 0), { ran: true, result: true })
  t.same(await holders('job'), [])
  await other().acquire('job')
  t.same(await client.tryWithLock('job', () => t.fail('not now')), { ran: false })
})

t.test('a lock that the work of tryWithLock() does not get is an error, not a skipped job', async (t) => {
  const { client, other } = await startWorld(t)
  await other().acquire('inner')
  const job = client.tryWithLock('outer', { retry: { attempts: 2 } }, () => client.acquire('inner', { waitMs: 0 }))
  await t.rejects(job, { code: 'lock_held', details: { lock: 'inner' } })
})

t.test('a client can adopt a lock by its token, and renews and releases it', async (t) => {
  const { client, other, leases, holders } = await startWorld(t)
  const { token, sequence } = await other().acquire('handed over')
  const lock = await client.adopt('handed over', token, { ttlMs: 60_000 })
  t.match(lock, { name: 'handed over', token, sequence })
  t.ok(lock.remainingMs() > 50_000)
  t.match(leases.held, [{ what: { kind: 'lock', lock: 'handed over', token }, ttlMs: 60_000 }])
  await lock.release()
  t.same(await holders('handed over'), [])
  await t.rejects(client.adopt('handed over', token), { code: 'token_stale', statusCode: 503 })
  await t.rejects(client.adopt('handed over', Number.NaN), { code: 'invalid_option', message: /token: .*not NaN/ })
})

t.test('inspect() says who holds a lock and who waits for it', async (t) => {
  const { client, other, queued } = await startWorld(t)
  t.match(await client.inspect('seen'), { lock: 'seen', holders: { length: 0 }, queueLength: 0, queue: { length: 0 } })
  const { token } = await client.acquire('seen', { metadata: { step: 1 } })
  const wait = other({ owner: 'next' }).acquire('seen')
  wait.catch(() => {})
  await queued('seen', 1)
  t.match(await client.inspect('seen'), {
    holders: [{ owner: 'tester', token, metadata: { step: 1 } }],
    queueLength: 1,
    queue: [{ position: 1, owner: 'next' }],
  })
})

t.test('without endpoints, a client takes them from HOLDFAST_ENDPOINTS', async (t) => {
  const before = process.env['HOLDFAST_ENDPOINTS']
  t.teardown(() => (before === undefined ? delete process.env['HOLDFAST_ENDPOINTS'] : null))
  delete process.env['HOLDFAST_ENDPOINTS']
  t.throws(() => new LockClient(), { code: 'invalid_option', message: /HOLDFAST_ENDPOINTS/ })
  process.env['HOLDFAST_ENDPOINTS'] = ' 127.0.0.1:1, https://b:2,'
  await new LockClient().close()
  await new LockClient({ ttlMs: 5000 }).close()
  process.env['HOLDFAST_ENDPOINTS'] = 'ftp://a'
  t.throws(() => new LockClient(), { code: 'invalid_option', message: /"ftp:\/\/a" must start with http/ })
})

t.test('a client can be used through the Locks interface', async (t) => {
  const locks: Locks = (await startWorld(t)).client
  t.same(await locks.tryWithLock('nightly', () => 'done'), { ran: true, result: 'done' })
})

t.test('errors say what was expected and what was given, and have a status for web frameworks', async (t) => {
  const { client, other } = await startWorld(t)
  const cases: [Promise<unknown>, string][] = [
    [client.acquire('x', { ttlMs: 30 }), 'ttlMs: must be a whole number of milliseconds from 1000 to 86400000, not 30'],
    [
      client.acquire('x', { waitMs: Object('5s') }),
      "waitMs: must be a number of milliseconds, 0 or more, not [String: '5s']",
    ],
    [client.acquire(Object(42)), 'name: must be a string of 1 to 512 bytes'],
    [client.acquire('x', { signal: Object({ aborted: false }) }), 'signal: must be a native AbortSignal'],
  ]
  for (const [call, message] of cases) {
    const error: unknown = await call.catch((reason: unknown) => reason)
    t.match(error, { code: 'invalid_option', statusCode: 500 })
    t.ok(error instanceof Error && error.message.startsWith(message), String(error))
  }
  t.throws(() => new LockClient({ endpoints: ['http://me:secret@a:1'] }), {
    message: /^endpoints: an address cannot have a user name or password; [\w ]+$/,
  })
  const { token } = await other().acquire('busy')
  await t.rejects(client.acquire('busy', { waitMs: 0 }), {
    code: 'lock_held',
    statusCode: 423,
    details: { holders: [{ token }] },
  })
})
