// Tests revocation through the client, on virtual time. Nodes push no hints here, so holders find out at their
// renewals.
import { once } from 'node:events'
import t from 'tap'
import type { AcquireOptions, LockClient } from '../../../../src/client/index.ts'
import { TestCluster } from '../../../../src/testing/index.ts'

const cluster = await TestCluster.start({ time: 'virtual', nodes: 1 })
t.teardown(() => cluster.stop())
const ttlMs = 3_000
const untilRenewedMs = ttlMs / 3 + 100
const revoked = { code: 'lock_lost', details: { endedBy: 'revoked', reason: 'stuck' } }
const operator = cluster.client()
const revoke = (name: string) => operator.revoke(name, { reason: 'stuck' })
const holdersOf = async (name: string) => (await operator.inspect(name)).holders

const ways = {
  'its own TTL': (client: LockClient, name: string, options: AcquireOptions = {}) => client.acquire(name, options),
  'a session of its own': (client: LockClient, name: string, options: AcquireOptions = {}) =>
    client.acquire(name, { waitMs: Infinity, ...options }),
  'a session': async (client: LockClient, name: string, options: AcquireOptions = {}) =>
    (await client.session()).acquire(name, options),
}

t.test('a revoked holder is told to stop, still holds the lock, and hands it over by releasing it', async (t) => {
  for (const [name, take] of Object.entries(ways)) {
    await using client = cluster.client({ ttlMs, onLost: 'kill', onProcessEnd: () => t.fail(`${name}: killed`) })
    const lock = await take(client, name, { lockDelayMs: 60_000 })
    t.match(await revoke(name), { revoked: 1, holders: [{ token: lock.token, revoked: true }], sessionCount: 0 }, name)
    await cluster.advance(untilRenewedMs)
    t.match(lock.signal.reason, { ...revoked, message: 'it was revoked: "stuck"' }, name)
    t.throws(() => lock.assertHeld(), revoked, name)
    t.ok(lock.remainingMs() > 1_000, name)
    await lock.release()
    t.same(await holdersOf(name), [], name)
    await cluster.advance(2 * ttlMs)
  }
})

t.test(
  'H72 a revoked lock that is not released is lost before it passes on, and onLost ends the process',
  async (t) => {
    for (const [way, take] of Object.entries(ways)) {
      for (const onLost of ['abort', 'exit', 'kill'] as const) {
        const name = `${way} ${onLost}`
        const ends: string[] = []
        const lock = await take(cluster.client({ ttlMs, onLost, onProcessEnd: (how) => ends.push(how) }), name, {
          lockDelayMs: 1_000,
        })
        await cluster.revokeLock(lock, 'stuck')
        await cluster.advance(ttlMs - 300)
        t.same([ends, lock.remainingMs() > 0], [[], true], name)
        await cluster.advance(290)
        t.same([ends, lock.remainingMs()], [onLost === 'abort' ? [] : [onLost], 0], name)
        t.match(await holdersOf(name), [{ token: lock.token }], name)
        await cluster.advance(500)
        t.match(await holdersOf(name), [{ mode: 'resting' }], name)
        if (onLost === 'abort') await t.rejects(lock.release(), revoked, name)
      }
    }
  },
)

t.test('a session and its other locks outlive a revoked lock', async (t) => {
  await using client = cluster.client({ ttlMs })
  const session = await client.session()
  const a = await session.acquire('a')
  const b = await session.acquire('b')
  await revoke('a')
  await cluster.advance(3 * ttlMs)
  t.same(
    [a, b, session].map(({ signal }) => signal.aborted),
    [true, false, false],
  )
  t.ok((await session.acquire('a')).token > a.token)
})

t.test('a holder that is cut off has stopped before its revoked lock passes on', async (t) => {
  for (const [way, take] of Object.entries(ways)) {
    const name = `cut off with ${way}`
    const client = cluster.client({ ttlMs, onTrouble: () => {} })
    const lock = await take(client, name)
    const partition = cluster.partition([client])
    await revoke(name)
    t.ok(await cluster.until(operator.withLock(name, () => lock.signal.aborted)), name)
    void partition.heal()
  }
})

t.test('a holder learns of a break that follows the revocation, without waiting for its deadline', async (t) => {
  for (const [way, take] of Object.entries(ways)) {
    const ends: string[] = []
    const lock = await take(
      cluster.client({ ttlMs, onLost: 'kill', onProcessEnd: (how) => ends.push(how) }),
      `twice ${way}`,
    )
    await cluster.revokeLock(lock)
    await cluster.advance(untilRenewedMs)
    await cluster.breakLock(lock)
    await cluster.advance(untilRenewedMs)
    t.same(ends, ['kill'], way)
  }
})

