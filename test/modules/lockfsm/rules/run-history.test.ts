// Tests the rules for job runs from cluster version 5 on: backoff, confirmation, interruptions and the bounded history.
import t from 'tap'
import { asLockName, asToken } from '../../../../src/base/ids.ts'
import { isDateOrTime } from '../../../../src/base/run-names.ts'
import { fromRecords } from '../../../../src/lockfsm/checkpoint/load.ts'
import { checkState } from '../../../support/lockfsm/invariants.ts'
import { nextDeadline } from '../../../../src/lockfsm/rules/expiry.ts'
import { historyBytesMax } from '../../../../src/lockfsm/rules/run-history.ts'
import { findRun, forgetRun } from '../../../../src/lockfsm/state/jobs.ts'
import type { RunRecord } from '../../../../src/lockfsm/state/run-record.ts'
import { toRecords } from '../../../support/lockfsm/records.ts'
import type { Limits } from '../../../../src/lockfsm/state/state.ts'
import { jobHealth, listJobs, viewJob } from '../../../../src/lockfsm/views/jobs.ts'
import { Table } from '../table.ts'
import type { AcquireOptions } from '../table.ts'

const lock = asLockName('x')
const once = 'tonight'
const waiting = { once, waitMs: 600_000, pollMs: 600_000 }

function newTable({ historyKiB, ...limits }: Partial<Limits> & { historyKiB?: number; version?: number } = {}): Table {
  const table = new Table(limits)
  if (historyKiB !== undefined) resize(table, historyKiB)
  return table
}

const resize = (table: Table, historyKiB: number) =>
  table.send({ kind: 'nodeCapacity', memoryBytes: 4 * historyKiB * 1024, shortage: null })
const lastRun = (table: Table) => viewJob(table.state, lock).runs[0]
const has = (table: Table, run: string, job = 'x') => findRun(table.state, asLockName(job), run) !== null
const minute = (index: number) => new Date(index * 60_000).toISOString()

/** Completes a run, and lets its tombstones expire. */
function finish(table: Table, run: string, options: AcquireOptions = {}): void {
  table.release(table.hold({ once: run, ...options }).token, options)
  table.at(table.state.time + 100_000)
}

t.test('the backoff of a run doubles, applies to every waiter, and survives a reload', async (t) => {
  const table = newTable()
  table.hold({ once, retryMs: 1_000 })
  const second = table.acquire({ ...waiting, retryMs: 1_000 })
  const third = table.acquire(waiting)
  table.fail()
  table.reload()
  t.same([table.holder(), nextDeadline(table.state), lastRun(table)?.retryInMs], [null, 1_000, 1_000])
  table.at(999)
  t.equal(table.holder(), null)
  table.at(1_000)
  t.match(table.lastResult(second), { kind: 'granted', attempt: 2 })
  table.fail()
  table.at(2_999)
  t.equal(table.holder(), null)
  table.at(3_000)
  t.match(table.lastResult(third), { kind: 'granted', attempt: 3 })
})

t.test(
  'a backoff delays new requests for its run, but no other request, and ends if the run is forgotten',
  async (t) => {
    const table = newTable()
    table.fail(table.hold({ once, retryMs: 1_000 }).token)
    t.equal(nextDeadline(table.state), 1_000, 'cluster time must advance although nothing waits')
    t.match(table.acquire({ once }).result, { code: 'lock_held' })
    const standby = table.acquire(waiting)
    const { token } = table.hold({ once: 'another' })
    const plain = table.acquire({ waitMs: 500 })
    table.release(token)
    t.match([table.lastResult(standby), table.lastResult(plain)], [{ kind: 'queued' }, { kind: 'granted' }])
    table.release(table.holder() ?? NaN)
    table.send({ kind: 'forgetRuns', lock, run: once })
    table.at(0)
    t.match(table.lastResult(standby), { kind: 'granted', attempt: 1 })
  },
)

