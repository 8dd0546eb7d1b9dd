// One identity exhausts each resource in turn, while another keeps acquiring. Floods go straight to the service, as from
// any transport, because as many calls over HTTP would take too long.
import t from 'tap'
import type { Test } from 'tap'
import { once } from 'node:events'
import { Agent, request } from 'node:http'
import { connect } from 'node:net'
import type { AddressInfo } from 'node:net'
import { PassThrough } from 'node:stream'
import { createKey } from '../../../src/access/access-keys.ts'
import { Access } from '../../../src/access/access.ts'
import type { AccessMode } from '../../../src/access/flags.ts'
import type { ProblemDetails } from '../../../src/api/problem.ts'
import { buildServer } from '../../../src/http/server.ts'
import { defaultLimits } from '../../../src/lockfsm/state/state.ts'
import { since } from '../../../src/lockfsm/state/version.ts'
import type { AuditEvent } from '../../../src/service/auth/audit.ts'
import type { Caller } from '../../../src/service/auth/authorizer.ts'
import type { ProblemError } from '../../../src/service/core/rejections.ts'
import type { Keys } from '../../../src/service/redis/key-transaction.ts'
import * as operations from '../../../src/service/operations/index.ts'
import type { Operation } from '../../../src/service/operations/operation.ts'
import { Service } from '../../../src/service/service.ts'
import { createLog } from '../../../src/telemetry/log.ts'
import { ask, eventually, lockPath } from '../../support/http/calling.ts'
import { createNode } from '../../support/http/one-member.ts'
import { keyServiceOf } from '../../support/key-service.ts'

t.setTimeout(120_000)

const permissions = {
  hog: { hold: ['hog/'], operate: ['hog/'] },
  revoked: { hold: ['revoked/'] },
  other: { hold: ['other/'], operate: ['other/'] },
  admin: { administer: true },
}
type Name = keyof typeof permissions
type Sender = Name | 'anonymous'
const keys = { hog: createKey(), revoked: createKey(), other: createKey(), admin: createKey() }
const identities = Object.fromEntries(
  Object.entries(keys).map(([name, { id, sha256 }]) => [
    name,
    { ...permissions[name as Name], keys: [{ id, sha256, revoked: name === 'revoked' }] },
  ]),
)

type Parts = { params?: object; query?: object; body?: object }
/** Null for a call that succeeded, was queued or opened a stream. */
type Problem = ProblemDetails | null

