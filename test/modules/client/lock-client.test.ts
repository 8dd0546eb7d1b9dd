import t from 'tap'
import { inspect } from 'node:util'
import { HoldfastError, isHoldfastError } from '../../../src/client/types/errors.ts'
import { ExchangeError } from '../../../src/client/connections/exchange.ts'
import { LockClient } from '../../../src/client/lock-client.ts'
import { gate, lost, startWorld } from '../../support/client/client-world.ts'

t.test('a lock is held from acquire() until release()', async (t) => {
  const { client, holders, leases } = await startWorld(t)
  const lock = await client.acquire('jobs/nightly', { metadata: { step: 1 } })
  t.equal(lock.name, 'jobs/nightly')
  t.ok(lock.token > 0)
  t.ok(lock.sequence > 0)
  t.ok(lock.remainingMs() > 25_000)
  lock.assertHeld()
  t.same(await holders('jobs/nightly'), ['tester'])
  t.match(leases.last, { what: { kind: 'lock', lock: 'jobs/nightly', token: lock.token }, ttlMs: 30_000 })

  await lock.release()
  t.same(await holders('jobs/nightly'), [])
  t.equal(leases.held.length, 0)
  t.equal(lock.remainingMs(), 0)
  t.throws(() => lock.assertHeld(), { code: 'lock_lost' })
  t.equal(lock.signal.aborted, false, 'a release does not abort the signal')
})

t.test('await using releases a lock at the end of the block', async (t) => {
  const { client, free, holders } = await startWorld(t)
  {
    await using lock = await client.acquire('block')
    t.same(await holders('block'), [lock.name === 'block' ? 'tester' : ''])
  }
  await free('block')
})

t.test('release() may be called repeatedly, and sends one request', async (t) => {
  const { client, sent } = await startWorld(t)
  const lock = await client.acquire('twice')
  await Promise.all([lock.release(), lock.release()])
  await lock.release()
  t.equal(sent.filter((call) => call.endsWith('/release')).length, 1)
})

t.test('a lock is no longer renewed once release() is called', async (t) => {
  const { client, leases, intercept: meddle } = await startWorld(t)
  const lock = await client.acquire('released')
  const asked = gate()
  const go = gate()
  meddle(async (_, pass) => {
    asked.open()
    await go.opened
    return pass()
  })
  const released = lock.release()
  await asked.opened
  t.equal(leases.held.length, 0)
  go.open()
  await released
})

t.test('an unconfirmed release may be retried', async (t) => {
  const { client, intercept: meddle, holders } = await startWorld(t)
  const lock = await client.acquire('unconfirmed')
  meddle(() => new Promise(() => {}))
  const abort = new AbortController()
  const first = lock.release({ signal: abort.signal })
  abort.abort()
  await t.rejects(first, { code: 'aborted' })
  meddle(null)
  await lock.release()
  t.same(await holders('unconfirmed'), [])
})

t.test('when a lock is lost, its signal aborts with the reason, and only the first release() throws', async (t) => {
  const { client, leases, sent } = await startWorld(t)
  const lock = await client.acquire('lost')
  const { signal } = lock
  leases.last.lose()
  t.equal(signal.aborted, true)
  t.match(signal.reason, { name: 'HoldfastError', code: 'lock_lost' })
  t.equal(lock.remainingMs(), 0)
  const before = sent.length
  await t.rejects(lock.release(), { code: 'lock_lost' })
  await lock.release()
  t.same(sent.slice(before), ['POST /v1/locks/lost/release'], 'one release frees a grant that may still exist')
})

t.test('if assertHeld() has thrown lock_lost, the end of the block does not throw it again', async (t) => {
  const { client, leases } = await startWorld(t)
  const run = async (): Promise<void> => {
    await using lock = await client.acquire('told')
    leases.last.lose()
    lock.assertHeld()
  }
  await t.rejects(run(), { name: 'HoldfastError', code: 'lock_lost' })
})

t.test('a deadline that has passed is noticed even before a timer fires', async (t) => {
  const { client, leases } = await startWorld(t)
  const lock = await client.acquire('slept')
  leases.last.runOut()
  t.equal(lock.signal.aborted, true, 'reading the signal finds it aborted')
  t.throws(() => lock.assertHeld(), { code: 'lock_lost' })
})

