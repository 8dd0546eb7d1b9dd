// Tests each kind of work that can exceed an entry's budget, with a budget of ten records per phase.
import t from 'tap'
import type { Test } from 'tap'
import { asClusterVersion, asToken } from '../../../../src/base/ids.ts'
import {
  checkToken,
  counts,
  listLocks,
  listSessions,
  sliceSession,
  viewLock,
} from '../../../../src/lockfsm/views/queries.ts'
import { viewSession } from '../../../support/lockfsm/view-session.ts'
import { viewJob } from '../../../../src/lockfsm/views/jobs.ts'
import { nextDeadline } from '../../../../src/lockfsm/rules/expiry.ts'
import { outcomeAfterSnapshot } from '../../../../src/lockfsm/rules/results.ts'
import { hasBacklog } from '../../../../src/lockfsm/rules/work-budget.ts'
import type { Command } from '../../../../src/lockfsm/state/command.ts'
import { newestClusterVersion } from '../../../../src/lockfsm/state/version.ts'
import { lockNamed, sessionNamed, Table } from '../table.ts'
import type { AcquireOptions } from '../table.ts'

const day = 86_400_000
const budget = 10
const waiting = { waitMs: day, pollMs: day }
const x = lockNamed('x')
const times = <Item>(count: number, make: (place: number) => Item): Item[] =>
  Array.from({ length: count }, (_, place) => make(place))

function bounded(phaseWorkMax: number | null = budget): Table {
  return new Table(phaseWorkMax === null ? {} : { phaseWorkMax })
}

function sendAll(table: Table, commands: readonly Command[], node?: string) {
  return table
    .entry(
      null,
      commands.map((command) => table.numbered(command, node)),
    )
    .map(({ result }) => result)
}

function acquireAll(table: Table, count: number, options: (place: number) => AcquireOptions, node?: string) {
  return sendAll(
    table,
    times(count, (place) => table.acquireCommand(options(place))),
    node,
  )
}

/** Applies empty entries to a table that is reloaded before each, until the backlog is done. */
function drain(t: Test, table: Table): void {
  let entries = 0
  let most = 0
  for (; (nextDeadline(table.state) ?? Infinity) <= table.state.time && entries < 100; entries++) {
    table.reload()
    const answered = table.entry(null, []).length
    most = Math.max(most, answered, table.state.events.length)
  }
  t.ok(entries > 1 && entries < 100, `${entries} entries follow`)
  t.ok(most <= 3 * budget, `an entry has at most ${most} events or outcomes`)
}

const endings: Readonly<Record<string, (table: Table, session: string) => unknown>> = {
  session_closed: (table, session) => table.close(session),
  expired: (table) => table.at(1000),
}

for (const [endedBy, end] of Object.entries(endings)) {
  t.test(
    `H74 a large session ends in one entry for every view and command, also after a reload: ${endedBy}`,
    async (t) => {
      const table = bounded()
      const session = table.open(1000)
      acquireAll(table, 100, (place) => ({ lock: `l${place}`, session }))
      const command = table.acquireCommand({ session, requestId: 'last' })
      const last = table.send(command)
      const token = asToken(101)
      table.hold({ lock: 'job', once: 'monday', session })
      table.hold({ lock: 'shared', mode: 'shared', session })
      table.hold({ lock: 'permits', limit: 1, session })
      end(table, session)
      table.reload()
      const { state } = table
      t.equal(state.held, 104 - budget, 'most records are still there')
      t.match(counts(state), { sessions: 0, held: 0 })
      t.equal(viewSession(state, sessionNamed(session)), 'ended')
      t.same(listSessions(state, { after: null, limit: 10 }).sessions, [])
      t.same(listLocks(state, { prefix: '', after: null, limit: 10 }), { locks: [], next: null })
      t.same(viewLock(state, lockNamed('shared')), { lock: 'shared', holders: [], queueLength: 0, queue: [] })
      t.same(checkToken(state, { lock: x, token }), { valid: false, endedBy, holders: [] })
      t.same(viewJob(state, lockNamed('job')), {
        job: 'job',
        waiting: 0,
        runs: [],
        reopened: [],
        schedule: null,
        next: null,
      })
      t.equal(command.kind === 'acquire' && outcomeAfterSnapshot(state, last.commandId, command), null)

      t.match(table.renew(session), { renewals: [{ rejection: 'session_ended' }] })
      t.match(table.release(token), { code: 'token_stale', endedBy })
      for (const options of [{ lock: 'l99' }, { lock: 'shared' }, { lock: 'permits', limit: 2 }])
        t.match(table.acquire(options).result, { kind: 'granted' }, options.lock)
      drain(t, table)
      t.same([table.state.sessions.size, table.state.held], [0, 3])
    },
  )
}