t.test('a grant that must be confirmed uses an attempt only after its confirmation', async (t) => {
  const table = newTable()
  const asked = { once, mustConfirm: true, ttlMs: 1_000 }
  const unconfirmed = table.hold(asked)
  table.at(1_000)
  t.match(table.send({ kind: 'confirmRun', lock, token: asToken(unconfirmed.token) }).result, { code: 'token_stale' })
  const granted = table.hold(asked)
  t.match(granted, { attempt: 1, mustConfirm: true })
  table.send({ kind: 'confirmRun', lock, token: granted.token })
  table.reload()
  table.at(2_000)
  t.match(lastRun(table), { state: 'failed', attempt: 1, failures: [{ endedBy: 'expired', isCounted: true }] })
})

t.test('ten interruptions of a run use no attempt and cause no backoff, unless it has only one attempt', async (t) => {
  const table = newTable()
  const interrupt = (options: AcquireOptions) => table.fail(table.hold(options).token, { isInterrupted: true })
  for (let count = 0; count < 10; count++) interrupt({ once, retryMs: 1_000 })
  t.match(jobHealth(table.state), [{ failures: 0 }])
  interrupt({ once })
  t.match(table.hold({ once }), { attempt: 2 })
  table.fail()
  interrupt({ once: 'at most once', maxAttempts: 1 })
  t.match(lastRun(table), { state: 'given_up' })
})

t.test('a job keeps more than 100 runs', async (t) => {
  const table = newTable()
  for (let index = 0; index <= 100; index++) finish(table, `schema-${index}`)
  t.match(table.acquire({ once: 'schema-0' }).result, { code: 'already_done' })
})

t.test('a full history evicts dated runs by completion, then other runs, then the newest dated ones', async (t) => {
  const table = newTable({ historyKiB: 8, version: 9 })
  finish(table, '2026-12-24', { lock: 'yearly' })
  finish(table, 'schema-1')
  // The names descend, so an order by name would evict the wrong end.
  for (let index = 40; index > 0; index--) finish(table, minute(index))
  table.reload()
  t.same([has(table, minute(40)), has(table, minute(2)), has(table, 'schema-1')], [false, true, true])
  t.equal(table.state.jobs.evicted.premature, 0)
  for (let index = 2; index < 40; index++) finish(table, `schema-${index}`)
  t.same([has(table, minute(2)), has(table, 'schema-1'), has(table, 'schema-39')], [false, false, true])
  t.same([has(table, minute(1)), has(table, '2026-12-24', 'yearly')], [true, true])
  t.ok(table.state.jobs.evicted.premature > 0 && table.state.jobs.historyBytes <= historyBytesMax(table.state))
})

t.test(
  'from cluster version 10 on, a frequent job does not evict the runs of a rare one, and raises no alert',
  async (t) => {
    const survivors = [9, 10].map((version) => {
      const table = newTable({ historyKiB: 16, version })
      table.fail(table.hold({ once: '2026-12-22', maxAttempts: 1 }).token)
      for (const day of ['2026-12-23', '2026-12-24']) finish(table, day)
      for (let index = 0; index < 80; index++) finish(table, minute(index), { lock: 'frequent' })
      t.equal(table.state.jobs.evicted.premature, 0)
      return viewJob(table.state, lock).runs.map(({ name }) => name)
    })
    t.same(survivors, [['2026-12-24'], ['2026-12-24', '2026-12-23', '2026-12-22']])
  },
)

t.test('the job with the most runs loses none of those that are newer than the oldest quarter', async (t) => {
  const table = newTable({ historyKiB: 32 })
  for (let index = 0; index < 100; index++) finish(table, minute(index), { lock: `job-${index % 10}` })
  for (let index = 0; index < 30; index++) finish(table, minute(index))
  t.equal(viewJob(table.state, lock).runs.length, 30)
})