t.test('if a lock had already ended, the first release() throws lock_lost', async (t) => {
  const { client, member, sent } = await startWorld(t)
  const session = await client.session()
  const lock = await session.acquire('taken away')
  await member.app.inject({ method: 'DELETE', url: `/v1/sessions/${session.id}` })
  await t.rejects(lock.release(), { code: 'lock_lost', cause: { code: 'token_stale' } })
  const before = sent.length
  await lock.release()
  t.equal(sent.length, before)
})

t.test('a wait that times out names the holder and leaves the queue', async (t) => {
  const { client, other, free, queued } = await startWorld(t)
  const holder = await other().acquire('busy')
  await t.rejects(client.acquire('busy', { waitMs: 0 }), {
    code: 'lock_held',
    details: { holders: [{ owner: 'tester' }] },
  })
  await t.rejects(client.acquire('busy', { waitMs: 20 }), {
    code: 'wait_timeout',
    message: /\(lock busy, held by "tester"\), after a wait of 20 ms$/,
    details: { lock: 'busy' },
  })
  await queued('busy', 0)
  await holder.release()
  await free('busy')
})

t.test('an aborted wait leaves no lock and no queued request', async (t) => {
  const { client, other, free, queued } = await startWorld(t)
  const holder = await other().acquire('given up')
  const abort = new AbortController()
  const waiting = client.acquire('given up', { signal: abort.signal })
  await queued('given up', 1)
  abort.abort(new Error('enough'))
  await t.rejects(waiting, { code: 'aborted', cause: { message: 'enough' } })
  await queued('given up', 0)
  await holder.release()
  await free('given up')
})

t.test('if an abort races with the grant, the lock is released', async (t) => {
  const { client, leases, free, intercept: meddle, holders } = await startWorld(t)
  const abort = new AbortController()
  meddle(async ({ path }, go) => {
    const response = await go()
    if (path.endsWith('/acquire')) abort.abort()
    return response
  })
  await t.rejects(client.acquire('crossed', { signal: abort.signal }), { code: 'aborted' })
  await free('crossed')
  t.equal(leases.held.length, 0)
  t.same(await holders('crossed'), [])
})

t.test('an abort at any moment before acquire() returns does not leak the lock', async (t) => {
  const { client, leases, free, intercept: meddle, sent } = await startWorld(t)
  for (let ticks = 0; ticks < 12; ticks++) {
    const abort = new AbortController()
    meddle(async ({ path }, go) => {
      const response = await go()
      if (path.endsWith('/acquire')) void inTicks(ticks, () => abort.abort())
      return response
    })
    try {
      // acquire() returned before the abort: the lock belongs to the caller.
      await (await client.acquire('any tick', { signal: abort.signal })).release()
    } catch (error) {
      t.match(error, { code: 'aborted' })
    }
    await free('any tick')
    t.equal(leases.held.length, 0)
  }
  t.ok(sent.length > 0)
})

async function inTicks(count: number, run: () => void): Promise<void> {
  for (let tick = 0; tick < count; tick++) await Promise.resolve()
  run()
}

t.test('release() throws lock_lost if another client had released the lock', async (t) => {
  const { client, member, intercept: meddle } = await startWorld(t)
  const steal = ({ name, token }: { name: string; token: number }) =>
    member.app.inject({ method: 'POST', url: `/v1/locks/${encodeURIComponent(name)}/release`, payload: { token } })
  const lock = await client.acquire('taken')
  await steal(lock)
  await t.rejects(lock.release(), { code: 'lock_lost', details: { endedBy: 'released' } })
  await lock.release()
  for (const waitMs of [1000, Infinity]) {
    const work = client.withLock('stolen', { waitMs }, async ({ lock }) => void (await steal(lock)))
    await t.rejects(work, { code: 'lock_lost' }, 'the work was not protected to its end')
  }

  const own = await client.acquire('own')
  let losses = 1
  meddle(async (request, go) => {
    const response = await go()
    return losses-- > 0 ? lost(request, go) : response
  })
  await own.release()
  t.equal(losses, -1, 'a repetition of the own release is no loss')
})

t.test(
  'after a restore at the same addresses, old locks are lost and new ones come from the new cluster',
  async (t) => {
    const { client, intercept: meddle } = await startWorld(t)
    let cluster = 'old'
    meddle(async (_, go) => ({ ...(await go()), cluster }))
    const lock = await client.acquire('before')
    const session = await client.session()
    const inSession = await session.acquire('in a session')
    cluster = 'restored'
    const next = await client.acquire('after')
    t.match(lock.signal.reason, { code: 'lock_lost' })
    t.match(inSession.signal.reason, { code: 'lock_lost' })
    next.assertHeld()
  },
)

