// Tests that every limit is announced before it is reached, and that healthy use is not.
import t from 'tap'
import type { Test } from 'tap'
import { asLockName } from '../../../src/base/ids.ts'
import { apply } from '../../../src/lockfsm/apply.ts'
import type { Command } from '../../../src/lockfsm/state/command.ts'
import type { QuotaLimit } from '../../../src/lockfsm/state/outcome.ts'
import type { Volume } from '../../../src/node/host/free-space.ts'
import { limitTable, shareOf } from '../../../src/service/limits/limit-table.ts'
import { Service } from '../../../src/service/service.ts'
import { createLog } from '../../../src/telemetry/log.ts'
import { openSession as opening, Table } from '../lockfsm/table.ts'
import { read, sourcesIn } from '../../support/sources.ts'
import { acquire, get, isProblem, openSession, post, remove } from '../../support/http/calling.ts'
import { startGuarded } from '../../support/http/guarded.ts'
import { createNode, startOneMember } from '../../support/http/one-member.ts'

const idle = new Service(createNode(), { log: createLog('n1', 'silent') })
const sources = {
  access: { limitOf: () => 10 },
  pools: idle.quotas.pools,
  connections: idle.connections,
  disk: idle.node.space.disk,
}

t.test('the table has every limit that a rejection names, and every pool of a node', async (t) => {
  const rules = sourcesIn('src/lockfsm').map(read).join()
  const rejected = Array.from(rules.matchAll(/(?:quotaExceeded\(|\blimit: )'(\w+)'/g), ([, name = '']) => name)
  const withoutOwnRejection = ['identityJobs', 'identitiesDocument', 'disk']
  t.same(
    Object.keys(limitTable).sort(),
    [...new Set([...rejected, ...Object.keys(idle.quotas.pools), ...withoutOwnRejection])].sort(),
  )
  const page = read('docs/reference/limits.md')
  t.same(
    Object.keys(limitTable).filter((name) => !page.includes(`\`${name}\``)),
    [],
    'docs/reference/limits.md has each of them',
  )
})

/** Prepares the table, and returns the commands that fill it, by their number. */
type Filler = (table: Table) => (count: number) => Command

const waitFor = (table: Table, others?: readonly string[]) =>
  table.acquireCommand({ waitMs: 60_000, ...(others && { others }) })
const setMemory = (table: Table) => table.send({ kind: 'nodeCapacity', memoryBytes: 2 ** 20, shortage: null })
const usedOf = ({ state }: Table, limit: QuotaLimit) => limitTable[limit].measure({ table: state, ...sources })?.used
const dayOf = (count: number) => `2030-01-${10 + count}T00:00:00Z`

const fillers: Readonly<Record<Exclude<QuotaLimit, 'attempts'>, Filler>> = {
  memory: (table) => {
    setMemory(table)
    return (count) => table.acquireCommand({ lock: `l${count}` })
  },
  keptRuns: (table) => {
    setMemory(table)
    return (count) => table.acquireCommand({ lock: `l${count}`, once: 'run', keep: true })
  },
  identity: (table) => (count) => ({
    by: { identity: 'ann', mayOperate: false, limit: 10 },
    ...table.acquireCommand({ lock: `l${count}` }),
  }),
  sessions: () => (count) => opening({ ttlMs: 60_000, requestId: `s${count}`, submittedAt: 0 }),
  sessionless: (table) => (count) => table.acquireCommand({ lock: `l${count}` }),
  perSession: (table) => {
    table.open()
    const session = table.open()
    table.open()
    return (count) => table.acquireCommand({ lock: `l${count}`, session })
  },
  remembered: (table) => (count) => {
    if (count > 0) table.release(count, { lock: `l${count - 1}` })
    return table.acquireCommand({ lock: `l${count}` })
  },
  waitersPerLock: (table) => () => waitFor(table),
  severalPerLock: (table) => (count) => waitFor(table, [`y${count}`]),
  severalAwaited: (table) => (count) =>
    waitFor(
      table,
      Array.from({ length: 63 }, (_, index) => `y${count % 10}-${index}`),
    ),
  jobs: () => (count) => ({ kind: 'announceSchedule', lock: asLockName(`j${count}`), dueAt: 1 }),
  pauses: (table) => (count) => ({
    kind: 'pause',
    name: asLockName(`p${count}`),
    isPrefix: false,
    reason: null,
    durationMs: null,
    owner: null,
    at: 1,
    submittedAt: table.state.time,
  }),
  requestedRuns: (table) => {
    table.send({ kind: 'announceSchedule', lock: asLockName('x'), dueAt: 1 })
    return (count) => {
      table.fail(table.hold({ once: dayOf(count) }).token)
      return { kind: 'retryRun', lock: asLockName('x'), run: dayOf(count) }
    }
  },
}

for (const [limit, filler] of Object.entries(fillers))
  t.test(`the usage of ${limit} grows to 100% when its rejections begin`, async (t) => {
    const table = new Table({ [`${limit}Max`]: 20 })
    const commandAt = filler(table)
    const shares: number[] = []
    for (let count = 0; count <= 10_000; count++) {
      const outcomes = apply(table.state, { time: table.state.time, commands: [table.numbered(commandAt(count))] })
      const usage = limitTable[limit as QuotaLimit].measure({ table: table.state, ...sources })
      shares.push(usage === null ? NaN : shareOf(usage))
      const result = outcomes.at(-1)?.result
      if (result?.kind !== 'rejected') continue
      t.match(result, { code: 'quota_exceeded', limit })
      break
    }
    t.equal(shares.at(-1)?.toFixed(1), '1.0')
    t.ok(Number(shares[Math.floor(shares.length / 2)]) < 0.7, 'half of that is far from the limit')
    const used = usedOf(table, limit as QuotaLimit)
    table.reload()
    t.equal(usedOf(table, limit as QuotaLimit), used, 'a loaded table has the same usage')
  })

t.test('measuring reads no session, lock or job that is far from its limit', async (t) => {
  const table = new Table()
  const session = table.open()
  table.hold({ session })
  for (const others of [undefined, ['y']]) table.send(waitFor(table, others))
  table.send({ kind: 'announceSchedule', lock: asLockName('job'), dueAt: 1 })
  const { sessions, locks, jobs } = table.state
  const items = [...sessions.values(), ...locks.values(), ...jobs.byName.values()]
  const read: string[] = []
  for (const item of items)
    for (const [field, value] of Object.entries(item))
      Object.defineProperty(item, field, { get: () => (read.push(field), value) })
  for (const { measure } of Object.values(limitTable)) measure({ table: table.state, ...sources })
  t.strictSame([items.length, read], [4, []])
})

t.test('a session or queue that was near its limit is forgotten when it empties', async (t) => {
  const table = new Table({ perSessionMax: 20, waitersPerLockMax: 20 })
  const holder = table.open()
  const session = table.open()
  table.hold({ session: holder })
  table.acquire({ session, waitMs: 60_000 })
  for (let count = 0; count < 10; count++) table.acquire({ session, waitMs: 60_000, others: [`y${count}`] })
  t.strictSame(
    (['perSession', 'waitersPerLock', 'severalPerLock'] as const).map((limit) => usedOf(table, limit)),
    [11, 1, 10],
  )
  for (const each of [session, holder]) table.close(each)
  t.strictSame(
    Object.values(table.state.crowded).flatMap((items) => [...items]),
    [],
  )
})

t.test('disk space is announced near its reserve, and a large disk with room is not', async (t) => {
  const gib = 2 ** 30
  const shareAt = (sizeGib: number, freeGib: number, lowBytes = gib / 4) => {
    const disk = { sizeBytes: sizeGib * gib, freeBytes: freeGib * gib, lowBytes }
    const usage = limitTable.disk.measure({ table: null, ...sources, disk })
    return usage && shareOf(usage)
  }
  t.strictSame([shareAt(1.25, 1.25), shareAt(1.25, 0.5), shareAt(1.25, 0.25), shareAt(1.25, 0)], [0, 0.75, 1, 1])
  t.strictSame([shareAt(1000, 50), shareAt(1000, 1.25)], [0, 0.8])
  t.strictSame([shareAt(1, 0, 0), shareAt(1, 1, 2 * gib)], [null, null], 'without a reserve, or room beside it')
})

t.test('a node reports its own disk', async (t) => {
  const volume: Volume = { freeBytes: (done) => void setTimeout(() => done(null, 2 ** 29, 2 ** 40)) }
  await using member = await startOneMember({}, { volume })
  t.match((await get(member.app, '/v1/cluster')).body['nearLimits'], [{ limit: 'disk', scope: 'node' }])
})

/** Starts a node with room for ten sessions. `logged` lets the monitor check once, and returns its new lines. */
async function smallNode(t: Test) {
  const member = await startOneMember({ sessionsMax: 10 })
  t.teardown(() => member[Symbol.asyncDispose]())
  const lines: unknown[][] = []
  const record = (level: string) => (details: unknown, message?: string) => void lines.push([level, details, message])
  const log = Object.assign(createLog('n1', 'silent'), { warn: record('warn'), info: record('info') })
  const service = new Service(member.node, { log })
  const timers: (() => void)[] = []
  service.limits.startLogging((_, fire) => timers.push(fire))
  const logged = () => {
    timers.shift()?.()
    return lines.splice(0)
  }
  const near = async () => (await get(member.app, '/v1/cluster')).body['nearLimits']
  return { app: member.app, service, logged, near }
}

t.test('without access control, a limit shows in the metrics, the status and the log from 80%', async (t) => {
  const { app, logged, near } = await smallNode(t)
  const sessions: string[] = []
  const open = async (count: number) => {
    while (sessions.length < count) sessions.push(await openSession(app, { ttlMs: 600_000 }))
    while (sessions.length > count) await remove(app, `/v1/sessions/${sessions.pop()}`)
  }
  await open(7)
  t.same([await near(), logged()], [[], []])

  await open(8)
  const usage = { limit: 'sessions', used: 8, max: 10 }
  t.match(await near(), [{ ...usage, scope: 'cluster', detail: /^80% of the limit of 10 sessions is in use\. \w/ }])
  t.match(logged(), [['warn', usage, /80% of the allowed sessions are in use\. \w/]])
  t.same((await get(app, '/metrics')).text.match(/^holdfast_limit_.*"sessions".*/gm), [
    'holdfast_limit_usage{limit="sessions"} 8',
    'holdfast_limit_max{limit="sessions"} 10',
  ])

  for (const count of [7, 10]) {
    await open(count)
    t.same(logged(), [], 'usage around the threshold is logged once')
  }
  isProblem(t, await post(app, '/v1/sessions'), 'quota_exceeded', { detail: /10 sessions .* without closing them/ })
  await open(6)
  t.match(logged(), [['info', { limit: 'sessions' }, /has room again/]])
  await open(8)
  t.match(logged(), [['warn', usage, String]])
})

t.test('the limits of a node count the callers without an identity', async (t) => {
  const { app, service } = await smallNode(t)
  await acquire(app, 'a')
  const { pools } = service.quotas
  for (const pool of Object.values(pools))
    if (pool.max < Infinity) while (pool.total < 0.8 * pool.max) pool.add(null, 1)
  t.same(
    service.limits
      .near({ showsNames: true })
      .map(({ limit, scope }) => `${scope} ${limit}`)
      .sort(),
    Object.keys(pools)
      .flatMap((name) => (name === 'connections' ? [] : `node ${name}`))
      .sort(),
  )
})

t.test('only a caller that may read every lock learns which identity is near its limit', async (t) => {
  const { as } = await startGuarded(t, {
    root: { read: ['*'] },
    ann: { hold: ['a/'], limit: 5 },
    bob: { hold: ['b/'] },
  })
  await as('bob').lock('acquire', 'b/1', { ttlMs: 600_000 })
  for (const n of [1, 2, 3, 4]) await as('ann').lock('acquire', `a/${n}`, { ttlMs: 600_000 })
  t.match((await as('root').get('/v1/cluster')).body['nearLimits'], [
    { limit: 'identity', used: 4, max: 5, fullest: 'ann', detail: /\(ann\)/ },
  ])
  const { body } = await as('bob').get('/v1/cluster')
  t.match(body['nearLimits'], [{ limit: 'identity', used: 4 }])
  t.notMatch(JSON.stringify(body), /\bann\b/)

  for (const n of [1, 2, 3, 4]) {
    await as('ann').lock('release', `a/${n}`, { token: n + 1 })
    const { token } = (await as('ann').lock('acquire', `a/${n}`, { once: 'run', ttlMs: 600_000 })).body
    await as('ann').lock('release', `a/${n}`, { token })
  }
  t.match((await as('root').get('/v1/cluster')).body['nearLimits'], [{ limit: 'identityJobs', used: 4, max: 5 }])
})