t.test('among jobs with equal shares of the oldest quarter, the one with the oldest run loses it', async (t) => {
  const table = newTable()
  for (let index = 0; index < 5; index++) for (const job of 'bca') finish(table, minute(index), { lock: job })
  table.reload()
  table.send({ kind: 'nodeCapacity', memoryBytes: 4 * (table.state.jobs.historyBytes - 1), shortage: null })
  t.same([has(table, minute(0), 'a'), has(table, minute(0), 'b'), has(table, minute(0), 'c')], [true, false, true])
})

t.test(
  'from cluster version 10 on, a backfill or an extra run does not expose the run with the greatest name',
  async (t) => {
    const latest = '2026-12-24T02:00:00Z'
    const extra = '2026-12-24T10:15:32+00:00'
    const histories = {
      'version 9': { version: 9, change: () => {}, isKept: false },
      'version 10': { version: 10, change: () => {}, isKept: true },
      upgraded: { version: 9, change: (table: Table) => table.upgrade(), isKept: true },
      // The counters, which have the version, are loaded after the runs.
      reloaded: { version: 10, change: (table: Table) => table.reload(), isKept: true },
    }
    for (const [title, { version, change, isKept }] of Object.entries(histories)) {
      const table = newTable({ historyKiB: 8, version })
      for (const run of [latest, extra, '2026-12-01T02:00:00Z']) finish(table, run)
      change(table)
      for (let index = 0; index < 40; index++) finish(table, `order-${index}`, { lock: 'orders' })
      t.same([has(table, latest), has(table, extra), has(table, '2026-12-01T02:00:00Z')], [isKept, false, true], title)
    }
  },
)

t.test('when the run with the greatest name is forgotten, the next one is protected', async (t) => {
  const table = newTable({ historyKiB: 8 })
  for (const run of ['2027-12-24', '2026-12-24', '2026-12-01']) finish(table, run)
  table.send({ kind: 'forgetRuns', lock, run: '2027-12-24' })
  for (let index = 0; index < 40; index++) finish(table, `order-${index}`, { lock: 'orders' })
  t.same([has(table, '2027-12-24'), has(table, '2026-12-24')], [false, true])
})

t.test('deleting the record of the newest run protects the next one, as a reload would', async (t) => {
  const table = newTable()
  for (const run of ['2026-12-01', '2026-12-24']) finish(table, run)
  forgetRun(table.state, findRun(table.state, lock, '2026-12-24') as RunRecord)
  t.doesNotThrow(() => checkState(table.state))
})

t.test('the upgrade of a full history evicts nothing', async (t) => {
  const table = newTable({ historyKiB: 8, version: 9 })
  for (let index = 40; index > 0; index--) finish(table, minute(index), { lock: `job-${index % 3}` })
  const before = { ...table.state.jobs.evicted }
  table.upgrade()
  t.ok(before.routine > 0)
  t.same(table.state.jobs.evicted, before)
})

t.test('H54 an identity that fills the history evicts its own runs, and not those of others', async (t) => {
  const floods = {
    'undated runs': (table: Table, index: number) => finish(table, `order-${index}`, { lock: 'orders' }),
    'jobs with one dated run': (table: Table, index: number) => finish(table, minute(0), { lock: `job-${index}` }),
  }
  for (const [title, flood] of Object.entries(floods)) {
    // From cluster version 11 on, the flood of jobs is rejected instead.
    const table = newTable({ historyKiB: 16, version: title === 'undated runs' ? 11 : 10 })
    finish(table, 'ownerless')
    table.as('bob')
    // Runs with `keep` have their own quota, so they do not make bob the largest user.
    for (let index = 0; index < 24; index++) finish(table, `kept-${index}`, { keep: true })
    finish(table, 'schema-1')
    finish(table, '2026-12-24')
    table.as('ann')
    for (let index = 0; index < 40; index++) flood(table, index)
    t.ok(table.state.jobs.evicted.premature > 0 && table.state.jobs.historyBytes <= historyBytesMax(table.state), title)
    table.as('bob')
    for (const run of ['ownerless', 'schema-1', '2026-12-24'])
      t.match(table.acquire({ once: run }).result, { code: 'already_done' }, `${title}: ${run}`)
  }
})

