import t from 'tap'
import { asClusterTime, asRequestId, asToken } from '../../../../src/base/ids.ts'
import type { RequestId } from '../../../../src/base/ids.ts'
import type { NumberedCommand } from '../../../../src/lockfsm/state/command.ts'
import type { Result } from '../../../../src/lockfsm/state/outcome.ts'
import { nextDeadline } from '../../../../src/lockfsm/rules/expiry.ts'
import { checkState } from '../../../support/lockfsm/invariants.ts'
import { checkToken } from '../../../../src/lockfsm/views/queries.ts'
import { viewSession } from '../../../support/lockfsm/view-session.ts'
import { Table, lockNamed, sessionNamed } from '../table.ts'
import { newestClusterVersion } from '../../../../src/lockfsm/state/version.ts'

const day = 86_400_000

t.test('sessions, grants and waits end exactly at their deadline, not a millisecond before', async (t) => {
  const table = new Table()
  const session = table.open(10_000)
  table.hold({ lock: 'of-session', session })
  table.hold({ lock: 'own', ttlMs: 10_000 })
  table.hold({ lock: 'long', ttlMs: day })
  const wait = table.acquire({ lock: 'long', waitMs: 10_000 })
  t.same(table.at(9_999), [])
  t.match([table.holder('of-session'), table.holder('own')], [1, 2])
  table.at(10_000)
  t.match([table.holder('of-session'), table.holder('own')], [null, null])
  t.match(table.lastResult(wait), { code: 'wait_timeout' })
  t.equal(table.state.sessions.size, 0)
})

t.test('nextDeadline is the earliest time at which something is due, and an entry of that time ends it', async (t) => {
  const table = new Table()
  t.equal(nextDeadline(table.state), null)
  const session = table.open(9_000)
  t.equal(nextDeadline(table.state), 9_000)
  table.hold({ lock: 'a', ttlMs: 8_000 })
  t.equal(nextDeadline(table.state), 8_000)
  table.acquire({ lock: 'a', session, waitMs: 7_000, pollMs: 6_000 })
  t.equal(nextDeadline(table.state), 6_000)
  const unattended = table.acquire({ lock: 'b', requestId: 'b' })
  table.withdraw(unattended, 'b')
  t.equal(nextDeadline(table.state), 2_000)
  for (const time of [2_000, 6_000, 7_000, 8_000, 9_000]) {
    t.equal(nextDeadline(table.state), time)
    table.at(time)
  }
  t.equal(nextDeadline(table.state), null)
})

t.test('tombstones and ended tokens have no deadline', async (t) => {
  const table = new Table()
  table.release(table.hold().token)
  table.hold({ ttlMs: 1_000 })
  table.cancel('never-seen')
  table.at(1_000)
  t.equal(nextDeadline(table.state), null)
})

t.test('H6 no lock is granted to a session that ends in the same entry', async (t) => {
  const table = new Table()
  table.hold({ ttlMs: 100 })
  const dying = table.open(101)
  const second = table.acquire({ session: dying, waitMs: 5_000 })
  const third = table.acquire({ waitMs: 5_000 })
  table.at(102)
  t.match(table.lastResult(second), { code: 'session_ended' })
  t.same(
    table.results(second).map(({ kind }) => kind),
    ['queued', 'rejected'],
    'it was never granted in between',
  )
  t.match(table.lastResult(third), { kind: 'granted', token: 2 })
})

t.test('H6 a wait that is due ends before it could get a lock that becomes free in the same entry', async (t) => {
  const table = new Table()
  table.hold({ ttlMs: 100 })
  const due = table.acquire({ waitMs: 101 })
  const next = table.acquire({ waitMs: 5_000 })
  table.at(101)
  t.match(table.lastResult(due), { code: 'wait_timeout', holders: { length: 0 } })
  t.match(table.lastResult(next), { kind: 'granted', token: 2 })
})

t.test('when several locks become free, their queues are served in byte order of their names', async (t) => {
  const table = new Table()
  const names = ['b', 'a', '\u{1f512}', '\uffee', 'a/b']
  const session = table.open(1_000)
  for (const lock of names) table.hold({ lock, session })
  const calls = names.map((lock) => ({ lock, call: table.acquire({ lock, waitMs: 5_000 }) }))
  table.at(1_000)
  const order = calls
    .map(({ lock, call }) => ({ lock, token: tokenOf(table.lastResult(call)) }))
    .sort((x, y) => x.token - y.token)
  t.same(
    order.map(({ lock }) => lock),
    ['a', 'a/b', 'b', '\uffee', '\u{1f512}'],
  )
})

