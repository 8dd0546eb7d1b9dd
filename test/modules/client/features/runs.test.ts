// Tests run-once jobs through the client. Above all, only completed work may mark a run as done.
import t from 'tap'
import { channel } from 'node:diagnostics_channel'
import type { RunWork } from '../../../../src/client/index.ts'
import { TestCluster } from '../../../../src/testing/index.ts'
import { releaseOnAbort } from '../../../support/client/release-on-abort.ts'

const cluster = await TestCluster.start({ time: 'virtual', nodes: 1 })
t.teardown(() => cluster.stop())
const client = cluster.client({ owner: 'a' })
const once = 'monday'
const lastRun = async (job: string) => (await client.runs(job))[0]
const crash = () => Promise.reject(new Error('disk full'))

t.test('the first caller fails, the second completes the run, and the third learns that it is done', async (t) => {
  cluster.setDate('2026-12-24T03:00:00Z')
  const first = t.rejects(client.once('backup', once, crash, { retryMs: 0 }), { message: 'disk full' })
  const others = ['b', 'c'].map((owner) => client.once('backup', once, ({ run }) => run, { owner }))
  await first
  t.match(await Promise.all(others), [
    { ran: true, result: { name: once, attempt: 2 } },
    { ran: false, run: { owner: 'b', endedAt: /^2026-12-24T03:00/ } },
  ])
  await t.rejects(client.acquire('backup', { once }), { code: 'already_done', statusCode: 409 })
  t.same(await client.tryWithLock('backup', { once }, crash), { ran: false })
  const nested = client.once('outer', once, () => client.acquire('backup', { once }), { maxAttempts: 1 })
  await t.rejects(nested, { code: 'already_done' }, 'that another job is done is an error of the work')
  await t.rejects(client.once('outer', once, crash), { code: 'attempts_exhausted' })
})

t.test('a run is not done by disposing or losing its lock, or by closing its session', async (t) => {
  const asked = { once, maxAttempts: 10 }
  const adopting = cluster.client()
  const session = await client.session()
  await (await client.acquire('left', asked))[Symbol.asyncDispose]()
  await session.acquire('left', asked)
  await session.close()
  await cluster.loseLock(await client.acquire('left', asked))
  releaseOnAbort(await adopting.adopt('left', (await client.acquire('left', asked)).token))
  await adopting.close()
  t.match(await lastRun('left'), { state: 'failed', attempt: 4, failures: { length: 4 } })
  {
    await using lock = await client.acquire('left', asked)
    await lock.release({ outcome: 'done' })
  }
  t.match(await lastRun('left'), { state: 'done', attempt: 5 })
})

t.test(
  'work that returns after it was aborted does not complete its run, unless it releases the lock as done',
  async (t) => {
    const stop = new AbortController()
    await t.rejects(
      client.once('halfway', once, () => stop.abort(), { signal: stop.signal }),
      { code: 'aborted' },
    )
    await t.rejects(
      client.once('halfway', once, () => cluster.loseLock('halfway'), { retryMs: 0 }),
      { code: 'lock_lost' },
    )
    t.match(await lastRun('halfway'), {
      state: 'failed',
      attempt: 1,
      failures: [{ counted: false }, { counted: true }],
    })
    const ran = await client.once('halfway', once, async ({ lock }) => {
      await cluster.loseLock(lock)
      await lock.release({ outcome: 'done' })
    })
    t.match([ran, await lastRun('halfway')], [{ ran: true }, { state: 'done', attempt: 2 }])
  },
)

t.test(
  'work that releases the lock as failed, or exceeds its maximum hold time, does not complete its run',
  async (t) => {
    await t.rejects(
      client.once('undone', once, ({ lock }) => lock.release({ outcome: 'failed' }), { retryMs: 0 }),
      /released it with the outcome "failed"/,
    )
    const hanging = client.once(
      'undone',
      once,
      ({ signal }) => new Promise((end) => signal.addEventListener('abort', end)),
      { maxHoldMs: 5_000 },
    )
    await t.rejects(cluster.until(hanging), { code: 'lock_lost' })
    await cluster.advance(3_000)
    t.match(await lastRun('undone'), { state: 'failed', attempt: 2 })
  },
)

t.test('H50 a paused holder can still report "done", but not after another attempt has started', async (t) => {
  const slow = cluster.client({ ttlMs: 1_000 })
  const alone = await slow.acquire('late', { once })
  const overtaken = await slow.acquire('later', { once })
  const paused = await cluster.pauseHolder(alone)
  await cluster.until(client.acquire('later', { once }))
  paused.resume()
  await t.rejects(alone.release(), { code: 'lock_lost' })
  await cluster.until(alone.release({ outcome: 'done' }))
  await t.rejects(overtaken.release({ outcome: 'done' }), { code: 'lock_lost' })
  t.match([await lastRun('late'), await lastRun('later')], [{ state: 'done' }, { state: 'running', attempt: 2 }])
})

t.test('a retried release keeps its original outcome', async (t) => {
  const cutOff = cluster.client({ timeoutMs: 500 })
  const session = await cutOff.session()
  const failed = await session.acquire('failed', { once })
  const done = await cutOff.acquire('done', { once })
  const partition = cluster.partition([cutOff])
  await t.rejects(cluster.until(failed.release({ outcome: 'failed' })), { code: 'outcome_unknown' })
  await t.rejects(cluster.until(done.release({ outcome: 'done' })), { code: 'outcome_unknown' })
  await partition.heal()
  await cluster.advance(3_000)
  await cluster.until(cutOff.close())
  t.match(
    [await lastRun('failed'), await lastRun('done')],
    [{ state: 'failed', endedBy: 'released' }, { state: 'done' }],
  )
})

