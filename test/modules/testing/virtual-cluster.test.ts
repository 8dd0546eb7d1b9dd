// Tests the guarantees of virtual time: it passes only in `advance`, which simulates minutes in a moment. When
// `advance` resolves, everything that was due has happened, in order and deterministically.
import t from 'tap'
import { TestCluster } from '../../../src/testing/index.ts'

t.test('calls complete while time stands still', async (t) => {
  await using cluster = await TestCluster.start({ time: 'virtual' })
  const before = cluster.now()
  const lock = await cluster.client().acquire('a')
  const session = await cluster.client().session()
  await (await session.acquire('b')).release()
  await lock.release()
  await session.close()
  t.equal(cluster.now(), before)
})

t.test('a lock is renewed for ten minutes', async (t) => {
  await using cluster = await TestCluster.start({ time: 'virtual', nodes: 1 })
  const lock = await cluster.client().acquire('a')
  await cluster.advance(600_000)
  lock.assertHeld()
  t.notOk(lock.signal.aborted)
  t.ok(lock.remainingMs() > 15_000)
})

t.test('when advance() resolves, the next waiter has got the lock and done its work', async (t) => {
  await using cluster = await TestCluster.start({ time: 'virtual' })
  const holder = await cluster.client().acquire('a', { ttlMs: 30_000 })
  const acts: string[] = []
  holder.signal.addEventListener('abort', () => acts.push('aborted'))
  const worker = cluster.client().withLock('a', async ({ token }) => {
    await Promise.resolve()
    acts.push(`worked with ${token > holder.token}`)
  })
  await cluster.pauseHolder(holder)
  await cluster.advance(29_000)
  t.same(acts, [])
  // Advance past the TTL, plus up to one second by which cluster time may lag.
  await cluster.advance(2_500)
  t.same(acts, ['worked with true'])
  await worker
})

t.test('a call that is made before advance() is under way when time starts to pass', async (t) => {
  await using cluster = await TestCluster.start({ time: 'virtual' })
  const holder = await cluster.client().acquire('a')
  const client = cluster.client()
  const begun = cluster.now()
  let outcome = ''
  client.acquire('a', { waitMs: 5000 }).catch((error: { code: string }) => {
    outcome = error.code
    // The timeout must fire at its own time, not only at the end of `advance`.
    t.ok(cluster.now() - begun <= 5100, `heard after ${cluster.now() - begun} ms`)
  })
  await cluster.advance(4000)
  t.equal(outcome, '')
  await cluster.advance(2500)
  t.equal(outcome, 'wait_timeout')
  await holder.release()
})

t.test('a test on virtual time is deterministic', async (t) => {
  t.same(await course(), await course())
})

/** A short scenario; returns its events with their times. */
async function course(): Promise<string[]> {
  await using cluster = await TestCluster.start({ time: 'virtual' })
  const events: string[] = []
  const note = (what: string): void => void events.push(`${cluster.now()} ${what}`)
  note(`${cluster.leader} leads`)
  for (const worker of ['a', 'b', 'c']) {
    const client = cluster.client({ ttlMs: 10_000, owner: worker })
    void client
      .withLock('job', async ({ token, signal }) => {
        note(`${worker} has token ${token}`)
        signal.addEventListener('abort', () => note(`${worker} lost it`))
        if (worker === 'a') await new Promise((resolve) => signal.addEventListener('abort', resolve))
      })
      .catch((error: unknown) => note(`${worker}: ${String(error)}`))
    await cluster.advance(100)
  }
  const cut = cluster.partition([cluster.leader ?? ''])
  await cluster.advance(20_000)
  note(`${cluster.leader} leads`)
  await cluster.loseLock('job')
  await cut.heal()
  await cluster.failover()
  note(`${cluster.leader} leads`)
  await cluster.advance(30_000)
  return events
}

t.test('a misspelled option is rejected, so that no test runs on real time unnoticed', async (t) => {
  const wrong: readonly (readonly [given: object, message: RegExp])[] = [
    [{ Time: 'virtual' }, /^"Time": there is no such option/],
    [{ size: 5 }, /^"size": there is no such option/],
    [{ time: 'fake' }, /^time: must be 'real' or 'virtual'/],
  ]
  for (const [given, message] of wrong) await t.rejects(TestCluster.start(given), { message })
})
