// Failures that take more than one event of the conformance matrix to show. The cluster runs on virtual time.
import { once } from 'node:events'
import t from 'tap'
import type { Test } from 'tap'
import type { ClientWork } from '../../../../src/client/index.ts'
import type { Partition, TestClusterOptions } from '../../../../src/testing/index.ts'
import { TestCluster } from '../../../../src/testing/index.ts'

async function startCluster(t: Test, options: TestClusterOptions = {}) {
  const cluster = await TestCluster.start({ time: 'virtual', nodes: 1, ...options })
  t.teardown(() => cluster.stop())
  return cluster
}

for (const mode of [{ limit: 5 }, { mode: 'shared' }] as const) {
  t.test(`close() releases or lists every grant of ${JSON.stringify(mode)} whose release had failed`, async (t) => {
    const cluster = await startCluster(t)
    for (const isHealed of [true, false]) {
      const client = cluster.client({ ttlMs: 3_600_000, timeoutMs: 1000 })
      const grants = await Promise.all([1, 2, 3].map(() => client.acquire('encoders', mode)))
      const outage = cluster.partition([client])
      await cluster.until(Promise.allSettled(grants.map((grant) => grant.release())))
      if (isHealed) await outage.heal()
      const { unconfirmed } = await cluster.until(client.close())
      t.same(unconfirmed, isHealed ? [] : grants.map(() => ({ what: 'lock', name: 'encoders' })))
      t.equal((await cluster.client().inspect('encoders')).holders.length, unconfirmed.length)
    }
  })
}

t.test('close() does not list the lock of hung work that has already lost it', async (t) => {
  const cluster = await startCluster(t)
  const client = cluster.client({ timeoutMs: 1000 })
  for (const name of ['lost', 'held']) void client.withLock(name, () => new Promise(() => {}))
  await cluster.advance(100)
  await cluster.loseLock('lost')
  t.same(await cluster.until(client.close({ timeoutMs: 1000 })), { unconfirmed: [{ what: 'lock', name: 'held' }] })
})

t.test('lead backs off while its work keeps failing, and starts over after a long term', async (t) => {
  const cluster = await startCluster(t)
  const starts: number[] = []
  let fail: (error: Error) => void = () => {}
  const work = () =>
    starts.push(cluster.now()) === 5 ? new Promise((_, reject) => (fail = reject)) : Promise.reject(new Error('down'))
  void cluster.client().lead('scheduler', work, { onError: () => {} })
  await cluster.advance(50_000)
  for (const [n, maxMs] of [1000, 2000, 4000, 8000].entries()) {
    const delayMs = (starts[n + 1] ?? NaN) - (starts[n] ?? NaN)
    t.ok(delayMs >= maxMs / 2 && delayMs <= maxMs + 50, `a delay of ${delayMs} ms`)
  }
  fail(new Error('down again'))
  await cluster.advance(1100)
  t.ok(starts.length > 5)
})

t.test('a denied campaign is a warning by default, and lead rejects if onError throws', async (t) => {
  const cluster = await startCluster(t, { identities: { billing: { hold: ['billing/*'] } } })
  const client = cluster.client({ key: cluster.keyOf('billing') })
  for (const campaign of [() => client.elect('primary'), () => client.lead('primary', () => {})]) {
    const warned = once(process, 'warning')
    void campaign()
    t.match(await cluster.until(warned), [{ message: /cannot campaign in the election primary.*forbidden/ }])
  }
  const onError = (error: unknown) => {
    throw error
  }
  await t.rejects(cluster.until(client.lead('primary', () => {}, { onError })), { code: 'forbidden' })
})

t.test('work that fails while lead is being stopped causes only a warning', async (t) => {
  const cluster = await startCluster(t)
  const client = cluster.client()
  const warned = once(process, 'warning')
  const work = async ({ signal }: { signal: AbortSignal }) => {
    await once(signal, 'abort')
    throw new Error('the last write failed')
  }
  const leading = client.lead('scheduler', work, { onError: () => t.fail('onError was called') })
  await cluster.advance(100)
  await cluster.until(Promise.all([client.close(), leading]))
  t.match(await warned, [{ message: /the last write failed/ }])
})

t.test('after the quorum returns, lead does not wait for its own lost session to expire', async (t) => {
  // The longer outage outlasts the retries of the release that follows a loss.
  for (const outageMs of [16_000, 45_000]) {
    const cluster = await startCluster(t, { nodes: 3 })
    let terms = 0
    void cluster.client({ ttlMs: 15_000 }).lead('scheduler', ({ signal }) => (terms++, once(signal, 'abort')))
    await cluster.advance(100)
    const cuts = [cluster.partition(['n1']), cluster.partition(['n2'])]
    await cluster.advance(outageMs)
    for (const cut of cuts) await cut.heal()
    await cluster.advance(5000)
    t.equal(terms, 2, `after ${outageMs} ms`)
  }
})

/** Finishes a run while its client is cut off, so that the release fails. */
async function finishDuringOutage(t: Test, cluster: TestCluster) {
  const client = cluster.client({ ttlMs: 6000, timeoutMs: 1000 })
  const lock = await client.acquire('invoices', { once: 'today', waitMs: Infinity })
  const outage = cluster.partition([client])
  await t.rejects(cluster.until(lock.release({ outcome: 'done' })), { code: 'outcome_unknown' })
  return { client, outage }
}

t.test('the completion of a run is sent again after an outage', async (t) => {
  const cluster = await startCluster(t)
  const { outage } = await finishDuringOutage(t, cluster)
  await cluster.advance(4000)
  await outage.heal()
  await cluster.advance(3000)
  t.match(await cluster.client().runs('invoices'), [{ state: 'done', attempt: 1 }])
})