t.test('B110 a session renewed in time outlives its old deadline; one that is not gets no second TTL', async (t) => {
  const table = new Table()
  const renewed = table.open(10_000)
  const silent = table.open(10_000)
  table.at(9_999)
  table.renew(renewed)
  table.at(10_000)
  t.equal(table.state.sessions.size, 1)
  t.match(table.acquire({ session: silent }).result, { code: 'session_ended' })
  table.at(19_998)
  t.equal(table.acquire({ session: renewed }).result.kind, 'granted')
})

for (const { version, perEntry } of [
  { version: 4, perEntry: 10_000 },
  { version: newestClusterVersion, perEntry: 500 },
]) {
  t.test(
    `B109 an entry removes ${perEntry} expired grants, and the others are treated as ended meanwhile (cluster version ${version})`,
    async (t) => {
      const table = new Table({ version, endedTokensMax: 1_000_000, rememberedMax: 1_000_000 })
      const total = 3 * perEntry
      const grant = (index: number) => ({ lock: `l${index}`, requestId: `r${index}`, ttlMs: 1_000 })
      table.entry(
        0,
        Array.from({ length: total }, (_, index) => table.numbered(table.acquireCommand(grant(index)))),
      )

      const last = total - 1
      const stale = { kind: 'rejected', code: 'token_stale', token: total, endedBy: 'expired' }
      const outcomes = table.entry(1_000, [
        table.numbered({ kind: 'renewGrant', lock: lockNamed(`l${last}`), token: asToken(total), ttlMs: null }),
        table.numbered({ kind: 'release', lock: lockNamed(`l${last}`), token: asToken(total), session: null }),
        table.numbered(table.acquireCommand({ lock: `l${last - 1}` })),
        table.numbered(table.acquireCommand(grant(last - 2))),
        table.numbered(table.acquireCommand(grant(last - 3))),
      ])
      t.match(
        outcomes.map(({ result }) => result),
        [
          stale,
          stale,
          { kind: 'granted', token: total + 1 },
          { code: 'already_released', endedBy: 'expired', token: total - 2 },
          { code: 'already_released', endedBy: 'expired', token: total - 3 },
        ],
      )
      t.equal(
        table.state.held,
        total - perEntry - 4 + 1,
        'those that commands touched ended before their turn, and one lock was granted',
      )
      t.equal(nextDeadline(table.state), 1_000, 'the next entry is due at once')
      checkState(table.state)
      for (let entry = 0; entry < 2; entry += 1) table.entry(null, [])
      t.equal(table.state.held, 1)
      t.equal(nextDeadline(table.state), 31_000)
    },
  )
}

for (const { version, perEntry } of [
  { version: 4, perEntry: 1_000 },
  { version: newestClusterVersion, perEntry: 500 },
]) {
  t.test(
    `B109 an entry ends ${perEntry} sessions; the others past their deadline have ended for every command, too (cluster version ${version})`,
    async (t) => {
      const table = new Table({ version })
      const openings = Array.from({ length: 2.5 * perEntry }, () =>
        table.numbered({ ...openCommand, requestId: openingId() }),
      )
      const ids = table
        .entry(0, openings)
        .map(({ result }) => (result.kind === 'sessionOpened' ? result.session : sessionNamed('')))
      const last = ids.at(-1) ?? sessionNamed('')
      const { token } = table.hold({ session: last })
      const waits = table.acquire({ session: ids.at(-2) ?? '', waitMs: day, pollMs: day })
      const outcomes = table.entry(1_000, [
        table.numbered({ kind: 'renewSessions', renewals: [{ session: last, ttlMs: null }] }),
        table.numbered(table.acquireCommand({ session: last, lock: 'y' })),
        table.numbered({ kind: 'cancelRequest', lock: lockNamed('x'), session: last, requestId: openingId() }),
        table.numbered({ kind: 'closeSession', session: last }),
        table.numbered({ ...openCommand, requestId: requestOf(openings.at(-1)) }),
      ])
      t.match(
        outcomes.map(({ result }) => result),
        [
          { renewals: [{ session: last, rejection: 'session_ended' }] },
          { code: 'session_ended', session: last },
          { kind: 'requestCancelled', state: 'none' },
          { kind: 'done' },
          { code: 'session_ended', session: last },
        ],
      )
      t.equal(table.state.sessions.size, 1.5 * perEntry, 'commands do not end it before its turn')
      t.equal(viewSession(table.state, last), 'ended')
      t.same(checkToken(table.state, { lock: lockNamed('x'), token }), {
        valid: false,
        endedBy: 'expired',
        holders: [],
      })

      // The next entry ends as many again. Both sessions are among the rest.
      const touched = table.entry(null, [
        table.numbered({ kind: 'release', lock: lockNamed('x'), token, session: null }),
      ])
      t.match(
        touched.map(({ result }) => result),
        [
          { code: 'session_ended', session: ids.at(-2) },
          { code: 'token_stale', endedBy: 'expired' },
        ],
        'a command that touches a lock frees it, and no waiter past its deadline gets it',
      )
      t.equal(table.state.sessions.size, 0.5 * perEntry)
      t.match(table.lastResult(waits), { code: 'session_ended' })
      t.equal(table.holder(), null)
      table.entry(null, [])
      t.equal(table.state.sessions.size, 0)
    },
  )
}

