// H39: a limit that is off by one makes the replicas of two releases diverge. The generated histories are too small to
// reach these limits, so each test stands on both sides of one. The numbers are written out, because they must not follow
// a change of the source.
import t from 'tap'
import { asLockName, asRequestId, asSessionId, asToken } from '../../../../src/base/ids.ts'
import { memberLockOf } from '../../../../src/base/partition-groups.ts'
import { keyStateOf } from '../../../../src/lockfsm/rules/key-conditions.ts'
import type { Command } from '../../../../src/lockfsm/state/command.ts'
import { historyBytesMax, viewJob } from '../../../../src/lockfsm/views/jobs.ts'
import { breakCommand, CrowdTable, day, revokeCommand } from '../crowd-table.ts'
import { openSession } from '../table.ts'
import type { AcquireOptions } from '../table.ts'

const x = asLockName('x')

t.test('a session lists its last 64 taken grants', async (t) => {
  const table = new CrowdTable()
  const session = table.openSupportingRevoke()
  table.acquireMany(65, (index) => ({ session, lock: `lock-${index}` }))
  const listed = () => table.state.sessions.get(asSessionId(session))?.taken?.map(({ token }) => token) ?? []
  table.sendMany(64, (index) => breakCommand(`lock-${index}`))
  t.same([listed().length, listed()[0]], [64, 1])
  table.send(breakCommand('lock-64'))
  t.same([listed().length, listed()[0]], [64, 2])
})

t.test('a session can have 64 revoked grants, and the next revokes the whole session', async (t) => {
  const table = new CrowdTable()
  const session = table.openSupportingRevoke()
  table.acquireMany(65, (index) => ({ session, lock: `lock-${index}` }))
  t.match(
    table.sendMany(64, (index) => revokeCommand(`lock-${index}`)),
    { sessionCount: 0 },
  )
  t.match(table.send(revokeCommand('lock-64')).result, { sessionCount: 1 })
})

t.test('one command revokes 2,000 grants, and reports as many that were revoked before', async (t) => {
  const table = new CrowdTable()
  table.acquireMany(6001, { mode: 'shared' })
  const reported = [1, 2, 3, 4].map(() => table.send(revokeCommand()).result)
  t.match(reported, [{ revoked: 2000 }, { revoked: 4000 }, { revoked: 4000 }, { revoked: 2001 }])
})

t.test('a revocation names ten holders and ten sessions', async (t) => {
  const table = new CrowdTable()
  for (let count = 0; count < 11; count++) table.hold({ session: table.open(), mode: 'shared' })
  t.match(table.send(revokeCommand()).result, { sessionCount: 11, holders: { length: 10 }, sessions: { length: 10 } })
})

t.test('one command breaks 10,000 grants, and names ten', async (t) => {
  const table = new CrowdTable()
  table.acquireMany(10_001, { mode: 'shared' })
  t.match(table.send(breakCommand()).result, { ended: 10_000, holders: { length: 10 } })
  t.match(table.send(breakCommand()).result, { ended: 1 })
})

/** Returns a table with a backlog, in which `x` has this many shared holders. */
function backlogWithReaders(count: number, ttlMs: number): CrowdTable {
  const table = new CrowdTable({ phaseWorkMax: 1 })
  table.acquireMany(9, (index) => ({ lock: `earlier-${index}`, ttlMs: 500 }))
  table.acquireMany(count, { mode: 'shared', ttlMs })
  table.at(1000)
  return table
}

t.test('during a backlog, an acquire inspects 64 shared holders, and is deferred if there are more', async (t) => {
  t.match(backlogWithReaders(64, day).acquire().result, { code: 'lock_held' })
  t.match(backlogWithReaders(65, day).acquire().result, { code: 'deferred' })
})

t.test('a key transaction sees through the records of 100 ended holders', async (t) => {
  t.equal(keyStateOf(backlogWithReaders(100, 1000).state, x), 'free')
  t.equal(keyStateOf(backlogWithReaders(101, 1000).state, x), 'native')
})

t.test('a rejection finds a live holder among the first 100 records', async (t) => {
  const holdersBehind = (endedCount: number) => {
    const table = new CrowdTable({ phaseWorkMax: 1 })
    table.acquireMany(9, (index) => ({ lock: `earlier-${index}`, ttlMs: 500 }))
    table.acquireMany(endedCount + 1, (index) => ({ mode: 'shared', ttlMs: index < endedCount ? 1000 : day }))
    table.send({ kind: 'pause', name: 'x', isPrefix: false, ...pauseFields(table) })
    table.at(1000)
    return table.acquire().result
  }
  t.match(holdersBehind(99), { code: 'lock_held', holders: { length: 1 } })
  t.match(holdersBehind(100), { code: 'lock_held', holders: [] })
})

