// Tests that closing a client or a session never hands a lock over while its holder may still be working.
import t from 'tap'
import type { Test } from 'tap'
import { once } from 'node:events'
import { isDeepStrictEqual } from 'node:util'
import type { CloseResult, Election, Lock, LockClient } from '../../../../src/client/index.ts'
import { TestCluster } from '../../../../src/testing/index.ts'
import { slowWork } from './job-fixture.ts'

const cluster = await TestCluster.start({ time: 'virtual', nodes: 1 })
t.teardown(() => cluster.stop())

const observer = cluster.client()
const ttlMs = 3000
const clean = { unconfirmed: [] }

/** Creates a client, and a lock name of the test's own. */
function setUp(t: Test) {
  const emitted = t.capture(process, 'emitWarning')
  const name = t.name.replaceAll(/\W+/g, '-')
  const warnings = () => emitted().map(({ args }) => String(args[0]).replaceAll(name, 'L'))
  const isHeld = async (lock = name) => (await observer.inspect(lock)).holders.length > 0
  return { client: cluster.client({ ttlMs }), name, warnings, isHeld }
}

function track(promise: Promise<unknown>): { isSettled: boolean } {
  const state = { isSettled: false }
  const settle = () => (state.isSettled = true)
  promise.then(settle, settle)
  return state
}

type Work = (held: { readonly signal: AbortSignal }) => Promise<unknown>

/** Each form of work. A partition's lock has a suffix. */
const workForms: Record<string, (client: LockClient, name: string, work: Work) => unknown> = {
  withLock: (client, name, work) => client.withLock(name, work),
  withLocks: (client, name, work) => client.withLocks([name], work),
  'session.withLock': async (client, name, work) => (await client.session()).withLock(name, work),
  once: (client, name, work) => client.once(name, 'only', work).catch(() => {}),
  lead: (client, name, work) => client.lead(name, work),
  elect: (client, name, work) => client.elect(name, { onElected: work }),
  partitions: (client, name, work) => client.partitions(name, 1, work),
}

for (const [form, start] of Object.entries(workForms)) {
  const suffix = form === 'partitions' ? '/partitions/0' : ''

  t.test(`close waits for the work of ${form} without a limit, and says so once`, async (t) => {
    const { client, name, warnings, isHeld } = setUp(t)
    const { work, finish } = slowWork()
    const signals: AbortSignal[] = []
    start(client, name, ({ signal }) => (signals.push(signal), work()))
    await cluster.advance(4000)
    const closed = client.close()
    const state = track(closed)
    await cluster.advance(14_900)
    t.same([signals[0]?.reason.code, warnings()], ['closed', []])
    await cluster.advance(100 + 2 * ttlMs)
    t.same([state.isSettled, await isHeld(name + suffix)], [false, true])
    t.match(warnings(), [`close() has waited 15 s for the work under lock L${suffix}, and keeps renewing`])
    finish()
    t.same(await cluster.until(closed), clean)
    t.equal(await isHeld(name + suffix), false)
  })

  t.test(`close inside the work of ${form} returns, and the lock is kept until the work ends`, async (t) => {
    const { client, name, warnings, isHeld } = setUp(t)
    const { work, finish } = slowWork()
    const results: CloseResult[] = []
    start(client, name, async () => {
      await cluster.sleep(100)
      results.push(await client.close({ timeoutMs: 1000 }))
      await work()
    })
    await cluster.advance(4 * ttlMs)
    const held = { what: 'lock', name: name + suffix }
    t.same([results.length, await isHeld(name + suffix)], [1, true])
    t.ok(results[0]?.unconfirmed.some((each) => isDeepStrictEqual(each, held)))
    t.match(warnings(), ['close() returns before the client has closed'])
    const closed = client.close()
    const state = track(closed)
    await cluster.advance(100)
    t.equal(state.isSettled, false, 'a call from outside waits')
    finish()
    t.same(await cluster.until(closed), clean)
    t.same([await isHeld(name + suffix), warnings()], [false, []])
  })
}

t.test('close inside nested work returns although other work waits for the caller', async (t) => {
  const { client, name } = setUp(t)
  const closeSoon = () => cluster.sleep(100).then(() => client.close())
  const closing = client.withLock(`${name}/outer`, () => client.withLock(`${name}/inner`, closeSoon))
  const { unconfirmed } = await cluster.until(client.withLock(`${name}/other`, () => closing))
  t.same(unconfirmed.map((each) => each.name).toSorted(), [`${name}/inner`, `${name}/other`, `${name}/outer`])
})

