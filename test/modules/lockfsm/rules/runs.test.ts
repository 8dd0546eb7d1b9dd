import t from 'tap'
import { asLockName, asToken } from '../../../../src/base/ids.ts'
import { listJobs, viewJob } from '../../../../src/lockfsm/views/jobs.ts'
import { nextDeadline } from '../../../../src/lockfsm/rules/expiry.ts'
import { runsKeptBeforeVersion5 as runsKept } from '../../../../src/lockfsm/rules/old-versions.ts'
import { jobsMax } from '../../../../src/lockfsm/state/jobs.ts'
import { Table } from '../table.ts'
import type { AcquireOptions } from '../table.ts'

const day = 86_400_000
const lock = asLockName('x')
const once = '2026-12-24'
const waiting = { once, waitMs: day }

const fail = (table: Table, token: number | null = table.holder()) => table.fail(token)
const forget = (table: Table, run: string | null) => table.send({ kind: 'forgetRuns', lock, run }).result
const finish = (table: Table, run: string) => table.release(table.hold({ once: run }).token)
const runs = (table: Table) => viewJob(table.state, lock).runs

/** Sends `count` acquires in one entry. */
function askAll(table: Table, count: number, options: (index: number) => AcquireOptions): void {
  const commands = Array.from({ length: count }, (_, index) => table.numbered(table.acquireCommand(options(index))))
  table.entry(null, commands)
}

t.test('H51 standbys wait until the run is done, and then learn when and by whom', async (t) => {
  const table = new Table()
  const { token, requestId } = table.hold({ once, owner: 'a', askedAt: 1_000_000 })
  const first = table.acquire(waiting)
  const tomorrow = table.acquire({ ...waiting, once: '2026-12-25', askedAt: 2_000_000 })
  const last = table.acquire(waiting)
  t.match(table.acquire({ once }).result, { code: 'lock_held' })
  table.at(5_000)
  table.reload()
  table.release(token)
  table.reload()
  const run = { name: once, state: 'done', owner: 'a', requestId, startedAt: 1_000_000, endedAt: 1_005_000 }
  for (const sent of [first, last, table.acquire(waiting)])
    t.match(table.lastResult(sent), { code: 'already_done', run })
  t.match(table.lastResult(tomorrow), { kind: 'granted', run: '2026-12-25', attempt: 1 })
  t.match(runs(table), [{ state: 'running', startedAt: 2_005_000 }, run])
})

t.test('H53 a run that fails or is lost goes to the next waiter, until it has no attempts left', async (t) => {
  const table = new Table()
  table.hold({ once })
  const second = table.acquire(waiting)
  const third = table.acquire(waiting)
  const fourth = table.acquire(waiting)
  fail(table)
  t.match(table.lastResult(second), { kind: 'granted', attempt: 2 })
  table.at(30_000)
  t.match(table.lastResult(third), { kind: 'granted', attempt: 3 })
  t.match(viewJob(table.state, lock), { waiting: 1, runs: { length: 1, 0: { state: 'running', attempt: 3 } } })
  table.send({ kind: 'breakLock', lock, token: null, reason: null })
  const givenUp = { code: 'attempts_exhausted', run: { state: 'given_up', attempt: 3, endedBy: 'broken' } }
  t.match(table.lastResult(fourth), givenUp)
  t.match(table.acquire({ once, maxAttempts: 9 }).result, givenUp)
  t.match(forget(table, once), { forgotten: 1 })
  t.match(table.hold({ once }), { attempt: 1 })
})

t.test('an unclaimed or canceled grant does not count as an attempt', async (t) => {
  const table = new Table()
  table.cancel(table.hold({ once }).requestId)
  table.withdraw(table.acquire({ once, requestId: 'gone' }), 'gone')
  const session = table.open(5_000)
  table.withdraw(table.acquire({ ...waiting, session, requestId: 'crashed' }), 'crashed', { session })
  const alive = table.acquire(waiting)
  table.at(2_000)
  table.at(5_000)
  t.match(table.lastResult(alive), { kind: 'granted', attempt: 1 })
})

t.test('H50 "done" counts after the lock was lost, until the next attempt is granted', async (t) => {
  const table = new Table()
  const first = table.hold({ once, ttlMs: 1_000 })
  table.at(1_000)
  const second = table.hold({ once, ttlMs: 1_000, lockDelayMs: 10_000 })
  t.match(table.release(first.token), { code: 'token_stale' })
  const third = table.acquire(waiting)
  table.at(2_000)
  t.match(table.release(first.token), { code: 'token_stale' })
  t.match(fail(table, second.token), { code: 'token_stale' })
  for (const _ of ['first', 'repeated']) t.match(table.release(second.token), { kind: 'released', late: true })
  t.match(table.lastResult(third), { code: 'already_done', run: { attempt: 2, endedBy: 'expired' } })
})

t.test('a holder that reported "failed" cannot report "done" afterwards', async (t) => {
  const table = new Table()
  const { token } = table.hold({ once })
  fail(table)
  table.at(100_000)
  t.match(table.release(token), { code: 'token_stale' })
  t.match(runs(table), [{ state: 'failed' }])
})

t.test('H52 names of runs have no order, and belong to their job', async (t) => {
  const table = new Table()
  for (const run of ['2027-12-24', once, 'é', 'e\u0301', '__proto__']) finish(table, run)
  t.match(table.hold({ lock: 'y', once }), { attempt: 1 })
  t.equal(table.hold().run, undefined, 'without `once` it is a lock like any other')
})

