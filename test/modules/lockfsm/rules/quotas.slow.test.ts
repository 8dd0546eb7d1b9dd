// Tests each identity's share of the pools of the lock table. `Table` checks the accounts after every entry.
import t from 'tap'
import { asToken } from '../../../../src/base/ids.ts'
import { quotaOf } from '../../../../src/base/quota.ts'
import { nextDeadline } from '../../../../src/lockfsm/rules/expiry.ts'
import { keptBytesMax } from '../../../../src/lockfsm/rules/run-history.ts'
import type { KeyChange } from '../../../../src/lockfsm/state/command.ts'
import type { Result } from '../../../../src/lockfsm/state/outcome.ts'
import type { Limits } from '../../../../src/lockfsm/state/state.ts'
import { usedBytes } from '../../../../src/lockfsm/state/usage.ts'
import { keyStateOf } from '../../../../src/lockfsm/rules/key-conditions.ts'
import { fc } from '../../../support/fast-check.ts'
import { lockNamed, openSession, Table } from '../table.ts'
import { newestClusterVersion } from '../../../../src/lockfsm/state/version.ts'

const limit = 1_000_000

function createTable(
  limits: Partial<Limits> = {},
  memoryBytes: number | null = null,
  version: number = newestClusterVersion,
): Table {
  const table = new Table({ version, ...limits })
  table.send({ kind: 'nodeCapacity', memoryBytes, shortage: null })
  return table.as('ann', { limit })
}

/** Repeats a command until it is rejected. Returns the rejection, and how often the command succeeded. */
function exhaust(send: (count: number) => Result): { count: number; rejection: Result } {
  for (let count = 0; count < 1000; count++) {
    const result = send(count)
    if (result.kind === 'rejected') return { count, rejection: result }
  }
  throw new Error('nothing was rejected')
}

const atQuota = (name: string) => ({ code: 'quota_exceeded', limit: name, identity: 'ann' })

function setKey(table: Table, name: string, change: KeyChange): Result {
  const lock = lockNamed(name)
  const keys = [{ lock, expected: keyStateOf(table.state, lock), change }]
  return table.send({ kind: 'changeLocks', keys, owner: null, submittedAt: table.state.time }).result
}

t.test('an identity may use nine tenths of what the others leave free', async (t) => {
  t.equal(quotaOf({ own: 0, total: 0, max: 1000 }), 900)
  t.equal(quotaOf({ own: 20, total: 920, max: 1000 }), 90)
  t.equal(quotaOf({ own: 0, total: 999, max: 1000 }), 1)
  t.equal(quotaOf({ own: 5, total: 1200, max: 1000 }), 0)
  const used = fc.integer({ min: 0, max: 400 })
  await fc.assert(
    fc.property(used, fc.integer({ min: 1, max: 500 }), used, (small, more, rest) => {
      const large = small + more
      const max = 1000
      const total = small + large + rest
      return large >= quotaOf({ own: large, total, max }) || small < quotaOf({ own: small, total, max })
    }),
  )
  t.pass('a smaller user is never rejected before a larger one')
})

const memoryUses: Record<string, (table: Table, count: number) => Result> = {
  grants: (table, count) => table.acquire({ lock: `a${count}`, metadata: `"${'m'.repeat(2000)}"` }).result,
  waiters: (table) => table.acquire({ lock: 'a', waitMs: 60_000 }).result,
  sessions: (table, count) =>
    table.send(openSession({ requestId: `s${count}`, metadata: `"${'m'.repeat(2000)}"`, submittedAt: 0 })).result,
  'the names of released locks': (table, count) => {
    const lock = String(count).padEnd(512, 'a')
    const { result } = table.acquire({ lock })
    return result.kind === 'granted' ? table.release(result.token, { lock }) : result
  },
  'the values of keys': (table, count) =>
    setKey(table, `a${count}`, { kind: 'create', value: 'v'.repeat(2000), ttlMs: null }),
}

for (const [name, use] of Object.entries(memoryUses)) {
  t.test(`${name} of one identity leave memory for another`, async (t) => {
    const table = createTable({}, 200_000)
    t.match(exhaust((count) => use(table, count)).rejection, atQuota('memory'))
    t.equal(table.state.accounts.get('ann')?.bytes, usedBytes(table.state), 'every byte is attributed')
    table.reload()
    t.match(use(table, 999), atQuota('memory'), 'H25 also after loading a checkpoint')
    t.match(table.as('bob', { limit }).acquire({ lock: 'b' }).result, { kind: 'granted' })
  })
}

