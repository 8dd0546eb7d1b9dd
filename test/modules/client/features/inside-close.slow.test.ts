// Tests a `close` from code that has the context of running work without being part of it, as a process-wide handler
// may have. Such code exits the process when the call resolves.
import t from 'tap'
import type { Test } from 'tap'
import { AsyncLocalStorage } from 'node:async_hooks'
import { once } from 'node:events'
import type { CallOptions, ClientWork, CloseResult, LockClient } from '../../../../src/client/index.ts'
import { TestCluster } from '../../../../src/testing/index.ts'
import { slowWork } from './job-fixture.ts'

const cluster = await TestCluster.start({ time: 'virtual', nodes: 1 })
t.teardown(() => cluster.stop())

const observer = cluster.client()
const clean = { unconfirmed: [] }

type Work = (held: { readonly signal: AbortSignal }) => Promise<unknown>

/** A client or a session. */
interface Closable {
  readonly id?: string
  readonly closed: Promise<CloseResult>
  close(options?: CallOptions): Promise<CloseResult>
  lead(name: string, work: Work): Promise<void>
  withLock(name: string, work: ClientWork<unknown>): Promise<unknown>
}

const untilAborted: Work = ({ signal }) => once(signal, 'abort')

function setUp(t: Test) {
  const emitted = t.capture(process, 'emitWarning')
  const name = t.name.replaceAll(/\W+/g, '-')
  const warnings = () => emitted().map(({ args }) => String(args[0]).replaceAll(name, 'L'))
  const isHeld = async (lock = name) => (await observer.inspect(lock)).holders.length > 0
  return { client: cluster.client({ ttlMs: 3000 }), name, warnings, isHeld }
}

/** Starts the work, and resolves to a function that calls a handler in the context of that work. */
async function inheritFrom(start: (work: Work) => unknown, work: Work) {
  const context = Promise.withResolvers<ReturnType<typeof AsyncLocalStorage.snapshot>>()
  start((held) => {
    context.resolve(AsyncLocalStorage.snapshot())
    return work(held)
  })
  return cluster.until(context.promise)
}

function track(closing: Promise<CloseResult>): { result: CloseResult | null } {
  const state: { result: CloseResult | null } = { result: null }
  void closing.then((result) => (state.result = result))
  return state
}

const closables: Record<string, (client: LockClient) => Promise<Closable>> = {
  client: async (client) => client,
  session: (client) => client.session(),
}