async function start(
  t: Test,
  { mode = 'require' as AccessMode, rememberedMax = 2_000_000, tableBytes = 2 ** 31 } = {},
) {
  const node = createNode({ ...defaultLimits, rememberedMax }, { tableBytes })
  const access = new Access(mode, { identities }, { directory: '.', now: Date.now, report: () => {} })
  const audited: (AuditEvent & { count?: number })[] = []
  const log = createLog('n1', 'silent')
  const warnings = t.capture(log, 'warn')
  const service = new Service(node, { log, access, clientsMax: 40, audit: (line) => audited.push(JSON.parse(line)) })
  const app = await buildServer(service, { allowedOrigins: [] })
  await app.listen({ host: '127.0.0.1', port: 0 })
  node.start()
  t.teardown(async () => {
    await new Promise<void>((resolve) => node.stop(resolve))
    app.server.closeAllConnections()
    await app.close()
  })
  await eventually(() =>
    (node.replica?.table.version ?? 0) >= since.quotas && node.replica?.table.memoryLimit ? true : null,
  )

  const callers = new Map<string, Caller>()
  for (const [name, { key }] of Object.entries(keys))
    service.authorizer.identify(`Bearer ${key}`, null, (caller) => callers.set(name, caller))
  service.authorizer.identify(undefined, null, (caller) => callers.set('anonymous', caller))
  const disconnects: (() => void)[] = []
  const run = (name: Sender, operation: Operation, parts: Parts) =>
    new Promise<Problem>((resolve, fail) => {
      const input = { params: {}, query: {}, body: {}, ...parts }
      service.run(operation, callers.get(name) as Caller, input, {
        isOpen: true,
        hasFailed: false,
        whenGone: (gone) => void disconnects.push(gone),
        queued: () => resolve(null),
        respond: (result) => resolve('problem' in result ? result.problem : null),
        fail,
        openStream: () => {
          resolve(null)
          return { isFull: false, whenDrained: () => {}, send: () => {}, end: () => {} }
        },
      })
    })
  const transact = (name: Name, body: (keys: Keys) => unknown) =>
    new Promise<Problem>((resolve) => {
      keyServiceOf(service).transact(callers.get(name) as Caller, { owner: null }, body, (result) =>
        resolve(result.kind === 'failed' ? (result.error as ProblemError).problem : null),
      )
    })
  const http = (name: Name, method: 'GET' | 'POST', url: string, body?: object) =>
    ask(app, { method, url, body, headers: { authorization: `Bearer ${keys[name].key}` } })

  let acquired = 0
  /** The other identity acquires a lock of its own, waits for it, runs a job and listens. */
  const otherWorks = async (): Promise<void> => {
    const lock = `other/${++acquired}`
    const params = { lock }
    const problems = [
      await run('other', operations.acquireLock, { params, body: { once: 'run' } }),
      await run('other', operations.acquireLock, { params, body: { waitMs: 60_000 } }),
      await run('other', operations.listen, { query: params }),
      await run('other', operations.breakLock, { params }),
    ]
    const [problem = null] = problems.filter((each) => each !== null)
    if (problem !== null) throw new Error(`the other identity was rejected: ${problem.detail}`)
  }
  /** Sends batches of calls until one is rejected, and lets the other identity work after each batch. */
  const exhaust = async (batch: number, send: (count: number) => Promise<Problem>) => {
    for (let count = 0; count < 110_000; count += batch) {
      const problems = await Promise.all(Array.from({ length: batch }, (_, at) => send(count + at)))
      await otherWorks()
      const problem = problems.find((each) => each !== null)
      if (problem !== undefined) return problem
    }
    throw new Error('nothing was rejected')
  }
  const { port } = app.server.address() as AddressInfo
  const disconnectAll = () => disconnects.splice(0).forEach((gone) => gone())
  /** Charges all but `free` of a pool to a third identity, so that a flood can be small. */
  const prefill = (resource: keyof typeof service.quotas.pools, free: number) => {
    const pool = service.quotas.pools[resource]
    while (pool.total < pool.max - free) pool.add('third', 1)
  }
  return {
    node,
    service,
    callers,
    prefill,
    transact,
    port,
    audited,
    warnings,
    run,
    http,
    otherWorks,
    exhaust,
    disconnectAll,
  }
}

const acquire = (lock: string, body: object = {}) => [operations.acquireLock, { params: { lock }, body }] as const
const cancel = (lock: string, count: number) =>
  [operations.cancelRequest, { params: { lock, requestId: String(count).padStart(16, '0') } }] as const
const overQuota = (limit: string) => ({ code: 'quota_exceeded', limit, identity: 'hog' })
const overloaded = (what: string) => ({ code: 'overloaded', detail: new RegExp(`hog has .* quota of \\d+ ${what}`) })

t.test('memory, and the usage shows who has it', async (t) => {
  const { run, http, exhaust } = await start(t, { tableBytes: 4 * 2 ** 20 })
  const { token } = (await http('hog', 'POST', lockPath('hog/x', 'acquire'), {})).body
  t.match(await exhaust(100, () => run('hog', ...acquire('hog/x', { waitMs: 60_000 }))), overQuota('memory'))
  t.equal((await http('hog', 'POST', lockPath('hog/x', 'renew'), { token })).status, 200)

  const usageFor = async (name: Name, path: string) =>
    (await http(name, 'GET', path)).body['usage'] as Record<string, string | number>[]
  const memory = (await usageFor('hog', '/v1/access')).find(({ resource }) => resource === 'memory')
  t.ok(Number(memory?.['used']) >= Number(memory?.['quota']))
  const namesFor = async (name: Name) => [...new Set((await usageFor(name, '/v1/usage')).map((row) => row['identity']))]
  t.same([await namesFor('admin'), await namesFor('other')], [['hog', 'other'], ['other']])
  const series = (identity: string) =>
    `holdfast_identity_usage{identity="${identity}",resource="memory"} ${memory?.['used']}`
  t.match((await http('admin', 'GET', '/metrics')).text, series('hog'))
  const { text } = await http('other', 'GET', '/metrics')
  t.match(text, series('(hidden)'))
  t.notMatch(text, 'hog')
})