for (const [endedBy, end] of Object.entries(endings)) {
  t.test(
    `L1 a large session hands over the locks that have waiters first, from version 6 on: ${endedBy}`,
    async (t) => {
      for (const version of [5, newestClusterVersion]) {
        const table = bounded()
        table.state.version = asClusterVersion(version)
        const session = table.open(1000)
        acquireAll(table, 100, (place) => ({ lock: `l${place}`, session }))
        table.hold({ lock: 'shared', mode: 'shared', session })
        const other = { session: table.open(day), ...waiting }
        const calls = [{ lock: 'l99' }, { lock: 'shared' }, { lock: 'l97', others: ['l98'] }].map((locks) =>
          table.acquire({ ...locks, ...other }),
        )
        const granted = () => calls.filter((call) => table.lastResult(call)?.kind === 'granted').length
        end(table, session)
        table.entry(null, [])
        t.equal(granted(), version >= 6 ? 3 : 0, `version ${version}`)
        calls.push(table.acquire({ lock: 'l96', ...other }))
        drain(t, table)
        t.same([granted(), table.state.held], [4, 5])
      }
    },
  )
}

t.test('lock delays follow from how the session was closed, in whichever entry a grant is removed', async (t) => {
  const operator = { identity: 'root', mayOperate: true, limit: null }
  for (const [closing, resting] of [
    [{ kind: 'closeSession' }, 0],
    [{ kind: 'forceCloseSession' }, 50],
    [{ kind: 'closeSession', by: operator }, 50],
  ] as const) {
    const table = bounded().as('ann')
    const session = sessionNamed(table.open())
    acquireAll(table, 50, (place) => ({ lock: `l${place}`, session, lockDelayMs: 5000 }))
    table.send({ ...closing, session })
    drain(t, table)
    t.equal(table.state.held, resting)
  }
})

t.test('the waits of a closed or revoked session leave in bounded entries', async (t) => {
  for (const kind of ['closeSession', 'revokeRenewals'] as const) {
    const table = bounded()
    const session = sessionNamed(table.open())
    table.hold()
    const calls = times(50, () => table.acquire({ session, ...waiting }))
    table.send({ kind, session, reason: null } as Command)
    drain(t, table)
    t.same(table.queue(), [])
    t.match(
      calls.map((call) => table.lastResult(call)),
      times(50, () => ({ code: 'session_ended' })),
    )
  }
})

t.test('the cleanup of a large session delays no other expiry', async (t) => {
  const table = bounded()
  const session = table.open()
  acquireAll(table, 200, (place) => ({ lock: `l${place}`, session }))
  table.hold({ ttlMs: 1000 })
  const next = table.acquire(waiting)
  table.close(session)
  table.at(1001)
  table.at(1002)
  t.match(table.lastResult(next), { kind: 'granted' })
  t.ok(hasBacklog(table.state))
})

t.test('H74 a rejection that ended grants may have caused is deferred', async (t) => {
  const table = bounded().as('ann')
  const session = table.open()
  acquireAll(table, 200, () => ({ session, limit: 200 }))
  const other = table.as('bob').hold({ lock: 'other' })
  table.as('ann', { limit: 100 }).close(session)
  t.match(table.acquire({ lock: 'free' }).result, { code: 'deferred' }, 'over the quota')
  table.as('bob')
  t.match(table.acquire().result, { code: 'deferred' }, 'held')
  t.match(table.acquire({ limit: 5 }).result, { code: 'deferred' }, 'another limit')
  t.match(table.acquire({ lock: 'other' }).result, { code: 'lock_held', holders: [{ token: other.token }] })
  drain(t, table)
  t.match(table.acquire({ limit: 5 }).result, { kind: 'granted' })
})