t.test('a grant that came too late to be used does not finish its run', async (t) => {
  const first = await client.acquire('unused', { once })
  const slow = cluster.client({ ttlMs: 1_000 })
  const second = slow.acquire('unused', { once })
  await cluster.advance(10)
  const partition = cluster.partition([slow])
  await first.release({ outcome: 'failed' })
  // This holder keeps the next attempt from starting at once, after which a late "done" would be ignored anyway.
  const between = await cluster.until(client.acquire('unused'))
  await partition.heal()
  await cluster.advance(1_000)
  await between.release()
  t.match((await cluster.until(second)).run, { attempt: 2 })
})

t.test('invalid run names and options are rejected before anything is sent', async (t) => {
  const refused = { code: 'invalid_option' }
  for (const name of [undefined, '', 'monday\n', ' monday', 'x'.repeat(129), new Date(), 24])
    await t.rejects(client.once('odd', name as string, crash), refused)
  for (const options of [
    { once, limit: 2 },
    { once, maxAttempts: 0 },
    { maxAttempts: 2 },
    { keep: true },
    { once, retryMs: -1 },
  ])
    await t.rejects(client.acquire('odd', options), refused)
})

t.test('a run records the cause of each failure as one short line, whatever was thrown', async (t) => {
  const options = { retryMs: 0, maxAttempts: 9 }
  for (const thrown of [new Error('disk\nfull'), `\ufeff\ud800${'é'.repeat(9000)}`, { errno: 5 }]) {
    const running = client.once('causes', once, () => Promise.reject(thrown), options)
    const rejection = await running.catch((error: unknown) => error)
    t.equal(rejection, thrown)
  }
  const causes = (await lastRun('causes'))?.failures?.map(({ cause }) => cause)
  t.same(causes, ['disk full', `\ufffd${'é'.repeat(254)}…`, '{ errno: 5 }'])
})

t.test('an abort by timeout uses an attempt, unlike a shutdown', async (t) => {
  const abort = new AbortController()
  const work = () => abort.abort(new DOMException('too slow', 'TimeoutError'))
  await t.rejects(client.once('timed', once, work, { signal: abort.signal }), { code: 'aborted' })
  t.match(await lastRun('timed'), { failures: [{ counted: true }], retryInMs: 15_000 })
})

t.test('a caller that aborts between its confirmed grant and its work leaves the run to another', async (t) => {
  const abort = new AbortController()
  const granted = channel('tracing:holdfast:acquire:asyncStart')
  const onGrant = () => abort.abort()
  granted.subscribe(onGrant)
  t.teardown(() => granted.unsubscribe(onGrant))
  const quitter = cluster.client()
  await t.rejects(quitter.acquire('quit', { once, retryMs: 0, signal: abort.signal }), { code: 'aborted' })
  await quitter.close()
  t.match(await cluster.until(client.once('quit', once, () => {})), { ran: true })
})

t.test('standbys that are granted a run during a network partition use none of its attempts', async (t) => {
  const clients = [1, 2, 3].map(() => cluster.client({ ttlMs: 3_000 }))
  const work: RunWork<unknown> = ({ run, signal }) =>
    run.attempt > 1 || new Promise((end) => signal.addEventListener('abort', end))
  const calls: Promise<unknown>[] = []
  for (const each of clients) {
    calls.push(each.once('outage', once, work, { retryMs: 0 }).catch(() => {}))
    await cluster.advance(150)
  }
  const partition = cluster.partition(clients)
  await cluster.advance(4_500)
  await partition.heal()
  await cluster.until(Promise.all(calls))
  t.match(await lastRun('outage'), { state: 'done', attempt: 2 })
})

t.test('a migration with keep is marked as kept', async (t) => {
  await client.once('migrate', 'schema-1', () => {}, { keep: true })
  t.match(await lastRun('migrate'), { state: 'done', keep: true })
})

for (const how of ['once', 'session'])
  t.test(`an outage between a grant and its confirmation does not block the job, with ${how}`, async (t) => {
    await using cluster = await TestCluster.start({ time: 'virtual' })
    const blocker = await cluster.client().acquire('job')
    const client = cluster.client({ ttlMs: 60_000, timeoutMs: 4_000 })
    let executions = 0
    const work = () => void executions++
    const session = await client.session()
    const call =
      how === 'once' ? client.once('job', 'tonight', work) : session.acquire('job', { once: 'tonight', waitMs: 1_000 })
    call.catch(() => {})
    await cluster.advance(100)
    // The partition delays the grant until the cluster has lost its quorum.
    const delay = cluster.partition([client])
    await blocker.release()
    await cluster.advance(10)
    const cuts = cluster.nodes.filter((node) => node !== cluster.leader).map((node) => cluster.partition([node]))
    await delay.heal()
    await cluster.advance(12_000)
    for (const cut of cuts) await cut.heal()
    const other = cluster.client().once('job', 'tonight', work, { waitMs: 10_000 })
    await cluster.until(other)
    t.equal(executions, 1)
    t.match(await cluster.until(client.runs('job')), [{ state: 'done', attempt: 1 }])
  })