t.test('close inside the work of another client waits like any other', async (t) => {
  const { client, name, isHeld } = setUp(t)
  const working = client.withLock(name, () => cluster.sleep(5000))
  await cluster.advance(100)
  await cluster.until(observer.withLock(`${name}/other`, () => client.close()))
  t.equal(await isHeld(), false)
  await working
})

t.test('close from a callback that finished work has left behind waits like any other', async (t) => {
  const { client, name } = setUp(t)
  const { work, finish } = slowWork()
  const working = client.withLock(name, work)
  const { closed } = await client.withLock(`${name}/early`, () => ({
    closed: cluster.sleep(100).then(() => client.close()),
  }))
  const state = track(closed)
  await cluster.advance(1000)
  t.equal(state.isSettled, false)
  finish()
  await Promise.all([working, closed])
})

t.test('the limit of a second close applies to the close in progress', async (t) => {
  const { client, name, warnings, isHeld } = setUp(t)
  const { work, finish } = slowWork()
  const working = client.withLock(name, work)
  await cluster.advance(100)
  const first = client.close()
  await cluster.advance(1000)
  t.same(await cluster.until(client.close({ timeoutMs: 500 })), { unconfirmed: [{ what: 'lock', name }] })
  await first
  t.match(warnings(), ['lock L is left to expire, because its work was still running'])
  t.equal(await isHeld(), true)
  finish()
  await working
})

t.test('close waits for work that has lost its lock for only the timeout', async (t) => {
  const { client, name, warnings } = setUp(t)
  void client.withLock(name, () => new Promise(() => {}))
  await cluster.advance(100)
  await cluster.loseLock(name)
  t.same(await cluster.until(client.close()), clean)
  t.same(warnings(), [])
})

type Held = Pick<Lock, 'signal' | 'release'>

const manualForms: Record<string, (client: LockClient, name: string) => Promise<Held>> = {
  acquire: (client, name) => client.acquire(name),
  'acquire with a long wait': (client, name) => client.acquire(name, { waitMs: Infinity }),
  acquireAll: (client, name) => client.acquireAll([name]),
  'session.acquire': async (client, name) => (await client.session()).acquire(name),
  async 'a session that its holder closes'(client, name) {
    const session = await client.session()
    await session.acquire(name)
    return { signal: session.signal, release: () => session.close() }
  },
  async elect(client, name) {
    const election = client.elect(name)
    return { signal: (await election.elected()).signal, release: () => election.resign() }
  },
}

for (const [form, acquire] of Object.entries(manualForms)) {
  t.test(`close signals the holder of ${form}, and renews until its release`, async (t) => {
    const { client, name, warnings, isHeld } = setUp(t)
    const held = await acquire(client, name)
    const closed = client.close()
    await cluster.advance(3 * ttlMs)
    t.same([held.signal.reason.code, await isHeld()], ['closed', true])
    await held.release()
    t.same([await closed, await isHeld(), warnings()], [clean, false, []])
  })

  t.test(`close leaves a forgotten lock of ${form} to expire`, async (t) => {
    const { client, name, warnings, isHeld } = setUp(t)
    const held = await acquire(client, name)
    const from = cluster.now()
    t.equal((await cluster.until(client.close())).unconfirmed.length, 1)
    t.equal(cluster.now() - from, 15_000)
    t.match(warnings(), ['close() leaves lock L to expire, because its holder did not release it'])
    await held.release()
    t.equal(await isHeld(), true, 'a closed client sends nothing')
    await cluster.advance(ttlMs + 1000)
    t.equal(await isHeld(), false)
  })
}

t.test('a lock that running work acquired by hand is renewed for as long as that work runs', async (t) => {
  const { client, name, isHeld } = setUp(t)
  const { work, finish } = slowWork()
  const working = client.withLock(`${name}/outer`, async () => {
    await using _lock = await client.acquire(name)
    await work()
  })
  await cluster.advance(100)
  const closed = client.close()
  await cluster.advance(15_000 + 2 * ttlMs)
  t.equal(await isHeld(), true)
  finish()
  await working
  t.same(await closed, clean)
})

t.test('the wait for a forgotten lock is bounded even if calls have no timeout', async (t) => {
  const { name } = setUp(t)
  const client = cluster.client({ timeoutMs: Infinity })
  await client.acquire(name)
  t.same(await cluster.until(client.close()), { unconfirmed: [{ what: 'lock', name }] })
})

t.test('a closed client rejects the completion of a run, which it cannot record', async (t) => {
  const { client, name } = setUp(t)
  const lock = await client.acquire(name, { once: 'only' })
  await cluster.until(client.close({ timeoutMs: 100 }))
  await t.rejects(lock.release({ outcome: 'done' }), { code: 'closed' })
})