t.test('H54 other jobs never evict the latest run of a job, also after an upgrade or a reload', async (t) => {
  const table = newTable({ historyKiB: 8, version: 10 })
  for (const run of ['old-prices', 'new-prices']) finish(table, run)
  finish(table, '2026-12-24', { lock: 'nightly' })
  table.upgrade()
  for (let index = 0; index < 80; index++) {
    finish(table, `event-${index}`, { lock: `webhooks-${index % 4}` })
    if (index === 40) table.reload()
  }
  t.same([has(table, 'old-prices'), has(table, 'new-prices'), has(table, '2026-12-24', 'nightly')], [false, true, true])
  t.ok(table.state.jobs.historyBytes <= historyBytesMax(table.state))
})

t.test('H54 the retry of an earlier run does not expose the latest run to eviction', async (t) => {
  const table = newTable({ historyKiB: 8 })
  table.fail(table.hold({ once: 'earlier' }).token)
  for (const run of ['latest', 'earlier']) finish(table, run)
  for (let index = 0; index < 40; index++) finish(table, `order-${index}`, { lock: 'orders' })
  t.same([has(table, 'earlier'), has(table, 'latest')], [false, true])
})

t.test('H54 an identity whose latest runs fill the history gets no new job, and harms no other', async (t) => {
  const table = newTable({ historyKiB: 16 })
  for (const run of ['schema-1', 'schema-2']) finish(table.as('bob'), run)
  table.as('ann')
  let count = 0
  while (table.state.jobs.historyBytes <= historyBytesMax(table.state)) finish(table, once, { lock: `job-${count++}` })
  t.match(table.acquire({ once, lock: 'one-more' }).result, { code: 'quota_exceeded', limit: 'jobs' })
  t.equal(table.state.jobs.evicted.premature, 0)
  finish(table, 'tomorrow', { lock: 'job-0' })
  t.same([has(table, once, 'job-0'), has(table, 'tomorrow', 'job-0')], [false, true], 'its jobs continue')
  finish(table.as('bob'), once, { lock: 'report' })
  t.ok(has(table, 'schema-1'))
  for (const job of ['job-0', 'job-1', 'job-2']) table.send({ kind: 'forgetRuns', lock: asLockName(job), run: null })
  t.match(table.as('ann').acquire({ once, lock: 'one-more' }).result, { kind: 'granted' })
})

t.test('identities with equal shares lose runs in turn, and a reloaded table evicts the same runs', async (t) => {
  const identities = ['cat', 'ann', 'bob']
  for (const order of ['not reloaded', 'as stored', 'reversed']) {
    const table = newTable({ historyKiB: 16 })
    for (const identity of identities)
      for (const run of ['a', 'b', 'c']) finish(table.as(identity), run, { lock: identity })
    const records = [...toRecords(table.state)]
    if (order !== 'not reloaded')
      table.state = fromRecords(order === 'reversed' ? records.reverse() : records, table.state.limits)
    const evicted = Array.from({ length: 4 }, () => {
      table.send({ kind: 'nodeCapacity', memoryBytes: 4 * (table.state.jobs.historyBytes - 1), shortage: null })
      const run = table.state.jobs.evicted.lastPremature
      return `${run?.identity} ${run?.name}`
    })
    t.same(evicted, ['ann a', 'bob a', 'cat a', 'ann b'], order)
  }
})