t.test('readers are granted in bounded entries and in order, and no new request passes them', async (t) => {
  const table = bounded()
  const { token } = table.hold()
  const calls = times(50, () => table.acquire({ mode: 'shared', ...waiting }))
  table.release(token)
  calls.push(table.acquire({ mode: 'shared', ...waiting }))
  drain(t, table)
  const tokens = calls
    .map((call) => table.lastResult(call))
    .map((answer) => (answer.kind === 'granted' ? answer.token : 0))
  t.same(tokens, table.holders())
})

t.test('L2 no new request passes a multi-lock request whose grant is in the backlog', async (t) => {
  const table = bounded()
  const held = times(30, (place) => table.hold({ lock: `a${place}` }))
  const calls = times(30, (place) => table.acquire({ lock: `a${place}`, others: [`b${place}`], ...waiting }))
  const results = sendAll(table, [
    ...held.map(({ lock, token }): Command => ({ kind: 'release', lock, token, session: null })),
    table.acquireCommand({ lock: 'b29', ...waiting }),
    table.acquireCommand({ lock: 'c', others: ['b28'], ...waiting }),
  ])
  t.match(results.slice(-2), [{ kind: 'queued' }, { kind: 'queued' }])
  drain(t, table)
  t.ok(calls.every((call) => table.lastResult(call).kind === 'granted'))
})

t.test('H51 the standbys of a finished run are dismissed in bounded entries, and none is granted', async (t) => {
  const table = bounded()
  const { token } = table.hold({ once: 'monday' })
  const calls = times(50, () => table.acquire({ once: 'monday', ...waiting }))
  const next = table.acquire({ once: 'tuesday', ...waiting })
  table.release(token)
  drain(t, table)
  t.match(
    calls.map((call) => table.lastResult(call)),
    times(50, () => ({ code: 'already_done' })),
  )
  t.match(table.lastResult(next), { kind: 'granted' })
})

t.test('H12 the attempts of a lost node leave in bounded entries, and none is granted meanwhile', async (t) => {
  const table = bounded()
  const session = table.open()
  table.hold()
  const { token } = table.hold({ lock: 'last' })
  const calls = times(100, (place) =>
    table.acquire({ lock: place < 99 ? 'x' : 'last', session, ...waiting, node: 'n2' }),
  )
  table.nodeLost('n2', 1)
  const later = table.acquire({ ...waiting, node: 'n2' })
  table.release(token, { lock: 'last' })
  drain(t, table)
  t.same(new Set(calls.map((call) => table.lastResult(call).kind)), new Set(['detached']))
  t.equal(table.lastResult(later).kind, 'queued')
})

t.test("an identity's waiters are canceled in bounded entries, except those created afterwards", async (t) => {
  const table = bounded().as('ann')
  const session = table.open()
  table.hold()
  const unattended = { session, waitMs: day, pollMs: 0 }
  times(80, () => table.acquire(unattended))
  table.send({ kind: 'endWaits', identity: 'ann' })
  table.acquire({ ...unattended, requestId: 'later' })
  table.nodeLost('n2', 1)
  drain(t, table)
  t.same(table.queue(), ['later'])
})

t.test('a waiter that a sweep will cancel is not granted before the sweep reaches it', async (t) => {
  const table = bounded().as('ann')
  const session = table.open()
  table.hold()
  const { token } = table.hold({ lock: 'last' })
  times(100, (place) => table.acquire({ lock: place < 99 ? 'x' : 'last', session, waitMs: day, pollMs: 0 }))
  table.send({ kind: 'endWaits', identity: 'ann' })
  table.release(token, { lock: 'last' })
  drain(t, table)
  t.equal(table.state.held, 1)
})

t.test('a retry that finds its waiter canceled by an unfinished sweep queues a new request', async (t) => {
  const table = bounded().as('ann')
  const session = table.open()
  table.hold()
  table.hold({ lock: 'last', mode: 'shared' })
  const unattended = { session, waitMs: day, pollMs: 0 }
  times(99, () => table.acquire(unattended))
  const last = { ...unattended, lock: 'last', requestId: 'retried' }
  table.acquire({ ...last, isMultiplexed: true })
  table.send({ kind: 'endWaits', identity: 'ann' })
  const retry = table.acquire({ ...last, pollMs: day })
  drain(t, table)
  t.equal(table.lastResult(retry).kind, 'queued')
  t.same(table.queue('last'), ['retried'])
})