t.test('before cluster version 5 a session is cleaned up in one entry, however much it holds', async (t) => {
  const table = new Table({ version: 4 })
  const session = table.open(1_000)
  const other = table.open(1_000)
  const commands = Array.from({ length: 15_000 }, (_, index) =>
    table.numbered(table.acquireCommand({ lock: `l${index}`, session })),
  )
  table.entry(0, commands)
  table.hold({ lock: 'other', session: other })
  table.at(1_000)
  t.equal(table.state.held, 1, 'everything of the first session, and nothing of the next')
  table.entry(null, [])
  t.equal(table.state.held, 0)
})

t.test(
  'H26 a lock is granted once the backlog has removed the expired waiters at the front of its queue',
  async (t) => {
    const table = new Table({ phaseWorkMax: 1 })
    table.hold({ ttlMs: 1_000 })
    const due = [1, 2].map(() => table.acquire({ waitMs: 1_000 }))
    const next = table.acquire({ waitMs: 50_000 })
    table.at(1_000)
    t.same([table.holder(), nextDeadline(table.state)], [null, 1_000])
    table.at(1_000)
    table.at(1_000)
    for (const wait of due) t.match(table.lastResult(wait), { code: 'wait_timeout' })
    t.match(table.lastResult(next), { kind: 'granted' })
  },
)

t.test(
  'H26 before cluster version 5 a lock whose next waiters are past their deadline stays free until they are removed, and is granted then',
  async (t) => {
    const table = new Table({ version: 4 })
    // 10,000 grants without a session are due first, so the waits due at the same time are left for the next entry.
    table.entry(
      0,
      Array.from({ length: 10_000 }, (_, index) =>
        table.numbered(table.acquireCommand({ lock: `l${index}`, ttlMs: 1_000 })),
      ),
    )
    const due = table.acquire({ lock: 'l0', waitMs: 1_000 })
    const next = table.acquire({ lock: 'l0', waitMs: 50_000 })
    table.at(1_000)
    t.equal(table.holder('l0'), null)
    t.equal(table.lastResult(due).kind, 'queued')
    t.equal(table.lastResult(next).kind, 'queued')
    t.equal(nextDeadline(table.state), 1_000)
    table.entry(null, [])
    t.match(table.lastResult(due), { code: 'wait_timeout' })
    t.match(table.lastResult(next), { kind: 'granted' })
  },
)

t.test('a command on a free lock with expired waiters finds it granted to the next live waiter', async (t) => {
  const table = new Table()
  table.entry(
    0,
    Array.from({ length: 10_000 }, (_, index) =>
      table.numbered(table.acquireCommand({ lock: `l${index}`, ttlMs: 1_000 })),
    ),
  )
  const due = table.acquire({ lock: 'l0', waitMs: 1_000 })
  const next = table.acquire({ lock: 'l0', waitMs: 50_000 })
  const outcomes = table.entry(1_000, [table.numbered(table.acquireCommand({ lock: 'l0' }))])
  t.match(table.lastResult(due), { code: 'wait_timeout' })
  t.match(table.lastResult(next), { kind: 'granted', token: 10_001 })
  t.match(outcomes.at(-1)?.result, { code: 'lock_held', holders: [{ token: 10_001 }], queueLength: 0 })
})