function pauseFields({ state }: CrowdTable) {
  return { durationMs: null, reason: null, owner: null, at: 0, submittedAt: state.time }
}

t.test(
  'the search for the limit of a semaphore is free for 32 waiters, and costs 1/32 for each further one',
  async (t) => {
    const resultBehind = (waiterCount: number) => {
      const table = new CrowdTable({ phaseWorkMax: 1 })
      table.acquireMany(1 + waiterCount, { waitMs: day })
      return table.acquire({ limit: 2, waitMs: day }).result
    }
    t.match(resultBehind(64), { kind: 'queued' })
    t.match(resultBehind(65), { code: 'deferred' })
  },
)

t.test('checking the owners of the requests in a session without an owner costs one unit for 32', async (t) => {
  const secondResult = (requestCount: number) => {
    const table = new CrowdTable({ phaseWorkMax: 1 })
    const session = table.open()
    table.as('ann').acquire({ session })
    table.acquireMany(requestCount - 1, (index) => ({ session, lock: `lock-${index}` }))
    const by = { identity: 'bob', mayOperate: false, limit: null }
    return table.sendMany(2, () => ({ kind: 'closeSession', session: asSessionId(session), by }))
  }
  t.match(secondResult(31), { code: 'not_owner' })
  t.match(secondResult(32), { code: 'deferred' })
})

t.test('searching all identities for a request id costs one unit for 32 ids', async (t) => {
  const table = new CrowdTable({ phaseWorkMax: 1 })
  const actor = (index: number) => ({ identity: `tenant-${index}`, mayOperate: false, limit: null })
  table.sendMany(16, (index) => ({ by: actor(index), ...table.acquireCommand({ lock: `held-${index}` }) }))
  const oneLock = { lock: 'held-0' }
  const twoLocks = { lock: 'held-0', others: ['held-1'] }
  t.match(table.acquireMany(2, oneLock), { code: 'lock_held' })
  t.match(table.acquireMany(2, twoLocks), { code: 'deferred' })
  t.match(
    table.sendMany(2, () => ({ by: actor(0), ...table.acquireCommand(twoLocks) })),
    { code: 'lock_held' },
  )

  table.sendMany(16, (index) => ({ by: actor(16 + index), ...table.acquireCommand({ lock: `more-${index}` }) }))
  const cancelAs = (mayOperate: boolean): Command => ({
    kind: 'cancelRequest',
    lock: x,
    session: null,
    requestId: asRequestId('unknown'),
    by: { ...actor(0), mayOperate },
  })
  t.match(
    table.sendMany(2, () => cancelAs(false)),
    { kind: 'requestCancelled' },
  )
  t.match(
    table.sendMany(2, () => cancelAs(true)),
    { code: 'deferred' },
  )
})

t.test('a multi-lock request has at most 64 locks, and its last part can be canceled after the others', async (t) => {
  const table = new CrowdTable()
  const others = Array.from({ length: 64 }, (_, index) => `lock-${index}`)
  table.as('ann').hold({ others, requestId: 'all' })
  t.same([table.holder('lock-62'), table.holder('lock-63')], [64, null])
  table.sendMany(63, (index) => breakCommand(index === 62 ? 'x' : `lock-${index}`))
  table.renewGrant(64, { lock: 'lock-62', ttlMs: day })
  table.at(100_000)
  t.match(table.cancel('all'), { state: 'released' })
  t.equal(table.holder('lock-62'), null)
})

t.test('the cleanup of a large session finds an awaited grant within 20,000 waiters and holders', async (t) => {
  const isFreedFirst = (earlierWaiterCount: number) => {
    const table = new CrowdTable({ phaseWorkMax: 1 })
    const session = table.open()
    table.acquireMany(2, (index) => ({ session, lock: `lock-${index}` }))
    table.acquireMany(1 + earlierWaiterCount, { waitMs: day })
    table.acquire({ lock: 'lock-1', waitMs: day })
    table.close(session)
    return table.holder('lock-1') === null
  }
  t.same([isFreedFirst(19_998), isFreedFirst(19_999)], [true, false])
})