t.test('at its quota, an identity still renews, retries, releases and gets the locks that it waits for', async (t) => {
  const table = createTable({}, 200_000)
  const session = table.open()
  const { token } = table.hold({ requestId: 'holds' })
  const waiter = table.acquire({ session, waitMs: 60_000 })
  setKey(table, 'key', { kind: 'create', value: 'v', ttlMs: 5000 })
  exhaust(() => table.acquire({ waitMs: 60_000 }).result)
  t.match(table.renew(session), { renewals: [{ ttlMs: 30_000 }] })
  t.not(table.renewGrant(token).kind, 'rejected')
  t.match(table.acquire({ requestId: 'holds' }).result, { kind: 'granted', token })
  t.same(setKey(table, 'key', { kind: 'update', value: null, ttlMs: 9000 }), { kind: 'done' })
  t.match(setKey(table, 'key', { kind: 'update', value: 'longer', ttlMs: 'keep' }), atQuota('memory'))
  const proclaim = { lock: lockNamed('x'), token: asToken(token), metadata: '"more"', revision: null }
  t.match(table.send({ kind: 'proclaim', ...proclaim }).result, atQuota('memory'))
  t.match(table.release(token), { kind: 'released' })
  t.match(table.lastResult(waiter), { kind: 'granted' })
})

const tombstoneUses: Record<string, (table: Table, count: number) => Result> = {
  'cancels of unknown requests': (table, count) => table.cancel(`unknown${count}`),
  'canceled waiters': (table, count) => {
    const { result } = table.acquire({ requestId: `r${count}`, lock: 'busy', waitMs: 1000 })
    return result.kind === 'rejected' ? result : table.cancel(`r${count}`, { lock: 'busy' })
  },
  'expired grants': (table) => {
    table.at(table.state.time + 1)
    return table.acquire({ ttlMs: 1 }).result
  },
  'closed sessions': (table, count) => {
    const { result } = table.send(openSession({ requestId: `s${count}`, submittedAt: 0 }))
    return result.kind === 'sessionOpened' ? table.close(result.session) : result
  },
  'grants that are yet to be released': (table, count) => table.acquire({ lock: `a${count}` }).result,
}

for (const [name, use] of Object.entries(tombstoneUses)) {
  t.test(`${name} of one identity leave tombstones for another`, async (t) => {
    const table = createTable({ rememberedMax: 50 })
    table.as('bob', { limit }).hold({ lock: 'busy' })
    table.as('ann', { limit })
    t.match(
      exhaust((count) => use(table, count)),
      { count: 45, rejection: atQuota('remembered') },
    )
    table.reload()
    t.match(use(table, 999), atQuota('remembered'), 'H25 also after loading a checkpoint')
    t.match(table.as('bob', { limit }).acquire({ lock: 'b' }).result, { kind: 'granted' })
  })
}

t.test('an idle table gives an identity its share of tombstones back', async (t) => {
  const table = createTable({ rememberedMax: 10 })
  table.cancel('first')
  t.equal(nextDeadline(table.state), null)
  exhaust((count) => table.cancel(`unknown${count}`))
  t.equal(nextDeadline(table.state), 70_000)
  table.at(70_000)
  t.equal(table.state.accounts.size, 0)
  t.match(table.acquire().result, { kind: 'granted' })
})

t.test('a caller that may create nothing leaves no tombstones', async (t) => {
  const table = createTable().as('ann', { limit: 0 })
  t.same(table.cancel('unknown'), { kind: 'requestCancelled', state: 'none' })
  t.equal(table.state.tombstones.count, 0)
})

t.test('one identity cannot take all sessions, or all requests without a session', async (t) => {
  const table = createTable({ sessionsMax: 20, sessionlessMax: 20 })
  const open = (count: number) => table.send(openSession({ requestId: `s${count}`, submittedAt: 0 })).result
  t.match(exhaust(open), { count: 18, rejection: atQuota('sessions') })
  const acquire = (count: number) => table.acquire({ lock: `a${count}` }).result
  t.match(exhaust(acquire), { count: 18, rejection: atQuota('sessionless') })
  t.match(setKey(table, 'key', { kind: 'create', value: 'v', ttlMs: null }), atQuota('sessionless'))
  table.as('bob', { limit })
  t.match([open(99), acquire(99)], [{ kind: 'sessionOpened' }, { kind: 'granted' }])
})

t.test('one identity cannot take all jobs, even if it never ends an attempt', async (t) => {
  const table = createTable()
  const by = { identity: 'ann', mayOperate: false, limit }
  const attempts = Array.from({ length: 9001 }, (_, job) => table.acquireCommand({ lock: `a${job}`, once: 'run' }))
  const outcomes = table.entry(
    null,
    attempts.map((command) => table.numbered({ by, ...command })),
  )
  t.match(
    outcomes.slice(-2).map(({ result }) => result),
    [{ kind: 'granted' }, { max: 9000, ...atQuota('jobs') }],
  )
  t.match(table.acquire({ lock: 'a0', once: 'next', waitMs: 1000 }).result, { kind: 'queued' }, 'its jobs still run')
  t.match(table.as('bob', { limit }).acquire({ lock: 'b', once: 'run' }).result, { kind: 'granted' })
})