t.test('a retry of the acquire that completed the run gets its own request id in the rejection', async (t) => {
  const table = new Table()
  const { token, requestId } = table.hold({ once })
  t.match(table.acquire({ once, requestId, askedAt: 9 }).result, { token, attempt: 1 })
  t.match(table.acquire({ requestId }).result, { code: 'request_mismatch', field: 'once' })
  t.match(table.acquire({ once, requestId, maxAttempts: 1 }).result, { field: 'maxAttempts' })
  table.release(token)
  t.match(table.acquire({ once, requestId }).result, { code: 'already_released' })
  table.at(100_000)
  t.match(table.acquire({ once, requestId }).result, { code: 'already_done', run: { requestId } })
})

t.test('a holder that downgrades is still executing its run', async (t) => {
  const table = new Table()
  const { token } = table.hold({ once, minHoldMs: 1_000 })
  table.downgrade(token)
  table.hold({ mode: 'shared' })
  const next = table.acquire(waiting)
  table.reload()
  t.match(runs(table), [{ state: 'running', token }])
  table.release(token)
  t.match(table.lastResult(next), { code: 'already_done' })
})

t.test('H54 before cluster version 5 the last runs of a job are kept for ever, and make no entry due', async (t) => {
  const table = new Table({ version: 4 })
  for (let run = 0; run < runsKept; run++) finish(table, `${run}`)
  table.reload()
  finish(table, 'one more')
  t.equal(nextDeadline(table.state), null)
  table.at(1_000 * day)
  t.match(table.acquire({ once: '1' }).result, { code: 'already_done' })
  t.match(finish(table, '0'), { kind: 'released' })
  t.match(forget(table, null), { forgotten: runsKept })
  t.same(listJobs(table.state, { prefix: '', after: null, limit: 1 }), { jobs: [], next: null })
})

t.test('a job beyond the limit is rejected, and no other job is evicted for it', async (t) => {
  const table = new Table()
  finish(table, once)
  askAll(table, jobsMax - 1, (index) => ({ lock: `job-${index}`, once }))
  t.match(table.acquire({ lock: 'y', once }).result, { code: 'quota_exceeded', limit: 'jobs', max: jobsMax })
  finish(table, 'another run')
  forget(table, null)
  t.match(table.hold({ lock: 'y', once }), { attempt: 1 })
})

t.test(
  'before cluster version 5 an entry rejects a bounded number of waiters for a settled run, and none of the others is granted',
  async (t) => {
    const table = new Table({ version: 4 })
    const { token } = table.hold({ once })
    askAll(table, 2_500, () => waiting)
    const other = table.acquire({ waitMs: day })
    table.release(token)
    table.reload()
    t.same([table.queue().length, table.holder(), nextDeadline(table.state)], [1_501, null, 0])
    const told = [table.at(0), table.at(0)].map((all) => all.filter(({ result }) => 'run' in result).length)
    t.same(told, [1_000, 500])
    t.match(table.lastResult(other), { kind: 'granted' })
  },
)

t.test('a retry that finds the last attempt expired ends it, and learns that no attempts are left', async (t) => {
  const table = new Table()
  askAll(table, 10_000, (index) => ({ lock: `due-first-${index}`, ttlMs: 1_000 }))
  table.hold({ once, maxAttempts: 1, ttlMs: 1_000 })
  table.acquire({ ...waiting, requestId: 'again' })
  const outcomes = table.entry(1_000, [table.numbered(table.acquireCommand({ ...waiting, requestId: 'again' }))])
  t.match(outcomes, [{ result: { code: 'attempts_exhausted' } }, { result: { code: 'attempts_exhausted' } }])
})

t.test('no other identity can finish a run, also when its holder has lost the lock', async (t) => {
  const table = new Table()
  const as = (identity: string) => ({ by: { identity, limit: null, mayOperate: false } })
  table.send({ ...table.acquireCommand({ once }), ...as('billing') })
  const release = { kind: 'release', lock, token: asToken(1), session: null } as const
  t.match(table.send({ ...release, kind: 'releaseFailed', cause: null, isInterrupted: false, ...as('other') }).result, {
    code: 'not_owner',
  })
  table.at(30_000)
  t.match(table.send({ ...release, ...as('other') }).result, { code: 'not_owner' })
  table.send({ ...release, ...as('billing') })
  t.match(runs(table), [{ state: 'done', identity: 'billing' }])
})

t.test('an identity with a limit cannot use up the jobs of all others', async (t) => {
  const table = new Table()
  const run = (identity: string, job: string, name = once) => {
    const by = { identity, limit: 2, mayOperate: false }
    const { result } = table.send({ by, ...table.acquireCommand({ lock: job, once: name }) })
    return result.kind === 'granted' ? table.release(result.token, { lock: job }) : result
  }
  for (const job of ['x', 'y']) run('billing', job)
  table.reload()
  t.match(run('billing', 'z'), { code: 'quota_exceeded', limit: 'jobs', max: 2, identity: 'billing' })
  t.match([run('billing', 'x', 'next'), run('other', 'w')], [{ kind: 'released' }, { kind: 'released' }])
  forget(table, null)
  t.match(run('billing', 'z'), { kind: 'released' })
})