t.test('a grant whose response arrived too late is released, and the acquire is retried', async (t) => {
  const { client, intercept: meddle, leases, holders } = await startWorld(t)
  let late = 2
  const expired = { status: 412, body: { code: 'token_stale', detail: 'expired' } }
  const tokens: unknown[] = []
  meddle(async ({ path }, go) => {
    const response = await go()
    if (path.endsWith('/renew')) return { ...response, ...expired }
    if (!path.endsWith('/acquire') || !isGrant(response.body)) return response
    tokens.push(response.body.token)
    // Simulate a response that took longer than its validity.
    return late-- > 0 ? { ...response, body: { ...response.body, validForMs: 1000 } } : response
  })
  const lock = await client.acquire('late', { waitMs: 5000 })
  t.equal(tokens.length, 3)
  t.equal(lock.token, tokens[2])
  t.equal(leases.all.length, 1, 'the late grants were never renewed')
  t.same(await holders('late'), ['tester'])
  lock.assertHeld()
})

t.test('a grant that looks expired is kept if a renewal succeeds', async (t) => {
  const { client, intercept: meddle, sent } = await startWorld(t)
  meddle(async ({ path }, go) => {
    const response = await go()
    return path.endsWith('/acquire') && isGrant(response.body)
      ? { ...response, body: { ...response.body, validForMs: 0 } }
      : response
  })
  const lock = await client.acquire('old', { waitMs: 1000 })
  t.ok(lock.remainingMs() > 20_000)
  t.same(sent, ['POST /v1/locks/old/acquire', 'POST /v1/locks/old/renew'])
})

t.test('if every grant comes too late, acquire() fails as lock_lost', async (t) => {
  const { client, intercept: meddle, leases, free } = await startWorld(t)
  meddle(async (_, go) => {
    const response = await go()
    return isGrant(response.body) ? { ...response, body: { ...response.body, validForMs: 0 } } : response
  })
  await t.rejects(client.acquire('too late', { waitMs: 0, timeoutMs: 50 }), { code: 'lock_lost' })
  meddle(null)
  await free('too late')
  t.equal(leases.all.length, 0)
})

function isGrant(body: unknown): body is { readonly token: number; readonly validForMs: number } {
  return typeof body === 'object' && body !== null && 'validForMs' in body && 'token' in body
}

t.test('tryAcquire() returns a free lock, and null if the lock is held', async (t) => {
  const { client, other } = await startWorld(t)
  const lock = await client.tryAcquire('tried')
  t.ok(lock)
  t.equal(await other().tryAcquire('tried'), null)
  t.equal(await other().tryAcquire('tried', { retry: { attempts: 3, minMs: 1, maxMs: 2 } }), null)
  await lock?.release()
  t.ok(await other().tryAcquire('tried'))
})

t.test('tryAcquire() with retries tries until the lock is free, with one call per try', async (t) => {
  const { client, other, sent, intercept: meddle } = await startWorld(t)
  const holder = await other().acquire('tried again')
  let tries = 0
  meddle(async ({ path }, go) => {
    if (path.endsWith('/acquire') && ++tries === 4) await holder.release()
    return go()
  })
  const before = sent.filter((call) => call.endsWith('/acquire')).length
  const lock = await client.tryAcquire('tried again', { retry: { attempts: 10, minMs: 1, maxMs: 3 } })
  t.ok(lock)
  t.equal(sent.filter((call) => call.endsWith('/acquire')).length - before, 4)
})

t.test('an abort ends the backoff between two attempts', async (t) => {
  const { client, other, intercept: meddle } = await startWorld(t)
  await other().acquire('pause')
  const abort = new AbortController()
  let tries = 0
  meddle(async (_, go) => {
    tries++
    const response = await go()
    setImmediate(() => abort.abort())
    return response
  })
  const retry = { attempts: 5, minMs: 1e9, maxMs: 1e9 }
  await t.rejects(client.tryAcquire('pause', { retry, signal: abort.signal }), { code: 'aborted' })
  t.equal(tries, 1)
})