t.test('the usage shows an identity that only listens, until it disconnects', async (t) => {
  const { service, run, disconnectAll } = await start(t)
  await run('hog', operations.listen, { query: { lock: 'hog/x' } })
  t.match(service.quotas.usage(), [{ identity: 'hog', resource: 'listeners', used: 1 }])
  disconnectAll()
  t.same(service.quotas.usage(), [])
})

t.test('tombstones, of which a revoked key gets none', async (t) => {
  const { node, run, exhaust } = await start(t, { rememberedMax: 500 })
  for (let count = 0; count < 5; count++) t.equal(await run('revoked', ...cancel('revoked/x', count)), null)
  t.equal(node.replica?.table.tombstones.count, 0)
  t.match(await exhaust(100, (count) => run('hog', ...cancel('hog/x', count))), overQuota('remembered'))
})

t.test('jobs, listeners, calls in progress and waiting calls', async (t) => {
  const { service, run, exhaust, otherWorks, disconnectAll } = await start(t)
  t.match(await exhaust(1000, (count) => run('hog', ...acquire(`hog/${count}`, { once: 'run' }))), overQuota('jobs'))
  const listen = () => run('hog', operations.listen, { query: { lock: 'hog/quiet' } })
  t.match(await exhaust(1000, listen), overloaded('listeners'))
  const flood = Array.from({ length: 10_000 }, (_, count) => run('hog', ...acquire(`hog/${count % 100}`)))
  await otherWorks()
  t.match((await Promise.all(flood)).at(-1), overloaded('calls'))
  // Most of this pool is taken in advance, because 90,000 real waiters would cost ten seconds.
  const taken = 97_000
  for (let count = 0; count < taken; count++) service.quotas.pools.waiting_calls.add('third', 1)
  const wait = (count: number) => run('hog', ...acquire(`hog/${count % 100}`, { waitMs: 200_000, pollMs: 200_000 }))
  t.match(await exhaust(1000, wait), overloaded('waiting calls'))
  disconnectAll()
  const { listeners, calls, waiting_calls } = service.quotas.pools
  t.same([listeners.total, calls.total, waiting_calls.total], [0, 0, taken], 'a disconnect gives everything back')
})

const burst = (count: number, send: (at: number) => Promise<Problem>) =>
  Promise.all(Array.from({ length: count }, (_, at) => send(at)))
const countOverloaded = (problems: Problem[]) => problems.filter((each) => each?.code === 'overloaded').length
const releaseUnknown = (lock: string) => [operations.releaseLock, { params: { lock }, body: { token: 999 } }] as const

t.test('upkeep calls, which use no share of new requests', async (t) => {
  const { node, service, prefill, run, http } = await start(t)
  const { token } = (await http('other', 'POST', lockPath('other/x', 'acquire'), {})).body
  prefill('calls', 10)
  prefill('upkeep_calls', 20)
  const flood = burst(30, () => run('revoked', ...releaseUnknown('revoked/x')))
  t.equal(node.replica?.calls.upkeep, 18)
  const renewal = run('other', operations.renewLock, { params: { lock: 'other/x' }, body: { token } })
  t.same(await Promise.all([renewal, run('other', ...acquire('other/y'))]), [null, null])
  t.equal(countOverloaded(await flood), 12)
  t.match((await flood).at(-1), { detail: /revoked has reached its quota of 18 upkeep calls/ })
  const breaks = await burst(30, () => run('hog', operations.breakLock, { params: { lock: 'hog/x' } }))
  t.match(breaks.at(-1), overloaded('upkeep calls'), 'the actions of an operator count too')
  t.same([node.replica?.calls.upkeep, service.quotas.pools.upkeep_calls.identities], [0, ['third']])
})

t.test('long reads', async (t) => {
  const { service, run } = await start(t)
  for (const query of [{}, { consistency: 'stale' }]) {
    const flood = burst(110, () => run('hog', operations.listLocks, { query: { prefix: 'hog/', ...query } }))
    t.equal(await run('other', operations.listLocks, { query: { prefix: 'other/', ...query } }), null)
    t.equal(countOverloaded(await flood), 20)
    t.match((await flood).at(-1), overloaded('long reads'))
  }
  const { reads, long_reads } = service.quotas.pools
  t.same([reads.total, long_reads.total], [0, 0])
})

