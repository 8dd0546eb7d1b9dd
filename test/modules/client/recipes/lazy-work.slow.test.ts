// Tests work that returns a generator, an iterator helper or an observable.
import t from 'tap'
import type { Test } from 'tap'
import { EventEmitter } from 'node:events'
import { Readable } from 'node:stream'
import { TestCluster } from '../../../../src/testing/index.ts'
import type { WorkMethod } from '../../../../src/client/recipes/lazy-work.ts'

const warnings = t.capture(process, 'emitWarning')

function* rows(): Generator<string> {
  yield 'row'
}

async function* pages(): AsyncGenerator<string> {
  yield 'page'
}

/** Has the members by which RxJS marks an observable. test/integrations/applications tests RxJS itself. */
class Observable {
  subscribe(): void {
    throw new Error('the client must not subscribe')
  }

  '@@observable'(): this {
    return this
  }
}

async function startCluster(t: Test): Promise<TestCluster> {
  const cluster = await TestCluster.start({ time: 'virtual', nodes: 1 })
  t.teardown(() => cluster.stop())
  return cluster
}

function rethrow(error: unknown): never {
  throw error
}

/** Passes the work to a method, and rejects with the first error that the method reports. */
type Call = (cluster: TestCluster, name: string, work: () => unknown) => Promise<unknown>

const calls: Readonly<Record<WorkMethod, Call>> = {
  withLock: (cluster, name, work) => cluster.client().withLock(name, work),
  withLocks: (cluster, name, work) => cluster.client().withLocks([name, 'other'], work),
  'session.withLock': async (cluster, name, work) => (await cluster.client().session()).withLock(name, work),
  lead: (cluster, name, work) => cluster.client().lead(name, work, { onError: rethrow }),
  runInSession: (cluster, member, work) => cluster.client().runInSession(work, { member, onError: rethrow }),
  async tryWithLock(cluster, name, work) {
    const outcome = await cluster.client().tryWithLock(name, work)
    return outcome.ran && outcome.result
  },
  async once(cluster, name, work) {
    const outcome = await cluster.client().once(name, 'first', work)
    return outcome.ran && outcome.result
  },
  async schedule(cluster, name, work) {
    const errors: unknown[] = []
    await using _schedule = cluster.client().schedule(name, '@every 4s', work, { onError: (e) => errors.push(e) })
    await cluster.advance(5000)
    errors.forEach(rethrow)
  },
  async partitions(cluster, name, work) {
    const errors: unknown[] = []
    const worker = cluster.client().partitions(name, 1, work, { onError: (error) => errors.push(error) })
    await cluster.advance(5000)
    await cluster.until(worker.stop())
    errors.forEach(rethrow)
  },
}

const touched: PropertyKey[] = []
/** Like a strict mock, it objects to any use. Every promise reads `then` of its value. */
const strictProxy = new Proxy(
  {},
  {
    get: (_, key) => void (key === 'then' || touched.push(key)),
    has: (_, key) => touched.push(key) > 0,
    getOwnPropertyDescriptor: (_, key) => void touched.push(key),
    getPrototypeOf: () => (touched.push('prototype'), null),
  },
)

const ordinaryResults: Readonly<Record<string, () => unknown>> = {
  nothing: () => {},
  null: () => null,
  string: () => 'row',
  array: () => [...rows()],
  'array iterator': () => ['row'].values(),
  promise: () => Promise.resolve(['row']),
  'object without a prototype': () => Object.create(null),
  // oxlint-disable-next-line unicorn/no-thenable -- Query builders are thenables.
  'query builder': () => Object.assign(new Observable(), { then: (resolve: (value: string[]) => void) => resolve([]) }),
  stream: () => Readable.from(pages()),
  'web stream': () => new ReadableStream(),
  'message broker': () => Object.assign(new EventEmitter(), { subscribe() {}, pipe() {} }),
  'mock with every method': () => new Proxy({}, { get: (_, key) => (key === 'then' ? undefined : () => {}) }),
  'strict mock': () => strictProxy,
  'heir of a strict mock': () => Object.create(strictProxy),
  getter: () => Object.defineProperty({}, '@@observable', { get: () => touched.push('getter') }),
}

t.test('ordinary results are accepted, and the client runs none of their code', async (t) => {
  const cluster = await startCluster(t)
  for (const [kind, work] of Object.entries(ordinaryResults)) {
    await calls.withLock(cluster, kind, work)
    t.same(warnings(), [], kind)
  }
  for (const [method, call] of Object.entries(calls)) await call(cluster, method, () => strictProxy)
  t.same({ warnings: warnings(), touched }, { warnings: [], touched: [] })
})

const service = { rows, pages }
const generatorFunctions = { sync: rows, async: pages, bound: service.pages.bind(service) }

for (const [kind, work] of Object.entries(generatorFunctions))
  t.test(`a scheduled generator function (${kind}) fails its run, and says why`, async (t) => {
    const cluster = await startCluster(t)
    const client = cluster.client()
    const errors: unknown[] = []
    cluster.setDate('2026-12-24T02:29:50Z')
    client.schedule('report', '30 2 * * *', work, { maxAttempts: 1, onError: (error) => errors.push(error) })
    await cluster.advance(60_000)
    t.match(errors[0], { code: 'invalid_option', message: /returned a generator.*inside an async function/ })
    t.match(await client.runs('report'), [{ state: 'given_up', failures: [{ cause: /returned a generator/ }] }])
    t.same(warnings(), [])
  })

for (const [method, call] of Object.entries(calls))
  t.test(`work of ${method} that returns a lazy result fails, and its lock is released`, async (t) => {
    const cluster = await startCluster(t)
    const observer = cluster.client()
    for (const [number, create] of [rows, pages, () => rows().map(String), () => new Observable()].entries()) {
      const name = `export-${number}`
      const message = new RegExp(
        `the work of ${method}\\(\\) for ${name}\\S* returned an? (generator|lazy iterator|observable), which`,
      )
      await t.rejects(
        call(cluster, name, async () => create()),
        { code: 'invalid_option', message },
      )
      t.same((await observer.inspect(name)).holders, [])
      if (['once', 'schedule'].includes(method)) t.match((await observer.runs(name)).at(-1), { state: 'failed' })
    }
  })