t.test('a client confirms a completed run before it requests that job again', async (t) => {
  const cluster = await startCluster(t)
  const { client, outage } = await finishDuringOutage(t, cluster)
  // By now the client has stopped sending the completion by itself.
  await cluster.advance(30_000)
  await outage.heal()
  t.match(await cluster.until(client.once('invoices', 'today', () => {})), { ran: false })
})

t.test('an error leaves the name of the lock as it is', async (t) => {
  const cluster = await startCluster(t)
  const name = 'token 7 in time'
  await cluster.client().acquire(name)
  for (const waitMs of [0, 100])
    await t.rejects(cluster.until(cluster.client().withLocks([name, 'other'], () => {}, { waitMs })), {
      message: new RegExp(`lock ${name} (or is next|did not).*\\(lock ${name}, held`),
    })
})

t.test('a session that is left to expire is no longer renewed, even if its work was releasing a lock', async (t) => {
  const cluster = await startCluster(t)
  const client = cluster.client({ ttlMs: 6000 })
  const session = await client.session()
  await session.acquire('other')
  session.withLock('work', ({ signal }) => once(signal, 'abort')).catch(() => {})
  await cluster.advance(100)
  const outage = cluster.partition([client])
  await t.rejects(cluster.until(session.close({ timeoutMs: 500 })), { code: 'closed' })
  await outage.heal()
  await cluster.advance(7000)
  t.same((await cluster.client().inspect('other')).holders, [])
})

t.test('work that releases its leadership and then needs it has failed, and is not restarted at once', async (t) => {
  const cluster = await startCluster(t)
  const errors: unknown[] = []
  let terms = 0
  const work: ClientWork<void> = async ({ lock }) => {
    if (++terms > 5) return
    await lock.release()
    lock.assertHeld()
  }
  void cluster.client().lead('scheduler', work, { onError: (error) => errors.push(error) })
  await cluster.advance(400)
  t.match({ terms, errors }, { terms: 1, errors: [{ code: 'lock_lost' }] })
})

t.test('lead does not repeat finished work whose lock expires before the release arrives', async (t) => {
  const cluster = await startCluster(t)
  const client = cluster.client({ ttlMs: 3000 })
  const outages: Partition[] = []
  const errors: unknown[] = []
  const work = () => outages.push(cluster.partition(outages.length === 0 ? [client] : []))
  const leading = client.lead('import', work, { onError: (error) => errors.push(error) })
  await cluster.advance(6000)
  await outages[0]?.heal()
  await cluster.until(leading)
  t.equal(outages.length, 1)
  t.match(errors, [{ code: 'lock_lost' }])
})

t.test('lead campaigns again if the release shows that its lock was broken during the work', async (t) => {
  const cluster = await startCluster(t)
  let terms = 0
  await cluster.until(cluster.client().lead('import', () => ++terms === 1 && cluster.client().break('import')))
  t.equal(terms, 2)
})

t.test('lead does not wait for onError, and a late rejection stops the next term', async (t) => {
  const cluster = await startCluster(t)
  const client = cluster.client()
  let terms = 0
  let fail: (error: Error) => void = () => {}
  const work: ClientWork<unknown> = ({ signal }) =>
    ++terms === 1 ? Promise.reject(new Error('of the work')) : once(signal, 'abort')
  const onError = (): unknown => new Promise((_, reject) => (fail = reject))
  const leading = client.lead('import', work, { onError })
  await cluster.advance(2000)
  t.equal(terms, 2)
  fail(new Error('of onError'))
  await t.rejects(cluster.until(leading), { message: 'of onError' })
  t.equal(await client.leader('import'), null)
})

t.test('a leader whose onElected rejects is told to stop, steps down and campaigns again', async (t) => {
  const cluster = await startCluster(t)
  const errors: unknown[] = []
  const signals: AbortSignal[] = []
  const election = cluster.client().elect('primary', {
    onElected: ({ signal }): unknown =>
      signals.push(signal) === 1
        ? Promise.reject(new Error('of onElected'))
        : once(signal, 'abort').then(() => signal.throwIfAborted()),
    onLost: (): unknown => Promise.reject(new Error('of onLost')),
    onError: (error) => errors.push(Object(error).message),
  })
  await cluster.advance(100)
  t.match(signals[0]?.reason, { code: 'lock_lost', message: /onElected failed/ })
  t.equal(election.office, null)
  await (await cluster.until(cluster.client().acquire('primary', { waitMs: 1000 }))).release()
  await cluster.until(election.elected())
  await election.resign()
  t.same(errors, ['of onElected', 'of onLost'], 'work that stops with the reason of its signal is not reported')
})

t.test(
  "with onLost: 'exit', a leader whose onElected rejects keeps the lock until its process has ended",
  async (t) => {
    const cluster = await startCluster(t)
    const ends: string[] = []
    const client = cluster.client({ ttlMs: 3000, onLost: 'exit', onProcessEnd: (how) => ends.push(how) })
    await client
      .elect('primary', { onElected: (): unknown => Promise.reject(new Error('down')), onError: () => {} })
      .elected()
    await cluster.until(cluster.client().acquire('primary'))
    t.same(ends, ['exit'])
  },
)

t.test('lead does not repeat finished work if the response to its release is lost', async (t) => {
  const cluster = await startCluster(t)
  const client = cluster.client({ latencyMs: 200 })
  let terms = 0
  const leading = client.lead('import', () => terms++)
  // The session, the acquire and half of the release.
  await cluster.advance(550)
  t.same([terms, await cluster.client().leader('import')], [1, null])
  const outage = cluster.partition([client])
  await cluster.advance(6000)
  await outage.heal()
  await cluster.until(leading)
  t.equal(terms, 1)
})