t.test('invalid options are rejected before anything is sent', async (t) => {
  const { client, sent } = await startWorld(t)
  const wrong = { code: 'invalid_option' }
  await t.rejects(client.acquire(''), wrong)
  await t.rejects(client.acquire('..', { waitMs: Infinity }), wrong)
  await t.rejects(client.acquire('x', { waitMs: -1 }), wrong)
  await t.rejects(client.acquire('x', { waitMs: Number.NaN }), wrong)
  await t.rejects(client.acquire('x', { ttlMs: 999 }), wrong)
  await t.rejects(client.acquire('x', { metadata: { text: 'x'.repeat(5000) } }), wrong)
  await t.rejects(client.acquire('x', { timeoutMs: 0 }), wrong)
  await t.rejects(client.tryAcquire('x', { retry: { attempts: 0 } }), wrong)
  await t.rejects(client.tryAcquire('x', { retry: { attempts: 2, minMs: 5, maxMs: 1 } }), wrong)
  await t.rejects(
    client.withLock('x', { minHoldMs: -1 }, () => 1),
    wrong,
  )
  await t.rejects(client.session({ ttlMs: 1.5 }), wrong)
  t.throws(() => client.elect('x', { value: 1n }), wrong)
  t.throws(() => client.elect('.', {}), wrong)
  // Some other libraries take a TTL in this position: `acquire(name, ttl)`.
  for (const options of [30_000, null]) {
    await t.rejects(Reflect.apply(client.acquire, client, ['x', options]), wrong)
    await t.rejects(Reflect.apply(client.withLock, client, ['x', () => 1, options]), wrong)
    await t.rejects(Reflect.apply(client.session, client, [options]), wrong)
    t.throws(() => Reflect.apply(client.elect, client, ['x', options]), wrong)
    t.throws(() => Reflect.construct(LockClient, [options]), wrong)
  }
  t.same(sent, [])
})

t.test('an unknown option is rejected, with a suggestion if it looks like a known one', async (t) => {
  const { client, sent } = await startWorld(t)
  const wrong = (message: RegExp) => ({ code: 'invalid_option', message })
  await t.rejects(Reflect.apply(client.acquire, client, ['x', { ttl: 5000 }]), wrong(/^ttl: .*; did you mean ttlMs\?$/))
  await t.rejects(
    Reflect.apply(client.withLock, client, ['x', () => 1, { wait: 0 }]),
    wrong(/; did you mean waitMs\?$/),
  )
  await t.rejects(Reflect.apply(client.session, client, [{ retries: 3 }]), wrong(/^retries: there is no such option$/))
  t.throws(
    () => Reflect.construct(LockClient, [{ endpoints: ['http://a'], onlost: 'kill' }]),
    wrong(/; did you mean onLost\?$/),
  )
  t.same(sent, [])
  // Undefined options are allowed.
  t.ok(await client.tryAcquire('x', Object({ waitMs: undefined, wait: undefined })))
  const { signal, ttlMs }: { signal?: AbortSignal; ttlMs?: number } = {}
  t.equal(await client.withLock('handed on', () => 'as it came', { signal, ttlMs, onLost: undefined }), 'as it came')
})

t.test('isHoldfastError recognizes errors, and their code narrows their type', async (t) => {
  const { client } = await startWorld(t)
  const error: unknown = await client.acquire('').catch((error: unknown) => error)
  t.ok(error instanceof HoldfastError)
  t.ok(isHoldfastError(error) && error.code === 'invalid_option')
  t.match(inspect(error), /^HoldfastError: name: /)
})

t.test('one signal may serve many calls without a warning about leaked listeners', async (t) => {
  const { client } = await startWorld(t)
  const warnings: string[] = []
  const onWarning = ({ message }: Error): number => warnings.push(message)
  process.on('warning', onWarning)
  t.teardown(() => process.off('warning', onWarning))
  const { signal } = new AbortController()
  const names = Array.from({ length: 20 }, (_, number) => `lock ${number}`)
  const [lock] = await Promise.all(names.map((name) => client.acquire(name, { signal })))
  await Promise.all(names.map((name) => client.withLock(`${name} for work`, { signal }, () => {})))
  for (const name of names) client.elect(`${name} of an office`, { signal })
  for (const _ of names) lock?.signal.addEventListener('abort', () => {})
  // Node.js emits warnings in a later turn of the event loop.
  await new Promise((resolve) => setImmediate(resolve))
  t.same(warnings, [])
})

t.test('renewals start at the node that granted the lock, not at the first endpoint', async (t) => {
  const gone = 'http://gone.invalid:7101'
  const there = 'http://there.invalid:7101'
  const { client, leases, intercept: meddle } = await startWorld(t, { endpoints: [gone, there], followLeader: false })
  t.same(leases.options?.endpoints, [gone, there])
  meddle(({ endpoint }, go) =>
    endpoint === there ? go() : Promise.reject(new ExchangeError('refused', 'gone', { mayBeDone: false })),
  )
  await client.acquire('some')
  t.same(leases.options?.endpoints, [there, gone])
})