for (const [kind, open] of Object.entries(closables)) {
  const listed = (target: Closable, ...locks: string[]): CloseResult => ({
    unconfirmed: [
      ...locks.map((name) => ({ what: 'lock', name }) as const),
      ...(target.id !== undefined ? [{ what: 'session', name: target.id } as const] : []),
    ],
  })

  t.test(`a handler that closes a ${kind} waits for all its work`, async (t) => {
    const { client, name, warnings, isHeld } = setUp(t)
    const target = await open(client)
    const transfer = slowWork()
    const working = target.withLock(name, transfer.work)
    const handle = await inheritFrom((work) => target.lead(`${name}/leader`, work), untilAborted)
    const closing = handle(() => target.close())
    const state = track(closing)
    await cluster.advance(14_900)
    t.same([state.result, await isHeld()], [null, true])
    transfer.finish()
    await working
    t.same(await cluster.until(closing), clean)
    t.same([await isHeld(), await isHeld(`${name}/leader`), warnings()], [false, false, []])
  })

  t.test(`a handler that closes a ${kind} is told after 15 s what is held, and closing continues`, async (t) => {
    const { client, name, warnings, isHeld } = setUp(t)
    const target = await open(client)
    const blocked = slowWork()
    const handle = await inheritFrom((work) => target.withLock(name, work), blocked.work)
    const call = track(handle(() => target.close()))
    const end = track(handle(() => target.closed))
    await cluster.advance(15_000)
    t.same(call.result, listed(target, name))
    t.match(warnings(), [/^close\(\) returns before .* has closed, and it still holds lock L\. /])
    await cluster.advance(30_000)
    t.same([end.result, await isHeld()], [null, true])
    blocked.finish()
    t.same(await cluster.until(target.closed), clean)
    t.same([await isHeld(), warnings()], [false, []])
  })

  t.test(`a handler that closes a ${kind} with a limit returns at that limit`, async (t) => {
    const { client, name, warnings, isHeld } = setUp(t)
    const target = await open(client)
    const blocked = slowWork()
    const handle = await inheritFrom((work) => target.withLock(name, work), blocked.work)
    const call = track(handle(() => target.close({ timeoutMs: 1000 })))
    await cluster.advance(900)
    t.equal(call.result, null)
    await cluster.advance(200)
    t.same([call.result, warnings().length], [listed(target, name), 1])
    await cluster.advance(10_000)
    t.equal(await isHeld(), true, 'the limit spares the work whose context the call has')
    blocked.finish()
    t.same(await cluster.until(target.closed), clean)
  })

  t.test(`work that closes its ${kind} without awaiting the call is not delayed`, async (t) => {
    const { client, name, warnings, isHeld } = setUp(t)
    const target = await open(client)
    const from = cluster.now()
    await target.withLock(name, () => void target.close())
    t.same(await target.closed, clean)
    t.same([cluster.now() - from, await isHeld(), warnings()], [0, false, []])
  })

  t.test(`the promise closed does not close a ${kind}`, async (t) => {
    const { client, name } = setUp(t)
    const target = await open(client)
    const end = track(target.closed)
    await target.withLock(name, () => {})
    t.equal(end.result, null)
    await client.close()
    t.same(await target.closed, clean)
  })
}

t.test('a handler with the context of a scheduled run waits for its drain', async (t) => {
  const { client, name, isHeld } = setUp(t)
  const handle = await inheritFrom(
    (work) => client.schedule(name, '@every 2s', work),
    () => cluster.sleep(5000),
  )
  t.same(await cluster.until(handle(() => client.close())), clean)
  t.equal(await isHeld(), false)
  t.match((await observer.runs(name))[0], { state: 'done' })
})

t.test("a handler's limit lets an interrupted run stop before the call returns", async (t) => {
  const { client, name, isHeld } = setUp(t)
  const blocked = slowWork()
  const windDown: Work = (held) => untilAborted(held).then(() => cluster.sleep(500))
  await inheritFrom((work) => client.schedule(`${name}/job`, '@every 2s', work), windDown)
  const handle = await inheritFrom((work) => client.withLock(name, work), blocked.work)
  t.same(await cluster.until(handle(() => client.close({ timeoutMs: 1000 }))), {
    unconfirmed: [{ what: 'lock', name }],
  })
  t.equal(await isHeld(`${name}/job`), false)
  blocked.finish()
  await cluster.until(client.closed)
})

t.test('work that closes its session during an outage gets a result instead of a rejection', async (t) => {
  const { name } = setUp(t)
  const client = cluster.client({ ttlMs: 60_000, timeoutMs: 1000 })
  const session = await client.session()
  const handle = await inheritFrom((work) => session.withLock(name, work).catch(() => {}), untilAborted)
  await using _outage = cluster.partition([client])
  const unconfirmed = [{ what: 'session', name: session.id }]
  t.same(await cluster.until(handle(() => session.close())), { unconfirmed })
  t.same(await session.closed, { unconfirmed })
})

t.test('the promise closed lists a session that is left to expire', async (t) => {
  const { client, name } = setUp(t)
  const blocked = slowWork()
  const session = await client.session()
  await inheritFrom((work) => session.withLock(name, work), blocked.work)
  await t.rejects(cluster.until(session.close({ timeoutMs: 100 })), { code: 'closed' })
  t.same(await session.closed, { unconfirmed: [{ what: 'session', name: session.id }] })
  blocked.finish()
})

t.test('close inside work returns although nothing advances virtual time', async (t) => {
  const { client, name } = setUp(t)
  t.same(await client.withLock(name, () => client.close()), { unconfirmed: [{ what: 'lock', name }] })
})