t.test('a warning names at most five locks', async (t) => {
  const { client, name, warnings } = setUp(t)
  await client.acquireAll([1, 2, 3, 4, 5, 6, 7].map((number) => name + number))
  await cluster.until(client.close({ timeoutMs: 100 }))
  t.match(warnings(), [
    'leaves lock L1, lock L2, lock L3, lock L4, lock L5 and 2 more to expire, because their holders',
  ])
})

t.test('a session that is disposed of waits for its work, and then releases all its locks', async (t) => {
  const { client, name, warnings, isHeld } = setUp(t)
  const { work, finish } = slowWork()
  const session = await client.session()
  await session.acquire(name)
  const working = session.withLock(`${name}/work`, work)
  await cluster.advance(100)
  const closed = session[Symbol.asyncDispose]()
  await cluster.advance(15_000 + 2 * ttlMs)
  t.same([await isHeld(), await isHeld(`${name}/work`)], [true, true])
  t.match(warnings(), ['close() has waited 15 s for the work under lock L/work,'])
  finish()
  await Promise.all([working, closed])
  t.same([await isHeld(), await isHeld(`${name}/work`)], [false, false])
})

t.test('a session that its own work closes ends after that work', async (t) => {
  const { client, name, isHeld } = setUp(t)
  const session = await client.session()
  await session.acquire(name)
  const working = session.withLock(`${name}/work`, async () => {
    await session.close()
    t.same([await isHeld(), await isHeld(`${name}/work`)], [true, true])
  })
  await cluster.until(working)
  await cluster.advance(10)
  t.equal(await isHeld(), false)
})

const resignations: Record<string, (election: Election, abort: AbortController) => unknown> = {
  resign: (election) => election.resign(),
  'the disposal of an election': (election) => election[Symbol.asyncDispose](),
  'the signal of an election': (_election, abort) => abort.abort(),
}

for (const [form, resign] of Object.entries(resignations))
  t.test(`${form} hands over only when onElected has returned`, async (t) => {
    const { client, name, warnings, isHeld } = setUp(t)
    const { work, finish } = slowWork()
    const abort = new AbortController()
    const election = client.elect(name, { onElected: work, signal: abort.signal })
    const { signal } = await election.elected()
    const resigned = resign(election, abort)
    await cluster.advance(15_000 + 2 * ttlMs)
    t.same([signal.aborted, election.office, await isHeld()], [true, null, true])
    t.match(warnings(), ['resign() has waited 15 s for the work under lock L,'])
    const closed = client.close()
    finish()
    await resigned
    t.same([await closed, await isHeld()], [clean, false])
  })

t.test('resign with a limit leaves the term of running work to expire', async (t) => {
  const { client, name, warnings, isHeld } = setUp(t)
  const { work, finish } = slowWork()
  const election = client.elect(name, { onElected: work })
  await election.elected()
  await t.rejects(cluster.until(election.resign({ timeoutMs: 500 })), { code: 'closed', message: /left to expire/ })
  t.equal(await isHeld(), true)
  t.match(warnings(), ['lock L is left to expire, because its work was still running when resign() stopped waiting'])
  await cluster.advance(2 * ttlMs)
  t.equal(await isHeld(), false)
  finish()
})

t.test('a leader that resigns inside onElected hands over at once', async (t) => {
  const { client, name, isHeld } = setUp(t)
  const { work, finish } = slowWork()
  const election: Election = client.elect(name, { onElected: () => election.resign().then(work) })
  await election.elected()
  await cluster.advance(100)
  t.equal(await isHeld(), false)
  finish()
})

t.test('the teardown of a test that forgot a release', async (t) => {
  await t.test('close returns although nothing advances virtual time', async (t) => {
    const { client, name, warnings } = setUp(t)
    await client.acquire(name)
    t.same(await client.close(), { unconfirmed: [{ what: 'lock', name }] })
    t.match(warnings(), ['close() leaves lock L to expire'])
  })

  await t.test('stop neither waits nor warns, and interrupts a scheduled run', async (t) => {
    const { warnings } = setUp(t)
    const own = await TestCluster.start({ time: 'virtual', nodes: 1 })
    const client = own.client()
    let isInterrupted = false
    await client.acquire('forgotten')
    client.schedule('job', '@every 2s', ({ signal }) => once(signal, 'abort').then(() => (isInterrupted = true)))
    await own.advance(3000)
    const from = own.now()
    await own.stop()
    t.same([own.now() - from, isInterrupted, warnings()], [0, true, []])
  })
})