t.test('forgetting a dated run does not affect its attempt in progress, but the next starts at 1', async (t) => {
  const table = newTable()
  const run = '2026-12-24'
  const forget = () => table.send({ kind: 'forgetRuns', lock, run }).result
  table.fail(table.hold({ once: run }).token)
  const second = table.hold({ once: run })
  t.match(forget(), { forgotten: 1 })
  table.reload()
  table.fail(second.token)
  t.match(lastRun(table), { state: 'failed', attempt: 2 })
  forget()
  t.equal(table.hold({ once: run }).attempt, 1)
})

t.test('forgetting an earlier run does not expose the newest one to routine eviction', async (t) => {
  const table = newTable({ historyKiB: 8 })
  const earlier = '2026-12-23T02:00:00Z'
  const newest = '2026-12-24T02:00:00Z'
  for (const run of [earlier, newest]) finish(table, run)
  table.send({ kind: 'forgetRuns', lock, run: earlier })
  table.reload()
  for (let index = 0; index < 40; index++) finish(table, minute(index), { lock: 'frequent' })
  t.match(table.acquire({ once: newest }).result, { code: 'already_done' })
})

t.test('an earlier run that executes again does not expose the newest one to routine eviction', async (t) => {
  const forget = (table: Table, run: string) => table.send({ kind: 'forgetRuns', lock, run })
  const fail = (table: Table, run: string) => table.fail(table.hold({ once: run }).token)
  // Each history ends with the completion of the earlier run.
  const histories: Record<string, (table: Table, earlier: string, newest: string) => unknown> = {
    forgotten: (table, earlier, newest) => [finish(table, earlier), finish(table, newest), forget(table, earlier)],
    'forgotten while it was the newest, and failed once': (table, earlier, newest) => [
      ...[finish(table, earlier), forget(table, earlier)],
      ...[finish(table, newest), fail(table, earlier)],
    ],
    retried: (table, earlier, newest) => [fail(table, earlier), finish(table, newest)],
  }
  for (const [title, play] of Object.entries(histories))
    for (const time of ['', 'T02:00:00Z']) {
      // From version 10 on, its name would also protect the newest run.
      const table = newTable({ historyKiB: 8, version: 9 })
      const earlier = `2026-12-23${time}`
      const newest = `2026-12-24${time}`
      play(table, earlier, newest)
      finish(table, earlier)
      table.reload()
      for (let index = 0; index < 20; index++) finish(table, minute(index), { lock: 'frequent' })
      t.same([has(table, earlier), has(table, newest)], [false, true], `${earlier}: ${title}`)
    }
})

t.test('a forgotten run is not counted as a run of its job until it starts again', async (t) => {
  const table = newTable()
  const runCount = () => listJobs(table.state, { prefix: '', after: null, limit: 1 }).jobs[0]?.runCount
  for (const run of ['2026-12-23', '2026-12-24']) finish(table, run)
  table.send({ kind: 'forgetRuns', lock, run: '2026-12-23' })
  t.equal(runCount(), 1)
  const { token } = table.hold({ once: '2026-12-23' })
  t.equal(runCount(), 2)
  table.release(token)
  t.equal(runCount(), 2)
})

t.test('runs with keep are never evicted, and new ones are rejected before they block other work', async (t) => {
  const table = newTable({ historyKiB: 8 })
  for (let index = 0; table.state.jobs.keptBytes < 6 * 1024; index++) finish(table, minute(index), { keep: true })
  t.match(table.acquire({ once, keep: true }).result, { code: 'quota_exceeded', limit: 'keptRuns' })
  for (let index = 0; index < 20; index++) finish(table, `other-${index}`)
  t.match(table.acquire({ once: minute(0), keep: true }).result, { code: 'already_done' })
  t.match(table.acquire({ once: 'other-19' }).result, { code: 'already_done' })
})

t.test('a run that has a standby is not evicted, so its attempts are not reset', async (t) => {
  const table = newTable({ historyKiB: 16 })
  table.fail(table.hold({ once, retryMs: 1_000 }).token)
  // A job's latest run is never evicted anyway.
  table.release(table.hold({ once: 'latest' }).token)
  const standby = table.acquire(waiting)
  resize(table, 0)
  table.at(1_000)
  t.match(table.lastResult(standby), { kind: 'granted', attempt: 2 })
})

