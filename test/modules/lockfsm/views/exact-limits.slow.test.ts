// The limits of the views, from both sides. The reference views (model/) cover only tables that are too small to reach them.
import t from 'tap'
import { asRequestId, asSessionId, asToken } from '../../../../src/base/ids.ts'
import type { LockName, Sequence } from '../../../../src/base/ids.ts'
import { currentStateEvents } from '../../../../src/lockfsm/views/current-state-events.ts'
import { findDeadlocks } from '../../../../src/lockfsm/views/deadlocks.ts'
import { listFolders } from '../../../../src/lockfsm/views/folders.ts'
import { isOverdue, viewJob } from '../../../../src/lockfsm/views/jobs.ts'
import { fullestSession, longestMultiLockQueue, longestQueue } from '../../../../src/lockfsm/views/limits.ts'
import { startOfLock } from '../../../../src/lockfsm/views/lock-page.ts'
import type { LockPosition } from '../../../../src/lockfsm/views/lock-page.ts'
import {
  checkToken,
  listLocks,
  listSessions,
  lockRange,
  sliceSession,
  viewLock,
  viewRequest,
} from '../../../../src/lockfsm/views/queries.ts'
import { groupNames } from '../../../../src/lockfsm/views/partitions.ts'
import { groupRequests } from '../../../../src/lockfsm/views/workers.ts'
import { CrowdTable, day } from '../crowd-table.ts'
import { lockNamed, openSession } from '../table.ts'

const x = lockNamed('x')
const padded = (index: number): string => `${index}`.padStart(5, '0')

t.test('a lock shows 100 holders, and a token check shows ten and the holder of the token', async (t) => {
  const table = new CrowdTable()
  table.acquireMany(101, { limit: 1000 })
  t.match(viewLock(table.state, x), { holders: { length: 100 }, holderCount: 101 })
  const shownWith = (token: number) => checkToken(table.state, { lock: x, token: asToken(token) }).holders.length
  t.same([shownWith(10), shownWith(11)], [10, 11])
})

t.test('a waiter shows ten of its busy locks and ten waiters ahead', async (t) => {
  const table = new CrowdTable()
  const others = Array.from({ length: 10 }, (_, index) => `other-${index}`)
  table.hold({ others })
  table.acquireMany(11, { waitMs: day })
  table.acquireMany(11, (index) => ({ others, waitMs: day, requestId: `all-${index}` }))
  const view = viewRequest(table.state, { lock: x, session: null, requestId: asRequestId('all-0') })
  t.match(view, { blockedBy: { length: 10, 0: { aheadCount: 11, ahead: { length: 10 } } } })
})

t.test('the pages of a lock list each holder once, also across the chunks in which they are stored', async (t) => {
  const table = new CrowdTable()
  table.acquireMany(1100, { limit: 2000 })
  const tokens: number[] = []
  for (let after: LockPosition | undefined = startOfLock; after !== undefined;) {
    const page = viewLock(table.state, x, { after, limit: 128 })
    tokens.push(...page.holders.map(({ token }) => token))
    after = page.next
  }
  t.same(
    tokens,
    Array.from({ length: 1100 }, (_, index) => index + 1),
  )
})

t.test('a page of folders has 100 entries, and a folder is counted up to 200', async (t) => {
  const table = new CrowdTable()
  table.acquireMany(200, (index) => ({ lock: `full/${index}` }))
  table.acquireMany(201, (index) => ({ lock: `fuller/${index}` }))
  table.acquireMany(99, (index) => ({ lock: `lock-${padded(index)}` }))
  const { state } = table
  const pageAfter = (after: LockName | null) =>
    listFolders(state, { prefix: '', after, limit: 1000 }, (page) => lockRange(state, page))
  const first = pageAfter(null)
  t.same(first.folders, [
    { prefix: 'full/', lockCount: 200, hasMore: false },
    { prefix: 'fuller/', lockCount: 200, hasMore: true },
  ])
  t.equal(first.locks.length, 98)
  t.match(pageAfter(first.next), { locks: [{ lock: 'lock-00098' }], folders: [], next: null })
})