t.test('one identity cannot take all the room for runs with `keep`', async (t) => {
  const table = createTable({}, 200_000)
  const migrate = (lock: string, count: number): Result => {
    const { result } = table.acquire({ lock, once: `migration-${count}`, keep: true })
    return result.kind === 'granted' ? table.release(result.token, { lock }) : result
  }
  t.match(exhaust((count) => migrate('a', count)).rejection, atQuota('keptRuns'))
  table.reload()
  t.equal(table.state.accounts.get('ann')?.bytes, usedBytes(table.state), 'every byte is attributed')
  t.match(table.acquire({ lock: 'a', once: 'evictable' }).result, { kind: 'granted' })
  table.as('bob', { limit })
  t.match(migrate('b', 0), { kind: 'released' })
})

const longLabel = 'l'.repeat(256)

t.test('live requests with `keep` count in advance, so their records stay within the share', async (t) => {
  const table = createTable({}, 200_000)
  const start = (count: number): Result =>
    table.acquire({ lock: `a${count}`, once: 'run', keep: true, owner: longLabel }).result
  const { count, rejection } = exhaust(start)
  t.match(rejection, atQuota('keptRuns'))
  const reserved = table.state.jobs.keptBytes
  table.reload()
  t.match(start(999), atQuota('keptRuns'), 'H25 also after loading a checkpoint')
  for (let at = 0; at < count; at++) {
    const grant = { lock: lockNamed(`a${at}`), token: asToken(at + 1), session: null }
    t.match(table.send({ kind: 'releaseFailed', ...grant, cause: longLabel, isInterrupted: false }).result, {
      kind: 'released',
    })
  }
  t.ok(table.state.jobs.keptBytes <= reserved, 'the reservation covers the largest record')
  t.match(table.as('bob', { limit }).acquire({ lock: 'b', once: 'run', keep: true }).result, { kind: 'granted' })
})

t.test('waiters without `keep` cannot enlarge a kept record beyond the share', async (t) => {
  const table = createTable({}, 400_000)
  const attempt = { once: 'run', maxAttempts: 100, owner: longLabel, waitMs: 60_000 }
  table.hold({ ...attempt, keep: true })
  for (let count = 0; count < 19; count++) table.acquire(attempt)
  exhaust((count) => table.acquire({ lock: `a${count}`, once: 'run', keep: true }).result)
  for (let count = 0; count < 20; count++) {
    t.match(table.fail(table.holder(), { cause: longLabel }), { kind: 'released' })
    t.ok(table.state.jobs.keptBytes < keptBytesMax(table.state))
  }
  t.match(table.acquire(attempt).result, { kind: 'granted', attempt: 21 })
})

t.test('multi-lock requests that wait only for a quarantine count toward their share', async (t) => {
  const table = createTable()
  table.send({ kind: 'startQuarantine', durationMs: 10_000, scopes: null })
  const by = { identity: 'ann', mayOperate: false, limit }
  const waits = Array.from({ length: 705 }, (_, count) => {
    const others = Array.from({ length: 63 }, (_, at) => `a${count}/${at}`)
    return table.numbered({ by, ...table.acquireCommand({ lock: `a${count}`, others, waitMs: 60_000 }) })
  })
  t.match(
    table
      .entry(null, waits)
      .slice(-2)
      .map(({ result }) => result),
    [{ kind: 'queued' }, atQuota('severalAwaited')],
  )
})

t.test('no share is enforced before cluster version 5, or for a node that only reports', async (t) => {
  const old = createTable({ sessionlessMax: 20 }, null, 4)
  const reporting = createTable({ sessionlessMax: 20 }).as('ann', { limit: null, mayOperate: true })
  for (const table of [old, reporting])
    t.equal(exhaust((count) => table.acquire({ lock: `a${count}` }).result).count, 20)
  old.release(1, { lock: 'a0' })
  t.equal(old.state.accounts.get('ann')?.tombstones, 0, 'the records of version 4 are unchanged')
})

for (const version of [5, newestClusterVersion])
  t.test(`waiters that move to plain HTTP stay within the quota from cluster version 6: ${version}`, async (t) => {
    const table = createTable({}, 400_000, version)
    const { token } = table.hold({ requestId: 'holder' })
    const wait = (count: number) => ({ requestId: `wait-${count}`, waitMs: 60_000 })
    const first = table.acquire({ ...wait(1000), isMultiplexed: true })
    const { count } = exhaust((each) => table.acquire({ ...wait(each), isMultiplexed: true }).result)
    const before = usedBytes(table.state)
    const retries = Array.from({ length: count }, (_, each) => table.acquire(wait(each)).result.kind)
    if (version === 5) return void t.ok(usedBytes(table.state) > 400_000, 'old entries replay as before')
    t.equal(usedBytes(table.state), before)
    t.same(new Set(retries), new Set(['stillWaiting']), 'each retry returns at once, and keeps its queue position')
    t.equal(table.state.waiting, count + 1)
    table.release(token)
    t.match(table.lastResult(first), { kind: 'granted' })
    t.match(table.as('bob', { limit }).acquire({ lock: 'y' }).result, { kind: 'granted' })
  })