t.test("failed runs with standbys count toward their identity's memory, and evict no other runs", async (t) => {
  const table = newTable({ historyKiB: 256 })
  for (let index = 0; index < 10; index++) finish(table.as('bob'), `schema-${index}`, { lock: 'migrations' })
  const failed = { retryMs: 600_000, maxAttempts: 99 }
  const owner = 'o'.repeat(256)
  const cause = 'c'.repeat(256)
  table.as('ann')
  const bytesOfAnn = () => table.state.accounts.get('ann')?.bytes ?? 0
  const addRunWithStandby = (run: string): void => {
    for (let count = 0; count < 19; count++)
      table.fail(table.hold({ once: run, maxAttempts: 99, owner }).token, { cause })
    table.fail(table.hold({ once: run, ...failed }).token)
    table.acquire({ ...waiting, ...failed, once: run, requestId: run })
  }
  for (let index = 0; index < 12; index++) addRunWithStandby(`order-${index}`)
  t.equal(table.state.jobs.evicted.premature, 0)
  table.reload()
  const before = bytesOfAnn()
  table.cancel('order-0')
  t.ok(before - bytesOfAnn() > 19 * 2 * (owner.length + cause.length), 'the charge ends with the last standby')
  for (let index = 1; index < 12; index++) table.cancel(`order-${index}`)
  t.same([has(table, 'order-0'), has(table, 'schema-0', 'migrations')], [false, true])
})

t.test('the last success and the failure count of a job outlive the records that they come from', async (t) => {
  const table = newTable({ historyKiB: 8 })
  finish(table, minute(0), { askedAt: 5_000 })
  for (let index = 1; index <= 30; index++) {
    table.fail(table.hold({ once: minute(index) }).token)
    table.at(table.state.time + 100_000)
  }
  t.notOk(has(table, minute(0)))
  t.same(jobHealth(table.state), [
    { job: 'x', owner: null, schedule: null, succeededAt: 5_000, failures: 30, isFailing: true, isPaused: false },
  ])
})

t.test('a loaded state rejects the remaining waiters of a settled run, in order, while the lock is busy', async (t) => {
  for (const order of ['as stored', 'reversed']) {
    const table = newTable({ phaseWorkMax: 2 })
    table.hold({ once, minHoldMs: 60_000 })
    const waiters = Array.from({ length: 6 }, () => table.acquire(waiting))
    table.release(table.holder() ?? NaN)
    const records = [...toRecords(table.state)]
    table.state = fromRecords(order === 'reversed' ? records.reverse() : records, table.state.limits)
    checkState(table.state)
    const told = table.at(0).map(({ to }) => to.number)
    t.same(told, [waiters[2]?.commandId.number, waiters[3]?.commandId.number], order)
  }
})

t.test('only a whole ISO date or time counts as a dated name', async (t) => {
  const dated = ['2026-12', '2026-W52', '2026-12-24', '2026-12-24T03', '2026-12-24T03:00:00+01:00', '20261224T030000Z']
  const others = ['2026', '20261224', '20261224030000', '2026-13-01', '2026-12-24-add-users', 'v2026-12-24']
  t.same([...dated, ...others].filter(isDateOrTime), dated)
})

t.test('L1 confirming an unattended grant keeps it, and other leases still expire on time', async (t) => {
  const table = new Table()
  const attempt = table.acquire({ requestId: 'run', once: 'tonight', mustConfirm: true, ttlMs: 60_000 })
  table.withdraw(attempt, 'run')
  table.hold({ lock: 'other', ttlMs: 5000 })
  table.send({ kind: 'confirmRun', lock: asLockName('x'), token: asToken(1) })
  table.at(5000)
  t.same([table.holder('x'), table.holder('other')], [1, null])
})
