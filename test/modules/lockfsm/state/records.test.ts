import t from 'tap'
import { asClusterTime } from '../../../../src/base/ids.ts'
import { nextDeadline } from '../../../../src/lockfsm/rules/expiry.ts'
import { checkState } from '../../../support/lockfsm/invariants.ts'
import { fromRecords } from '../../../../src/lockfsm/checkpoint/load.ts'
import { toRecords } from '../../../support/lockfsm/records.ts'
import { defaultLimits } from '../../../../src/lockfsm/state/state.ts'
import type { LockState } from '../../../../src/lockfsm/state/state.ts'
import { newestClusterVersion } from '../../../../src/lockfsm/state/version.ts'
import { Table, openSession, sortedRecords } from '../table.ts'

const day = 86_400_000

/** A table that has a record of every kind. */
function full(): Table {
  // The table starts before release blocks and is upgraded, so that it has both forms of tombstones.
  const table = new Table({ version: 2 })
  const session = table.open(day)
  const closed = table.open()
  table.hold({ lock: 'a', session, owner: 'me', metadata: '{"n":1}' })
  table.hold({ lock: 'b', ttlMs: day })
  table.acquire({ lock: 'a', session, requestId: 'waits', waitMs: day, pollMs: 5_000, node: 'n2' })
  table.acquire({ lock: 'a', session, requestId: 'waits', waitMs: day, pollMs: 9_000 })
  const unattended = table.acquire({ lock: 'b', requestId: 'unattended', waitMs: day })
  table.withdraw(unattended, 'unattended')
  table.release(table.hold({ lock: 'c', session, requestId: 'released' }).token, { lock: 'c' })
  table.release(table.hold({ lock: 'c', session: closed }).token, { lock: 'c' })
  table.close(closed)
  table.hold({ lock: 'd', session, requestId: 'was-cancelled' })
  table.cancel('was-cancelled', { lock: 'd', session })
  table.cancel('never-came')
  table.release(table.hold({ lock: 'f', requestId: 'released-before' }).token, { lock: 'f' })
  table.state.version = newestClusterVersion
  table.release(table.hold({ lock: 'f', requestId: 'released-after' }).token, { lock: 'f' })
  table.release(table.hold({ lock: 'f', session, requestId: 'released-in-session' }).token, { lock: 'f' })
  table.hold({ lock: 'e', ttlMs: 1_000, requestId: 'expired' })
  table.at(1_000)
  return table
}

t.test('every kind of record is written, and loading them in any order gives the same state', async (t) => {
  const { state } = full()
  const records = [...toRecords(state)]
  t.same(
    new Set(records.map(({ kind }) => kind)),
    new Set([
      'counters',
      'nodeEpoch',
      'session',
      'request',
      'rememberedRequest',
      'rememberedOpening',
      'releasedToken',
      'releaseBlock',
      'endedToken',
    ]),
  )
  for (let turn = 0; turn < records.length; turn += 1) {
    const turned = [...records.slice(turn), ...records.slice(0, turn)]
    const loaded = fromRecords(turn % 2 === 0 ? turned : turned.reverse(), defaultLimits)
    checkState(loaded)
    t.same(sortedRecords(loaded), sortedRecords(state))
    t.equal(nextDeadline(loaded), nextDeadline(state))
    t.equal(loaded.tombstones.count, state.tombstones.count)
  }
})

t.test('S7 sessions and requests are restored with every field, even those that `apply` never reads', async (t) => {
  const table = full()
  table.send(openSession({ requestId: 'described', name: 'worker', metadata: '{"n":2}', submittedAt: 1_000 }))
  const loaded = fromRecords(toRecords(table.state), defaultLimits)
  t.same(living(loaded), living(table.state))
})

/** All live records, without the fields that are rebuilt at every load. */
function living({ sessions, sessionless }: LockState): readonly object[] {
  const derived = new Set(['requests', 'heapPosition', 'digested', 'changedIndex'])
  const ofSessions = [...sessions.values()].flatMap((session) => [session, ...session.requests.values()])
  return [...ofSessions, ...sessionless.values()].map((item) => {
    const names = item.kind === 'request' ? { lock: item.lock.name, session: item.session?.id ?? null } : {}
    return Object.fromEntries(Object.entries({ ...item, ...names }).filter(([field]) => !derived.has(field)))
  })
}

t.test('records are plain data: they survive JSON', async (t) => {
  const { state } = full()
  const texts = [...toRecords(state)].map((record) => JSON.stringify(record))
  const loaded = fromRecords(
    texts.map((text) => JSON.parse(text)),
    defaultLimits,
  )
  t.same(sortedRecords(loaded), texts.sort())
})

t.test("a session's record does not contain its requests, and no record is longer than necessary", async (t) => {
  const table = new Table()
  const session = table.open(day)
  for (let index = 0; index < 100; index += 1) table.hold({ lock: `l${index}`, session })
  const [record] = [...toRecords(table.state)].filter(({ kind }) => kind === 'session')
  t.ok(JSON.stringify(record).length < 360)
})

t.test(
  "H25 a session's grants end in the order of their tokens, whatever order their records were loaded in",
  async (t) => {
    const history = (isReloaded: boolean) => {
      const table = new Table()
      const session = table.open(5_000)
      for (const lock of ['y', 'x', 'z']) table.hold({ lock, session })
      const calls = ['x', 'y', 'z'].map((lock) => table.acquire({ lock, waitMs: day }))
      if (isReloaded) table.reload()
      table.at(5_000)
      return { prediction: calls.map((call) => table.lastResult(call)), records: sortedRecords(table.state) }
    }
    t.same(history(true), history(false))
  },
)

t.test('B105 a reload neither loses nor moves a deadline', async (t) => {
  const table = new Table()
  const session = table.open(10_000)
  table.hold({ lock: 'a', session })
  table.hold({ lock: 'b', ttlMs: 10_000 })
  table.at(4_000)
  table.reload()
  t.equal(nextDeadline(table.state), 10_000)
  table.at(9_999)
  t.equal(table.state.held, 2)
  table.at(10_000)
  t.equal(table.state.held, 0)
})

t.test('B105 whether a renewal or the end comes first is decided by the log, also after a reload', async (t) => {
  for (const isReloaded of [false, true]) {
    const table = new Table()
    const early = table.open(10_000)
    const late = table.open(10_000)
    if (isReloaded) table.reload()
    table.at(9_999)
    table.renew(early)
    table.at(10_000)
    t.match(table.renew(early, late), { renewals: [{ ttlMs: 10_000 }, { rejection: 'session_ended' }] })
  }
})

t.test('loading fails without the counters, because a token could be issued twice', async (t) => {
  const records = [...toRecords(full().state)].filter(({ kind }) => kind !== 'counters')
  t.throws(() => fromRecords(records, defaultLimits), /counters/)
})

t.test('loading finds records that contradict each other', async (t) => {
  const records = [...toRecords(full().state)]
  const orphan = records.filter(({ kind }) => kind !== 'session')
  t.throws(() => fromRecords(orphan, defaultLimits), /session of a request/)
  const twice = records.flatMap((record) =>
    record.kind === 'request' && record.token !== null
      ? [record, { ...record, requestId: record.requestId, session: null }]
      : [record],
  )
  t.throws(() => fromRecords(twice, defaultLimits), /one holder/)
  t.equal(asClusterTime(1_000), full().state.time)
})