t.test('reads and read barriers, of which anonymous callers have one share', async (t) => {
  const { service, prefill, run } = await start(t)
  prefill('reads', 20)
  const read = (name: Name) => run(name, operations.readLock, { params: { lock: `${name}/x` } })
  const floods = [
    [() => read('hog'), overloaded('reads')],
    [() => run('anonymous', ...releaseUnknown('hog/x')), { detail: /anonymous callers .* quota of 18 reads/ }],
  ] as const
  for (const [send, rejection] of floods) {
    const flood = burst(30, send)
    t.equal(await read('other'), null)
    t.equal(countOverloaded(await flood), 12)
    t.match((await flood).at(-1), rejection)
  }
  t.equal(service.quotas.pools.reads.total, 9980)
})

t.test('reads and upkeep calls of Redis keys', async (t) => {
  const { service, prefill, transact } = await start(t)
  await transact('other', (keys) => keys.set('other/x', 'value', 60_000))
  await burst(30, (at) => transact('hog', (keys) => keys.set(`hog/${at}`, 'value', 60_000)))
  prefill('reads', 20)
  prefill('upkeep_calls', 20)
  const uses = [
    ['reads', (keys: Keys, name: string) => keys.get(name)],
    ['upkeep calls', (keys: Keys, name: string) => keys.ttlMs(name)],
    ['upkeep calls', (keys: Keys, name: string) => keys.expire(name, 90_000)],
  ] as const
  for (const [resource, use] of uses) {
    const flood = burst(30, (at) => transact('hog', (keys) => use(keys, `hog/${at}`)))
    t.equal(await transact('other', (keys) => use(keys, 'other/x')), null)
    t.equal(countOverloaded(await flood), 12)
    t.match((await flood).at(-1), overloaded(resource))
  }
  const { calls, upkeep_calls, reads } = service.quotas.pools
  t.same([calls.identities, upkeep_calls.identities, reads.identities], [[], ['third'], ['third']])
})

t.test('locks in waiting multi-lock requests', async (t) => {
  const { run, exhaust } = await start(t)
  const wait = (name: Name, count: number) => {
    const locks = Array.from({ length: 64 }, (_, at) => `${name}/${count % 10}/${at}`)
    return run(name, operations.acquireLocks, { body: { locks, waitMs: 60_000 } })
  }
  t.match(await exhaust(100, (count) => wait('hog', count)), overQuota('severalAwaited'))
  t.same([await wait('other', 0), await wait('other', 0)], [null, null])
})

t.test('audit lines', async (t) => {
  const { service, audited, run, exhaust } = await start(t)
  const linesOf = (name: Name) => audited.filter(({ identity }) => identity === name)
  const close = { params: { session: 's-1' }, query: { reason: 'flood' } }
  await Promise.all(Array.from({ length: 300 }, () => run('revoked', operations.closeSession, close)))
  service.authorizer.audit.flush()
  t.match(linesOf('revoked'), { length: 6, 5: { count: 295 } })

  let done = 0
  const forget = async (name: Name) => {
    const problem = await run(name, operations.forgetRuns, { params: { lock: 'hog/x' } })
    if (problem === null) done++
    return problem
  }
  t.match(await exhaust(100, () => forget('hog')), overloaded('audit lines'))
  t.equal(linesOf('hog').filter(({ outcome }) => outcome === 'ok').length, done, 'no action goes unrecorded')
  await Promise.all(Array.from({ length: 1500 }, () => forget('admin')))
  t.equal(linesOf('admin').length, 1500, 'an operator of all locks has no quota')
})