t.test('a filtered page scans 20,000 locks, and a prefix is resynchronized in batches without a gap', async (t) => {
  const table = new CrowdTable()
  table.acquireMany(20_001, (index) => ({ lock: padded(index) }))
  table.acquireMany(2, (index) => ({ lock: padded(19_999 + index), waitMs: day }))
  const page = listLocks(table.state, { prefix: '', after: null, limit: 10, only: 'contended' })
  t.match(page, { locks: [{ lock: '19999' }], next: '19999' })
  const resynchronized = Array.from(currentStateEvents(table.state, { prefix: '00' }), ({ lock }) => lock)
  t.same(
    resynchronized,
    Array.from({ length: 1000 }, (_, index) => padded(index)),
  )
})

t.test(
  'during a backlog, a page ends after 125,000 shared holders, and leaves later folders to the next',
  async (t) => {
    const table = new CrowdTable({ phaseWorkMax: 1 })
    table.acquireMany(125_001, (index) => ({ lock: index === 0 ? 'b' : 'a', mode: 'shared' }))
    table.acquireMany(2, (index) => ({ lock: `c/${index}` }))
    table.acquireMany(2, (index) => ({ lock: `expiring-${index}`, ttlMs: 1000 }))
    const { state } = table
    const firstPage = () => listFolders(state, { prefix: '', after: null, limit: 10 }, (page) => lockRange(state, page))
    t.match(firstPage(), { folders: [{ prefix: 'c/' }], next: null })
    table.at(1000)
    t.match(firstPage(), { locks: [{ lock: 'a' }, { lock: 'b' }], folders: [], next: 'b' })
  },
)

t.test('a page of sessions, and the search for partition groups, read 100,000 sessions', async (t) => {
  const table = new CrowdTable()
  // The harness checks the invariants after each entry only while a table has few requests.
  table.acquireMany(5000, (index) => ({ lock: padded(index) }))
  const pageAfter = (after: Sequence | null) => listSessions(table.state, { after, limit: 10, ownedBy: 'ann' })
  const isPartial = () => groupNames(table.state, { prefix: '', after: null }).isPartial
  table.sendMany(100_000, (index) => openSession({ requestId: `open-${index}`, submittedAt: 0 }))
  t.same([pageAfter(null), isPartial()], [{ sessions: [], next: null }, false])
  const session = table.as('ann').open()
  const first = pageAfter(null)
  t.same([first.sessions, isPartial()], [[], true])
  t.match(pageAfter(first.next), { sessions: [{ session }], next: null })
})

t.test('a session is read in slices of 10,000 requests, as it was at the first slice', async (t) => {
  const table = new CrowdTable()
  const session = table.open()
  const slicesOf = () => {
    const slices = sliceSession(table.state, asSessionId(session))
    return typeof slices === 'string' ? [] : slices
  }
  const { token } = table.hold()
  table.acquireMany(10_000, (index) => ({ session, lock: padded(index) }))
  t.equal([...slicesOf()].length, 1)
  table.acquireMany(2, (index) => ({ session, lock: index === 0 ? 'last' : 'x', waitMs: day }))
  const sizes = []
  for (const { holds, waits } of slicesOf()) {
    sizes.push({ holds: holds.length, waits: waits.length })
    table.release(token)
  }
  t.same(sizes, [
    { holds: 10_000, waits: 1 },
    { holds: 1, waits: 0 },
  ])
})

