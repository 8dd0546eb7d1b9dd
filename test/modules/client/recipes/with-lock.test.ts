import t from 'tap'
import { setTimeout as wait } from 'node:timers/promises'
import { gate, startWorld } from '../../../support/client/client-world.ts'
import { timerTimeOf } from '../../../support/timer-time.ts'

t.test('withLock() runs the work while the lock is held, and returns its result', async (t) => {
  const { client, holders, leases } = await startWorld(t)
  const result = await client.withLock('work', async ({ token, signal, lock }) => {
    t.same(await holders('work'), ['tester'])
    t.equal(token, lock.token)
    t.equal(signal, lock.signal)
    return 42
  })
  t.equal(result, 42)
  t.same(await holders('work'), [])
  t.equal(leases.held.length, 0)
})

t.test('options may come before or after the work', async (t) => {
  const { client } = await startWorld(t)
  t.equal(await client.withLock('order', { ttlMs: 5000 }, () => 'before'), 'before')
  t.equal(await client.withLock('order', () => 'after', { ttlMs: 5000 }), 'after')
})

t.test('if the work fails, the lock is released and the error of the work is thrown', async (t) => {
  const { client, holders, intercept: meddle } = await startWorld(t)
  const failing = client.withLock('fails', () => {
    throw new TypeError('of the work')
  })
  await t.rejects(failing, { name: 'TypeError', message: 'of the work' })
  t.same(await holders('fails'), [])

  // The work's error also wins if the release fails.
  meddle(({ path }, go) => (path.endsWith('/release') ? new Promise(() => {}) : go()))
  const both = client.withLock('fails', { timeoutMs: 50 }, ({ lock }) => {
    void lock.release({ timeoutMs: 20 }).catch(() => {})
    throw new TypeError('of the work')
  })
  await t.rejects(both, { name: 'TypeError', message: 'of the work' })
})

t.test('if the lock is lost during the work, withLock() throws lock_lost, even if the work succeeds', async (t) => {
  const { client, leases } = await startWorld(t)
  const done = client.withLock('lost', () => {
    leases.last.lose()
    return 'done'
  })
  await t.rejects(done, { name: 'HoldfastError', code: 'lock_lost' })
  const ranOut = client.withLock('lost by the clock', () => {
    leases.last.runOut()
    return 'done'
  })
  await t.rejects(ranOut, { code: 'lock_lost' })
})

t.test('if a lost lock stops the work, withLock() throws lock_lost, caused by the error of the work', async (t) => {
  const { client, leases } = await startWorld(t)
  const stopped = client.withLock('stopped', async ({ signal }) => {
    setImmediate(() => leases.last.lose())
    await wait(100_000, null, { signal })
  })
  await t.rejects(stopped, { code: 'lock_lost', cause: { name: 'AbortError' } })

  const thrown = client.withLock('thrown', async ({ signal }) => {
    leases.last.lose()
    signal.throwIfAborted()
  })
  await t.rejects(thrown, { code: 'lock_lost', message: 'the test says that it is lost' })
})

t.test('if the work fails for another reason, its error is thrown although the lock was lost', async (t) => {
  const { client, leases } = await startWorld(t)
  const failed = client.withLock('own reason', () => {
    leases.last.lose()
    throw new RangeError('of the work')
  })
  await t.rejects(failed, { name: 'RangeError' })
})

t.test('the signal of the caller stops the work, and the lock is held until the work has ended', async (t) => {
  const { client, holders } = await startWorld(t)
  const abort = new AbortController()
  const windingDown = gate()
  const windDown = gate()
  const working = client.withLock('caller', { signal: abort.signal }, async ({ signal, lock }) => {
    setImmediate(() => abort.abort('no more'))
    await wait(100_000, null, { signal }).catch(() => {})
    t.throws(() => lock.assertHeld(), { code: 'aborted' })
    windingDown.open()
    await windDown.opened
    signal.throwIfAborted()
  })
  await windingDown.opened
  t.same(await holders('caller'), ['tester'])
  windDown.open()
  await t.rejects(working, { code: 'aborted', cause: 'no more' })
  t.same(await holders('caller'), [])
})

for (const when of ['before', 'after'])
  void t.test(`the signal has the first reason to stop, if the work first reads it ${when} two of them`, async (t) => {
    const { client, leases } = await startWorld(t)
    const abort = new AbortController()
    const working = client.withLock('twice', { signal: abort.signal }, (held) => {
      if (when === 'before') t.notOk(held.signal.aborted)
      abort.abort()
      leases.last.lose()
      t.match(held.signal.reason, { code: 'aborted' })
      t.equal({ ...held }.signal, held.lock.signal, 'a copy of the argument has the signal')
    })
    await t.rejects(working, { code: 'lock_lost' })
  })

t.test('work may release the lock itself', async (t) => {
  const { client, holders } = await startWorld(t)
  const result = await client.withLock('early', async ({ lock }) => {
    await lock.release()
    return (await holders('early')).length
  })
  t.equal(result, 0)
})

t.test('minHoldMs: if the work took longer, the lock is released at its end', async (t) => {
  const { client, holders } = await startWorld(t)
  await client.withLock('long enough', { minHoldMs: 5 }, () => wait(20))
  t.same(await holders('long enough'), [])
})

t.test('minHoldMs: the lock is released after the work, and stays in cooldown for exactly that long', async (t) => {
  const { client, other, sent } = await startWorld(t)
  const began = performance.now()
  await client.withLock('exact', { minHoldMs: 1500 }, () => 'done')
  t.same([...new Set(sent)], ['POST /v1/locks/exact/acquire', 'POST /v1/locks/exact/release'])
  t.equal(await other().tryAcquire('exact'), null)
  t.ok((await timerTimeOf(other().acquire('exact'))) < 15_000)
  t.ok(performance.now() - began >= 1400)
})