t.test('a break ends all holders at once, and removes them in bounded entries', async (t) => {
  const table = bounded()
  const session = table.open()
  acquireAll(table, 100, () => ({ limit: 101, session }))
  const breaking = () => table.send({ kind: 'breakLock', lock: x, token: null, reason: 'stuck' }).result
  t.match(breaking(), { ended: 100 })
  table.reload()
  const broken = { endedBy: 'broken', reason: 'stuck' }
  t.same(checkToken(table.state, { lock: x, token: asToken(100) }), { valid: false, ...broken, holders: [] })
  t.match(table.release(100), { code: 'token_stale', ...broken })
  table.hold({ limit: 101 })
  t.match(breaking(), { ended: 1 })
  const { token } = table.hold({ limit: 101 })
  drain(t, table)
  t.same(table.holders(), [token])
  t.match(table.renew(session), { renewals: [{ lost: 100 }] })
})

t.test('commands with a variable cost are deferred once the budget is used up', async (t) => {
  const table = bounded()
  const others = times(budget, (place) => `o${place}`)
  const session = sessionNamed(table.open())
  acquireAll(table, 400, (place) => ({ lock: `l${place}`, session }))
  table.hold({ lock: 'long' })
  acquireAll(table, 200, () => ({ lock: 'long', ...waiting }))
  table.hold({ others, requestId: 'first' })
  table.hold({ lock: 'y', others: ['z'], requestId: 'second' })
  const cancel = (lock: string, requestId: string) =>
    ({ kind: 'cancelRequest', lock, session: null, requestId }) as Command
  const by = { identity: 'ann', mayOperate: false, limit: null }
  const results = sendAll(table, [
    cancel('x', 'first'),
    cancel('y', 'second'),
    table.acquireCommand({ lock: 'long', limit: 2 }),
    { kind: 'closeSession', session, by },
  ])
  t.match(results, [{ state: 'released' }, { code: 'deferred' }, { code: 'deferred' }, { code: 'deferred' }])
  t.match(table.acquire({ lock: 'long', limit: 2 }).result, { code: 'lock_held' })
})

t.test('each revoke continues where the last one stopped, also after a reload', async (t) => {
  const table = bounded(null)
  acquireAll(table, 4500, () => ({ mode: 'shared' }))
  const revoke = () => {
    table.send({ kind: 'revokeLock', lock: x, token: null, reason: null, mayRevokeAnySession: true })
    return table.state.events.length
  }
  t.same([revoke(), revoke()], [2000, 2000])
  table.reload()
  t.same([revoke(), revoke()], [500, 0])
})

t.test('H39 the budgets of cluster version 5 are 500 records per phase and 8,000 forgotten tokens', async (t) => {
  const table = bounded(null)
  acquireAll(table, 9000, (place) => ({ lock: `l${place}`, ttlMs: 1000 }))
  table.at(1000)
  t.equal(table.state.held, 8500)
  while (hasBacklog(table.state)) table.at(1000)
  table.at(day)
  t.equal(table.state.endedTokens.byToken.size, 1000)
})

t.test('the slices of a large session list its requests as of the first slice', async (t) => {
  const table = bounded(null)
  const session = table.open()
  acquireAll(table, 10_001, (place) => ({ lock: `l${place}`, session }))
  const { token } = table.hold()
  table.acquire({ session, ...waiting })
  const slices = sliceSession(table.state, sessionNamed(session))
  const lengths: number[][] = []
  for (const { holds, waits } of typeof slices === 'string' ? [] : slices) {
    lengths.push([holds.length, waits.length])
    table.release(token)
    table.release(10_001, { lock: 'l10000' })
  }
  t.same(lengths, [
    [10_000, 1],
    [1, 0],
  ])
})

t.test('a listing skips a bounded number of ended locks, and its next page continues from there', async (t) => {
  const table = bounded()
  const session = table.open()
  acquireAll(table, 5100, (place) => ({ lock: `l${place}`, session }))
  table.hold()
  table.close(session)
  const first = listLocks(table.state, { prefix: '', after: null, limit: 10 })
  t.match(first, { locks: { length: 0 }, next: String })
  t.match(listLocks(table.state, { prefix: '', after: first.next, limit: 10 }), { locks: [{ lock: 'x' }], next: null })
})
