import t from 'tap'
import { once } from 'node:events'
import { setImmediate as nextTurn } from 'node:timers/promises'
import type { LockSession } from '../../../../src/client/index.ts'
import { gate, startWorld } from '../../../support/client/client-world.ts'
import { collectGarbage } from '../../../support/collect-garbage.ts'

/** Starts work under the lock `x` that ignores its signal and runs until `finish` is called. */
async function startWork(session: LockSession) {
  const finished = gate()
  let result: Promise<string> = Promise.resolve('')
  const signal = await new Promise<AbortSignal>((started) => {
    result = session.withLock('x', async (held) => {
      started(held.signal)
      await finished.opened
      return 'done'
    })
  })
  return { signal, result, finish: finished.open }
}

t.test('withLock() holds the lock in the session, and releases only the lock when the work ends', async (t) => {
  const { client, holders, leases } = await startWorld(t)
  const session = await client.session({ owner: 'worker' })
  const holder = await session.withLock('x', { metadata: { step: 1 } }, async ({ token }) => {
    t.equal(leases.held.length, 1, 'the lock needs no renewal of its own')
    return (await client.inspect('x')).holders.find((each) => each.token === token)
  })
  t.match(holder, { session: session.id, owner: 'worker', metadata: { step: 1 } })
  t.same(await holders('x'), [])
  await t.rejects(
    session.withLock('x', () => Promise.reject(new TypeError('of the work'))),
    { name: 'TypeError' },
  )
  t.same(await holders('x'), [])
  await session.acquire('x')
  await t.rejects(
    session.withLock('x', () => t.fail('the lock is held'), { waitMs: 0 }),
    { code: 'lock_held' },
  )
})

t.test('withLocks() holds a multi-lock in the session, and closing waits for its work', async (t) => {
  const { client, holders } = await startWorld(t)
  const session = await client.session()
  const started = gate()
  const finished = gate()
  const result = session.withLocks(['x', 'y'], async ({ tokens: [x, y], signal }) => {
    started.open()
    await finished.opened
    t.match(signal.reason, { code: 'closed' })
    return x !== y
  })
  await started.opened
  const closing = session.close()
  for (const name of ['x', 'y']) t.match((await client.inspect(name)).holders, [{ session: session.id }])
  finished.open()
  t.equal(await result, true)
  await closing
  t.same([await holders('x'), await holders('y')], [[], []])
})

t.test("the caller's signal asks the work to stop, and does not affect the session", async (t) => {
  const session = await (await startWorld(t)).client.session()
  const abort = new AbortController()
  const stopped = session.withLock('x', { signal: abort.signal }, ({ signal }) => {
    abort.abort()
    signal.throwIfAborted()
  })
  await t.rejects(stopped, { code: 'aborted' })
  t.equal(session.signal.aborted, false)
})

t.test('if the session is lost during the work, withLock() rejects with lock_lost', async (t) => {
  const { client, leases } = await startWorld(t)
  const session = await client.session()
  const { signal, result, finish } = await startWork(session)
  leases.last.lose()
  t.match(signal.reason, { code: 'lock_lost' })
  await session.close()
  finish()
  await t.rejects(result, { code: 'lock_lost' })
})

for (const closed of ['session', 'client'] as const) {
  t.test(`closing the ${closed} keeps the lock until the work has ended`, async (t) => {
    const { client, other, holders, leases, member } = await startWorld(t)
    const session = await client.session()
    const { signal, result, finish } = await startWork(session)
    const closing = { session, client }[closed].close()
    t.equal(await other().tryAcquire('x', { retry: { attempts: 3, minMs: 5 } }), null)
    t.match(signal.reason, { code: 'closed' })
    t.match(leases.held, [{ isRunningOut: false }])
    await t.rejects(session.acquire('y'), { code: 'closed' })
    finish()
    t.equal(await result, 'done')
    await closing
    t.same(await holders('x'), [])
    t.same((await member.app.inject('/v1/sessions')).json().sessions, [])
    t.same(await client.close(), { unconfirmed: [] })
  })
}

t.test('if the work outlasts the close of its session, the session is left to expire', async (t) => {
  for (const [options, code] of [
    [{ timeoutMs: 10 }, 'closed'],
    [{ signal: AbortSignal.abort() }, 'aborted'],
  ] as const) {
    const { client, holders, leases } = await startWorld(t)
    const session = await client.session()
    const { result, finish } = await startWork(session)
    await t.rejects(session.close(options), { code })
    t.same(await holders('x'), ['tester'])
    t.match(leases.held, [{ isRunningOut: true }])
    finish()
    await result
    await session.close()
    t.same(await holders('x'), [], 'a later close succeeds')
  }
})

t.test('if the work outlasts the close of its client, the session is reported as unconfirmed', async (t) => {
  const { client, holders } = await startWorld(t)
  const session = await client.session()
  const { result, finish } = await startWork(session)
  t.same(await client.close({ timeoutMs: 10 }), { unconfirmed: [{ what: 'session', name: session.id }] })
  t.same(await holders('x'), ['tester'])
  finish()
  await result
})

t.test('closing a session neither waits for the work of another session nor gives it up', async (t) => {
  const { client, holders } = await startWorld(t)
  const bystander = await startWork(await client.session())
  const session = await client.session()
  const started = gate()
  const own = session.withLock('y', async ({ signal }) => {
    started.open()
    await once(signal, 'abort')
  })
  await started.opened
  t.same(await session.close({ timeoutMs: 5000 }), { unconfirmed: [] })
  await own
  t.equal(bystander.signal.aborted, false)
  bystander.finish()
  t.equal(await bystander.result, 'done')
  t.same(await holders('x'), [], 'the lock of work that was given up would be left to expire')
})

t.test('an open session does not keep the locks of finished work in memory', async (t) => {
  const { client } = await startWorld(t)
  const session = await client.session()
  const released = await session.withLock('x', ({ lock }) => new WeakRef(lock))
  await nextTurn()
  collectGarbage()
  t.equal(released.deref(), undefined)
  t.same(await session.close(), { unconfirmed: [] })
})