t.test('canceling a waiter also ends an expired holder of its lock, and the next waiter gets it', async (t) => {
  const table = new Table()
  table.entry(
    0,
    Array.from({ length: 10_000 }, (_, index) =>
      table.numbered(table.acquireCommand({ lock: `l${index}`, ttlMs: 1_000 })),
    ),
  )
  table.hold({ lock: 'late', ttlMs: 1_000 })
  table.acquire({ lock: 'late', requestId: 'cancelled', waitMs: 50_000 })
  const next = table.acquire({ lock: 'late', waitMs: 50_000 })
  const cancel = {
    kind: 'cancelRequest' as const,
    lock: lockNamed('late'),
    session: null,
    requestId: asRequestId('cancelled'),
  }
  const outcomes = table.entry(1_000, [table.numbered(cancel)])
  t.match(outcomes.at(-1)?.result, { kind: 'requestCancelled', state: 'withdrawn' })
  t.match(table.lastResult(next), { kind: 'granted' })
})

t.test('a retry finds its request granted even if the expired holder has not been removed yet', async (t) => {
  const table = new Table()
  table.entry(
    0,
    Array.from({ length: 10_000 }, (_, index) =>
      table.numbered(table.acquireCommand({ lock: `l${index}`, ttlMs: 1_000 })),
    ),
  )
  table.hold({ lock: 'late', ttlMs: 1_000 })
  const first = table.acquire({ lock: 'late', requestId: 'waits', waitMs: 50_000 })
  const repeat = table.numbered(table.acquireCommand({ lock: 'late', requestId: 'waits', waitMs: 0 }))
  const outcomes = table.entry(1_000, [repeat])
  t.match(outcomes.at(-1), { to: repeat.commandId, result: { kind: 'granted', token: 10_002 } })
  t.match(table.lastResult(first), { kind: 'granted', token: 10_002 })
})

t.test('an attempt past its pollMs does not receive a grant, even if it has not been removed yet', async (t) => {
  const table = new Table()
  const session = table.open(day)
  table.entry(
    0,
    Array.from({ length: 10_000 }, (_, index) =>
      table.numbered(table.acquireCommand({ lock: `l${index}`, ttlMs: 1_000 })),
    ),
  )
  const polled = table.acquire({ lock: 'l0', session, requestId: 'one', waitMs: day, pollMs: 1_000 })
  const patient = table.acquire({ lock: 'l0', session, requestId: 'one', waitMs: day, pollMs: 5_000 })
  table.at(1_000)
  t.match(table.lastResult(polled), { kind: 'stillWaiting', position: 1 })
  t.match(table.lastResult(patient), { kind: 'granted', token: 10_001 })
})

t.test('a session that is due ends its waits, even those that are due themselves', async (t) => {
  const table = new Table()
  table.hold({ ttlMs: day })
  const session = table.open(1_000)
  const polls = table.acquire({ session, waitMs: day, pollMs: 900 })
  table.at(1_000)
  t.match(table.lastResult(polls), { code: 'session_ended' })
})

t.test('a grant that is reclaimed as its session ends is ended only once', async (t) => {
  const table = new Table()
  const session = table.open(30_000)
  const call = table.acquire({ session, requestId: 'one' })
  table.withdraw(call, 'one', { session })
  table.at(30_000)
  t.equal(table.state.held, 0)
  t.equal(table.state.nextEnding, 2)
})

const openCommand = {
  kind: 'openSession' as const,
  supportsRevoke: false,
  ttlMs: 1_000,
  name: null,
  metadata: null,
  submittedAt: asClusterTime(0),
}

let opened = 0
function openingId(): RequestId {
  opened += 1
  return asRequestId(`opening-${opened}`)
}

function tokenOf(result: Result): number {
  return result.kind === 'granted' ? result.token : NaN
}

function requestOf(opening: NumberedCommand | undefined): RequestId {
  return opening?.command.kind === 'openSession' ? opening.command.requestId : openingId()
}

for (const { version, perEntry } of [
  { version: 4, perEntry: 1_000 },
  { version: newestClusterVersion, perEntry: 500 },
]) {
  t.test(
    `B109 an entry ends ${perEntry} attempts, whether their wait or their poll timed out (cluster version ${version})`,
    async (t) => {
      for (const over of [{ waitMs: 1_000 }, { waitMs: day, pollMs: 1_000 }]) {
        const table = new Table({ version })
        const session = table.open(day)
        const { token } = table.hold({ ttlMs: day })
        const waits = Array.from({ length: 2.5 * perEntry }, (_, n) =>
          table.acquireCommand({ session, requestId: `r${n}`, ...over }),
        )
        table.entry(
          0,
          waits.map((wait) => table.numbered(wait)),
        )
        t.same(
          [1_000, null, null, null].map((time) => table.entry(time, []).length),
          [perEntry, perEntry, perEntry / 2, 0],
        )
        t.equal(table.holder(), token)
      }
    },
  )
}