t.test('a request overtakes 256 waiters whose run is in backoff', async (t) => {
  const resultsBehind = (waiterCount: number) => {
    const table = new CrowdTable()
    table.fail(table.hold({ once: 'failing', retryMs: day }).token)
    table.acquireMany(waiterCount, { once: 'failing', waitMs: day })
    const first = table.acquire({ once: 'first', waitMs: day })
    const second = table.acquire({ once: 'second', waitMs: day })
    table.release(table.holder() ?? 0)
    return [first.result.kind, table.lastResult(second).kind]
  }
  t.same(resultsBehind(256), ['granted', 'granted'])
  t.same(resultsBehind(257), ['queued', 'queued'])
})

t.test('a backoff doubles six times up to a day, and a run lists its last 20 failures', async (t) => {
  const backoffsOf = (retryMs: number, count: number) => {
    const table = new CrowdTable()
    const runs = Array.from({ length: count }, () => {
      table.fail(table.hold({ once: 'failing', retryMs, maxAttempts: 100 }).token)
      const [run] = viewJob(table.state, x).runs
      table.at(table.state.time + day)
      return run
    })
    return { backoffs: runs.map((run) => run?.retryInMs), failures: runs.at(-1)?.failures ?? [] }
  }
  const { backoffs, failures } = backoffsOf(1, 21)
  t.same(backoffs.slice(0, 9), [1, 2, 4, 8, 16, 32, 64, 64, 64])
  t.same([failures.length, failures[0]?.attempt], [20, 2])
  t.same(backoffsOf(day / 2, 3).backoffs, [day / 2, day, day])
})

t.test('a lost attempt can finish its run while that is among the last 100 records of the job', async (t) => {
  const resultAfter = (laterCount: number) => {
    const table = new CrowdTable()
    const { token } = table.hold({ once: 'lost' })
    table.send(breakCommand())
    table.completeMany(laterCount, (index) => ({ once: `later-${index}` }))
    return table.release(token)
  }
  t.match(resultAfter(99), { kind: 'released', late: true })
  t.match(resultAfter(100), { code: 'token_stale' })
})

t.test('a retry is rejected while ten runs of its job are requested, and changes nothing', async (t) => {
  const table = new CrowdTable()
  table.send({ kind: 'announceSchedule', lock: x, dueAt: 1 })
  const runs = Array.from({ length: 11 }, (_, index) => `2027-01-${10 + index}T00:00:00Z`)
  for (const once of runs) table.fail(table.hold({ once, maxAttempts: 1 }).token)
  const results = runs.map((run) => table.send({ kind: 'retryRun', lock: x, run }).result)
  t.match(results.slice(-2), [{ scheduled: true }, { code: 'quota_exceeded', limit: 'requestedRuns', max: 10 }])
  t.match(table.acquire({ once: runs[10] ?? '' }).result, { code: 'attempts_exhausted' })
})

t.test('a table has 10,000 jobs and 256 pauses', async (t) => {
  const table = new CrowdTable()
  const announce = (lock: string): Command => ({ kind: 'announceSchedule', lock: asLockName(lock), dueAt: 1 })
  t.match(
    table.sendMany(10_000, (index) => announce(`job-${index}`)),
    { kind: 'done' },
  )
  t.match(table.send(announce('x')).result, { limit: 'jobs', max: 10_000 })
  const pause = (name: string): Command => ({ kind: 'pause', name, isPrefix: false, ...pauseFields(table) })
  t.match(
    table.sendMany(256, (index) => pause(`lock-${index}`)),
    { kind: 'paused' },
  )
  t.match(table.send(pause('x')).result, { limit: 'pauses', max: 256 })
})

t.test('one command forgets 1,000 runs, and one entry evicts as many', async (t) => {
  const table = new CrowdTable()
  table.completeMany(2100, (index) => ({ once: `run-${index}` }))
  t.match(table.send({ kind: 'forgetRuns', lock: x, run: null }).result, { forgotten: 1000, remaining: 1100 })
  table.send({ kind: 'nodeCapacity', memoryBytes: 1, shortage: null })
  t.equal(table.state.jobs.byName.get(x)?.runs.size, 100)
})

t.test('an identity keeps 10,000 partition groups, and then loses the oldest', async (t) => {
  const table = new CrowdTable()
  const session = table.open(day)
  const lockAt = (index: number) => asLockName(memberLockOf(`group-${index}`, session))
  const proclaim = (index: number): Command => {
    return {
      kind: 'proclaim',
      lock: lockAt(index),
      token: asToken(index + 1),
      metadata: '{"partitions":1}',
      revision: null,
    }
  }
  table.acquireMany(10_001, (index) => ({ session, lock: lockAt(index) }))
  const { byName } = table.state.groups
  table.sendMany(10_000, proclaim)
  t.same([byName.size, byName.has(asLockName('group-0'))], [10_000, true])
  table.send(proclaim(10_000))
  t.same([byName.size, byName.has(asLockName('group-0'))], [10_000, false])
})