t.test('connections, with and without a key', async (t) => {
  const { service, port, http, audited } = await start(t)
  const { token } = (await http('hog', 'POST', lockPath('hog/x', 'acquire'), {})).body
  const { session } = (await http('hog', 'POST', '/v1/sessions', { ttlMs: 600_000 })).body
  /** Sends a request on a new connection, which stays open. */
  const post = async (name: Name, path: string, body: object) => {
    const headers = { authorization: `Bearer ${keys[name].key}`, 'content-type': 'application/json' }
    const agent = new Agent({ keepAlive: true })
    const sent = request({ host: '127.0.0.1', port, agent, method: 'POST', path, headers }).end(JSON.stringify(body))
    const [response] = await once(sent, 'response')
    await once(response.resume(), 'end')
    return `${response.statusCode} ${response.headers.connection}`
  }
  const renew = () => post('hog', lockPath('hog/x', 'renew'), { token })
  for (let count = 0; count < 36; count++) t.equal(await renew(), '200 keep-alive')
  t.equal(await post('hog', lockPath('hog/y', 'acquire'), {}), '503 close')
  t.equal(await renew(), '200 close', 'a renewal is still served')
  t.equal(await post('hog', '/v1/partitions/hog%2Fgroup/heartbeat', { session, count: 1 }), '200 close')
  t.match(audited, [{ identity: 'hog', act: 'acquireLock', outcome: 'overloaded' }])
  t.equal(service.connections.rejected, 3)
  await eventually(() => service.connections.count === 36 || null)

  const silent = Array.from({ length: 30 }, () =>
    connect(port, '127.0.0.1')
      .on('error', () => {})
      .resume(),
  )
  await eventually(() => silent.filter(({ destroyed }) => destroyed).length >= 26 || null)
  t.equal(await post('other', lockPath('other/x', 'acquire'), {}), '200 keep-alive')
})

t.test('clients that reconnect in a loop displace only each other, and reduce no quota', async (t) => {
  const { service, callers } = await start(t)
  const open = (remoteAddress: string) => {
    const socket = Object.assign(new PassThrough(), { remoteAddress })
    t.ok(service.connections.add(socket))
    return socket
  }
  const logIn = (socket: PassThrough, name: Name) => service.connections.assign(socket, callers.get(name) as Caller)
  for (let count = 0; count < 36; count++) logIn(open('hog'), 'hog')
  const probe = open('kubelet')
  const slow = open('other')
  for (let count = 0; count < 10; count++) t.match(logIn(open(`hog-${count}`), 'hog'), overloaded('connections'))
  t.same([probe.destroyed, slow.destroyed], [false, false], 'connections beyond the quota are closed first')
  t.equal(logIn(slow, 'other'), null)
  for (let count = 0; count < 10; count++) open('hog')
  t.notOk(probe.destroyed, 'unfinished handshakes displace those of their own address')
  t.same([logIn(open('other'), 'other'), logIn(open('other'), 'other')], [null, null])
  t.equal(service.connections.count, 40)
})

t.test('while quotas are not enforced, the node warns once and rejects nothing', async (t) => {
  const { run, warnings } = await start(t, { mode: 'report', rememberedMax: 20 })
  for (let count = 0; count < 20; count++) t.equal(await run('hog', ...acquire(`hog/${count}`)), null)
  t.match(warnings(), { length: 1, 0: { args: [{ identity: 'hog', resource: 'tombstones' }, /exceeds its quota/] } })
})

t.test('H14 the waiter of an identity is withdrawn when its client disconnects', async (t) => {
  const { node, run, disconnectAll } = await start(t)
  await run('hog', ...acquire('hog/x'))
  await run('hog', ...acquire('hog/x', { waitMs: 60_000 }))
  const [waiter] = [...(node.replica?.table.sessionless.values() ?? [])].filter(({ token }) => token === null)
  t.equal(waiter?.attempts.length, 1)
  disconnectAll()
  // The node applies its commands in order, so the withdrawal precedes the second of these.
  await run('hog', ...acquire('hog/y'))
  await run('hog', ...acquire('hog/z'))
  t.equal(waiter?.attempts.length, 0)
})

t.test("L5 an identity's withdrawal does not wait for the backlog of another", async (t) => {
  const { node, run, disconnectAll } = await start(t)
  await run('other', ...acquire('other/x'))
  await run('other', ...acquire('other/x', { waitMs: 60_000 }))
  const [waiter] = [...(node.replica?.table.sessionless.values() ?? [])].filter(({ token }) => token === null)
  const backlog = Array.from({ length: 40 }, () => run('hog', operations.revokeLock, { params: { lock: 'hog/x' } }))
  disconnectAll()
  await backlog[10]
  t.equal(waiter?.attempts.length, 0)
  await Promise.all(backlog)
})