t.test('a job shows 100 runs by default, and is overdue more than a minute after its time', async (t) => {
  const table = new CrowdTable()
  table.completeMany(101, (index) => ({ once: `run-${index}` }))
  table.send({ kind: 'announceSchedule', lock: x, dueAt: 1000 })
  const { runs, next, schedule } = viewJob(table.state, x)
  t.equal(runs.length, 100)
  t.match(viewJob(table.state, x, { after: next, limit: 100 }), { runs: [{ name: 'run-0' }], next: null })
  t.equal(isOverdue({ schedule, isPaused: false }, 61_000), false)
  t.equal(isOverdue({ schedule, isPaused: false }, 61_001), true)
  t.equal(isOverdue({ schedule, isPaused: true }, 61_001), false)
  t.equal(isOverdue({ schedule: null, isPaused: false }, 61_001), false)
})

t.test(
  'a session or a queue is reported from 1% of its limit, and no longer once it has shrunk or ended',
  async (t) => {
    const table = new CrowdTable({ perSessionMax: 1000, waitersPerLockMax: 1000 })
    const session = table.open()
    const usage = () => [fullestSession, longestQueue, longestMultiLockQueue].map((view) => view(table.state))
    const unused = Array.from({ length: 3 }, () => ({ used: 0, max: 1000 }))
    const grow = (count: number): void => {
      table.acquireMany(count, { session, waitMs: 1000 })
      table.acquireMany(count, { others: ['y'], waitMs: 1000 })
    }
    table.hold()
    grow(9)
    t.same(usage(), unused)
    grow(1)
    t.same(
      usage(),
      [session, 'x', 'x'].map((fullest) => ({ used: 10, max: 1000, fullest })),
    )
    table.reload()
    t.same(
      usage().map(({ used }) => used),
      [10, 10, 10],
    )
    table.close(session)
    table.at(1000)
    t.same(usage(), unused)
  },
)

t.test('a heartbeat reads eight waiters of a partition', async (t) => {
  const table = new CrowdTable()
  table.acquireMany(10, { lock: 'orders/partitions/0', waitMs: day })
  t.match(groupRequests(table.state, 'orders'), { holders: { length: 1 }, waiters: { length: 8 } })
})

function searchAfterWaiting(table: CrowdTable) {
  table.at(5000)
  return findDeadlocks(table.state, () => true)
}

t.test('the search for deadlocks is complete with 100 holders of a lock, and with 20 cycles', async (t) => {
  const isPartialWith = (holderCount: number) => {
    const table = new CrowdTable()
    table.acquireMany(holderCount, { mode: 'shared' })
    table.acquire({ owner: 'writer', waitMs: day })
    return searchAfterWaiting(table).isPartial
  }
  t.same([isPartialWith(100), isPartialWith(101)], [false, true])

  const table = new CrowdTable()
  table.acquireMany(40, (index) => ({ owner: `${index}`, lock: `${index}` }))
  table.acquireMany(40, (index) => ({ owner: `${index}`, lock: `${index ^ 1}`, waitMs: day }))
  t.match(searchAfterWaiting(table), { deadlocks: { length: 20 }, isPartial: false })
})

t.test(
  'the search for deadlocks stops after 50,000 steps, one for each waiter and for each of its holders',
  async (t) => {
    const isPartialWith = (waiterCount: number) => {
      const table = new CrowdTable()
      table.acquireMany(99, { mode: 'shared' })
      table.acquireMany(waiterCount, { owner: 'writer', waitMs: day })
      return searchAfterWaiting(table).isPartial
    }
    t.same([isPartialWith(500), isPartialWith(501)], [false, true])
  },
)

t.test('the search for deadlocks reads 50,000 waiters', async (t) => {
  const table = new CrowdTable()
  table.acquireMany(3 + 49_998, (index) => ({ lock: `anonymous-${index % 3}`, waitMs: day }))
  table.acquireMany(2, (index) => ({ owner: `${index}`, lock: `${index}` }))
  table.acquireMany(2, (index) => ({ owner: `${index}`, lock: `${index ^ 1}`, waitMs: day }))
  t.match(searchAfterWaiting(table), { deadlocks: { length: 1 }, isPartial: false })
  table.acquire({ lock: '0', waitMs: day })
  t.match(searchAfterWaiting(table), { isPartial: true })
})