t.test('the table keeps the last uses of 4,096 keys', async (t) => {
  const table = new CrowdTable()
  table.send({ kind: 'recordKeyUses', ids: Array.from({ length: 4097 }, (_, index) => `key-${index}`), at: 1 })
  const uses = table.state.keyUses?.uses ?? []
  t.same([uses.length, uses[0]?.id], [4096, 'key-1'])
})

t.test('the options of a request are clamped to their greatest values', async (t) => {
  const table = new CrowdTable()
  t.match(table.hold({ lock: 'semaphore', limit: 1_000_001, permits: 1_000_001 }), { limit: 1e6, permits: 1e6 })
  table.hold({ once: 'run', maxAttempts: 1001, askedAt: 1e15 })
  t.match(viewJob(table.state, x).runs, [{ maxAttempts: 1000, startedAt: 25e13 }])
})

t.test('the memory for ended tokens is at least 1 MiB, and for the history of runs 32 MiB by default', async (t) => {
  const table = new CrowdTable()
  t.equal(historyBytesMax(table.state), 33_554_432)
  table.acquireMany(2000, (index) => ({ lock: `${index}`.padStart(500, '0'), ttlMs: 1000 }))
  table.send({ kind: 'nodeCapacity', memoryBytes: 100_000, shortage: null })
  for (let entries = 0; entries < 6; entries++) table.at(1000)
  const { bytes, byToken } = table.state.endedTokens
  t.equal(byToken.size, Math.floor(1_048_576 / (bytes / byToken.size)))
})

t.test('before cluster version 5, an entry ends 1,000 sessions, 1,000 waiters or 10,000 requests', async (t) => {
  const sessions = new CrowdTable({ version: 4 })
  sessions.sendMany(1001, (index) => openSession({ requestId: `open-${index}`, submittedAt: 0 }))
  sessions.at(day)
  t.equal(sessions.state.sessions.size, 1)

  const waiters = new CrowdTable({ version: 4 })
  waiters.acquireMany(1002, { ttlMs: day, waitMs: 1000 })
  waiters.at(1000)
  t.equal(waiters.state.waiting, 1)

  const grants = new CrowdTable({ version: 4 })
  grants.acquireMany(10_001, (index) => ({ lock: `lock-${index}` }))
  grants.at(day)
  t.equal(grants.state.held, 1)
})

t.test('before cluster version 5, the requests of a session count toward these caps', async (t) => {
  const sessionsLeft = (count: number, optionsAt: (index: number) => AcquireOptions) => {
    const table = new CrowdTable({ version: 4 })
    table.hold({ ttlMs: day })
    const session = table.open(1000)
    table.open(2000)
    table.acquireMany(count, (index) => ({ session, ...optionsAt(index) }))
    table.at(2000)
    return table.state.sessions.size
  }
  const waiter = () => ({ waitMs: day })
  const grant = (index: number) => ({ lock: `lock-${index}` })
  t.same([sessionsLeft(999, waiter), sessionsLeft(1000, waiter)], [0, 1])
  t.same([sessionsLeft(9999, grant), sessionsLeft(10_000, grant)], [0, 1])
})

t.test('before cluster version 5, the expired waiters at the heads of queues share the cap of an entry', async (t) => {
  const table = new CrowdTable({ version: 4 })
  table.acquireMany(2, (index) => ({ lock: `lock-${index}`, ttlMs: 500 }))
  table.acquireMany(1200, (index) => ({ lock: `lock-${index % 2}`, waitMs: 1000 }))
  table.at(1000)
  t.equal(table.state.waiting, 200)
})

t.test('before cluster version 5, an entry lets 1,000 readers join, and dismisses 1,000 standbys', async (t) => {
  const readers = new CrowdTable({ version: 4 })
  const writer = readers.hold()
  readers.acquireMany(1003, { mode: 'shared', waitMs: day })
  readers.release(writer.token)
  t.equal(readers.state.waiting, 2)
  readers.at(0)
  t.equal(readers.state.waiting, 0)

  const standbys = new CrowdTable({ version: 4 })
  const worker = standbys.hold({ once: 'run' })
  standbys.acquireMany(1002, { once: 'run', waitMs: day })
  standbys.release(worker.token)
  t.same([standbys.state.waiting, standbys.state.held], [2, 0])
  standbys.at(0)
  t.same([standbys.state.waiting, standbys.state.held], [0, 0])
})