t.test('work that returns after a revocation fails, and its locks are released at once', async (t) => {
  await using client = cluster.client({ ttlMs })
  const work = async ({ signal }: { readonly signal: AbortSignal }) => {
    await revoke('work')
    await once(signal, 'abort')
    return 'halfway'
  }
  for (const [name, run] of Object.entries({
    withLock: () => client.withLock('work', work),
    withLocks: () => client.withLocks(['other', 'work'], work),
    once: () => client.once('work', 'monday', work),
  })) {
    await t.rejects(cluster.until<unknown>(run()), revoked, name)
    t.same([await holdersOf('work'), await holdersOf('other')], [[], []], name)
  }
  t.match(await client.runs('work'), [{ name: 'monday', state: 'failed', endedBy: 'released' }])
  const finished = client.once('work', 'monday', async (held) => {
    await work(held)
    await held.lock.release({ outcome: 'done' })
  })
  t.match(await cluster.until(finished), { ran: true }, 'unless it has finished its run all the same')
})

t.test('a revoked leader steps down, hands over when its callbacks have finished, and campaigns again', async (t) => {
  await using client = cluster.client({ ttlMs })
  let finish = (): void => {}
  const reasons: unknown[] = []
  const onLost = (reason: unknown) => new Promise<void>((resolve) => void (reasons.push(reason), (finish = resolve)))
  // oxlint-disable-next-line typescript/no-misused-promises
  const election = client.elect('leader', { onLost, onElected: ({ signal }) => once(signal, 'abort') })
  const first = await election.elected()
  await revoke('leader')
  await cluster.advance(untilRenewedMs + 500)
  t.match([election.office, reasons], [null, [revoked]])
  t.match(await holdersOf('leader'), [{ token: first.token }])
  finish()
  await cluster.advance(10)
  t.ok((election.office?.token ?? 0) > first.token)
  t.equal(reasons.length, 1)
})

t.test('a revoked leader that relies on onLost to stop keeps the lock until its process has ended', async (t) => {
  const ends: string[] = []
  await cluster
    .client({ ttlMs, onLost: 'exit', onProcessEnd: (how) => ends.push(how) })
    .elect('exits')
    .elected()
  await revoke('exits')
  t.same(await cluster.until(operator.withLock('exits', () => [...ends])), ['exit'])
})

t.test('`lead` runs its work again after a revocation', async (t) => {
  await using client = cluster.client({ ttlMs })
  let terms = 0
  const led = client.lead('led', async ({ signal }) => {
    if (++terms > 1) return
    await revoke('led')
    await once(signal, 'abort')
  })
  await cluster.until(led)
  t.equal(terms, 2)
})

t.test('a revoked session stops all its work, takes no new locks, and hands over when it is closed', async (t) => {
  await using client = cluster.client({ ttlMs })
  const session = await client.session()
  // 65 locks are more than a session can have revoked individually, so the whole session is revoked.
  const locks = await Promise.all(Array.from({ length: 65 }, () => session.acquire('many', { mode: 'shared' })))
  const other = await session.acquire('beside')
  t.match(await revoke('many'), { revoked: 65, sessions: [{ session: session.id, requests: 66 }] })
  await cluster.advance(untilRenewedMs)
  for (const { signal } of [session, other, ...locks.slice(0, 1)]) t.match(signal.reason, revoked)
  await t.rejects(session.acquire('new'), { code: 'session_ended' })
  t.match(await holdersOf('beside'), [{ token: other.token, revoked: true }])
  await session.close()
  t.same(await holdersOf('beside'), [])
})

t.test('a revoked lock cannot be adopted, and watchers see the revocation', async (t) => {
  await using client = cluster.client({ ttlMs })
  const { token } = await client.acquire('watched')
  const events = operator.watch('watched', { state: false })
  while ((await events.next()).value?.type !== 'synced');
  await revoke('watched')
  await t.rejects(operator.adopt('watched', token), { code: 'token_stale', details: { endedBy: 'revoked' } })
  t.match((await cluster.until(events.next())).value, {
    type: 'revoked',
    reason: 'stuck',
    holder: { token, revoked: true },
  })
  t.match((await cluster.until(events.next())).value, { type: 'expired', endedBy: 'revoked' })
  await events.return()
})
