// Measures the worst-case time to apply one log entry or serve one read when the lock table is at its limits. Each case
// fills a new table and returns the function to time.
import { assert } from '../src/base/assert.ts'
import { asClusterTime, asLockName, asNodeId, asProcessEpoch, asRequestId, asToken } from '../src/base/ids.ts'
import type { SessionId } from '../src/base/ids.ts'
import { checkToken, listLocks, listSessions, sliceSession, viewLock } from '../src/lockfsm/views/queries.ts'
import { listJobs } from '../src/lockfsm/views/jobs.ts'
import type { Acquire, Command } from '../src/lockfsm/state/command.ts'
import type { GrantResult } from '../src/lockfsm/state/outcome.ts'
import { defaultLockOptions } from '../src/lockfsm/state/lock-options.ts'
import { defaultRunPolicy } from '../test/support/lockfsm/run-policy.ts'
import { pausesMax } from '../src/lockfsm/state/pauses.ts'
import { quarantinedScopesMax } from '../src/lockfsm/state/quarantine.ts'
import { parseScope } from '../src/lockfsm/state/scopes.ts'
import { since } from '../src/lockfsm/state/version.ts'
import type { Collector } from './report.ts'
import { TimedTable } from './timed-table.ts'

type Case = (table: TimedTable) => () => void

const hour = 3_600_000
const perSession = 199_000
const waiting = { waitMs: 24 * hour, pollMs: 24 * hour }
const permit = { mode: 'permits', permits: 1, limit: 1_000_000 } as const
const page = { prefix: '', after: null, limit: 1000 }
const lock = asLockName('x')
const operator = { identity: 'operator', mayOperate: true, limit: null }

let named = 0
const times = <Item>(count: number, make: (index: number) => Item): Item[] =>
  Array.from({ length: count }, (_, index) => make(index))
/** Scatters consecutive numbers across the sorted index of lock names. */
const nameOf = (index: number) => asLockName(`shard/${(index * 7919) % 1_000_003}`)

function acquire(table: TimedTable, fields: Partial<Acquire & Pick<Command, 'by'>> = {}): Command {
  const ttlMs = fields.session === undefined ? hour : null
  const request = { lock, session: null, requestId: asRequestId(`r-${++named}`), ttlMs, waitMs: 0, pollMs: 0 }
  const submittedAt = asClusterTime(table.time)
  const defaults = { ...defaultLockOptions, owner: null, metadata: null, isMultiplexed: false }
  return { kind: 'acquire', ...defaults, ...request, submittedAt, ...fields }
}

function hold(table: TimedTable, count: number, fields: (index: number) => Partial<Acquire>): readonly GrantResult[] {
  const granted = table
    .send(times(count, (index) => acquire(table, fields(index))))
    .filter((each) => each.kind === 'granted')
  assert(granted.length === count, 'the locks of a case are granted')
  return granted
}

function wait(
  table: TimedTable,
  count: number,
  fields: (index: number) => Parameters<typeof acquire>[1],
  node?: string,
): void {
  const before = table.state.waiting
  table.send(
    times(count, (index) => acquire(table, { ...waiting, ...fields(index) })),
    node,
  )
  assert(table.state.waiting === before + count, 'the waits of a case are queued')
}

function openAll(table: TimedTable, count: number): readonly SessionId[] {
  const opening = { kind: 'openSession', ttlMs: hour, name: null, metadata: null } as const
  const fields = { supportsRevoke: table.state.version >= since.revoke, submittedAt: asClusterTime(table.time) }
  const results = table.send(times(count, () => ({ ...opening, ...fields, requestId: asRequestId(`o-${++named}`) })))
  return results.flatMap((result) => (result.kind === 'sessionOpened' ? [result.session] : []))
}

function open(table: TimedTable): SessionId {
  const [session] = openAll(table, 1)
  assert(session !== undefined, 'a session opens')
  return session
}

const release = ({ lock, token }: GrantResult): Command => ({ kind: 'release', lock, token, session: null })
const group = (index: number, size = 64) => ({
  lock: nameOf(index * size),
  others: times(size - 1, (other) => nameOf(index * size + other + 1)),
})

/** Returns a function that sends the commands and applies entries until no deferred work is left. */
const sending = (table: TimedTable, commands: readonly Command[]) => () => {
  table.send(commands)
  table.drain()
}

const expiring = (table: TimedTable, afterMs: number) => () => {
  table.time += afterMs
  table.drain()
}

/** A session with nearly as many locks as it may have, each with a lock delay. */
function largeSession(table: TimedTable, fields: (index: number) => Partial<Acquire> = () => ({})): SessionId {
  const session = open(table)
  hold(table, perSession, (index) => ({ lock: nameOf(index), session, lockDelayMs: 5000, ...fields(index) }))
  return session
}

/** Ten locks with 19,900 waiters each. */
function longQueues(table: TimedTable, fields: Parameters<typeof acquire>[1], node?: string): void {
  hold(table, 10, (index) => ({ lock: nameOf(index), ttlMs: 24 * hour }))
  wait(table, perSession, (index) => ({ lock: nameOf(index % 10), ...fields }), node)
}

const entryCases: Readonly<Record<string, Case>> = {
  'forced close, 199,000 locks with lock delays': (table) =>
    sending(table, [{ kind: 'forceCloseSession', session: largeSession(table), by: operator }]),
  'expiry of a session, 199,000 locks with a waiter each': (table) => {
    largeSession(table, () => ({ lockDelayMs: 0 }))
    wait(table, perSession, (index) => ({ lock: nameOf(index) }))
    return expiring(table, hour)
  },
  'close, 199,000 waits': (table) => {
    const session = open(table)
    longQueues(table, { session })
    return sending(table, [{ kind: 'closeSession', session }])
  },
  'close, 1,000,000 tombstones': (table) => {
    const session = open(table)
    for (let round = 0; round < 10; round++, table.time += 5000)
      table.send(hold(table, 100_000, (index) => ({ lock: nameOf(index), session })).map(release))
    return sending(table, [{ kind: 'closeSession', session }])
  },
  '2,000 closes, 100 locks each': (table) => {
    const sessions = openAll(table, 2000)
    hold(table, 200_000, (index) => ({ lock: nameOf(index), session: sessions[index % 2000] ?? null }))
    return sending(
      table,
      sessions.map((session) => ({ kind: 'closeSession', session })),
    )
  },
  'expiry of 500,000 locks at once, then of their tokens': (table) => {
    hold(table, 500_000, (index) => ({ lock: nameOf(index), lockDelayMs: 5000 }))
    return () => [hour, 5000, hour].forEach((afterMs) => expiring(table, afterMs)())
  },
  'lost node, 199,000 attempts': (table) => {
    longQueues(table, {}, 'n2')
    return sending(table, [{ kind: 'nodeLost', node: asNodeId('n2'), epoch: asProcessEpoch(1), number: 2 ** 40 }])
  },
  'revoked key, 199,000 waits': (table) => {
    longQueues(table, { session: open(table), pollMs: 0, by: operator })
    return sending(table, [{ kind: 'endWaits', identity: operator.identity }])
  },
  '10 runs done, 19,900 standbys each': (table) => {
    const once = { run: 'tonight', maxAttempts: 3, attempt: 0, at: 1, ...defaultRunPolicy }
    const held = hold(table, 10, (index) => ({ lock: nameOf(index), once }))
    wait(table, perSession, (index) => ({ lock: nameOf(index % 10), once }))
    return sending(table, held.map(release))
  },
  '2,000 jobs forgotten, 100 runs each': (table) => {
    for (let run = 0; run < 100; run++) {
      const once = { run: String(run), maxAttempts: 3, attempt: 0, at: 1, ...defaultRunPolicy }
      table.send(hold(table, 2000, (index) => ({ lock: nameOf(index), once })).map(release))
    }
    return sending(
      table,
      times(2000, (index) => ({ kind: 'forgetRuns', lock: nameOf(index), run: null })),
    )
  },
  '10 breaks, semaphore with 500,000 holders': (table) => {
    hold(table, 500_000, () => ({ ...permit, lockDelayMs: 5000 }))
    return sending(
      table,
      times(10, () => ({ kind: 'breakLock', lock, token: null, reason: 'stuck' })),
    )
  },
  '10 breaks, semaphore with 199,000 holders in one session': (table) => {
    largeSession(table, () => ({ lock, ...permit }))
    return sending(
      table,
      times(10, () => ({ kind: 'breakLock', lock, token: null, reason: 'stuck' })),
    )
  },
  '780 multi-lock waiters for 64 locks become free': (table) => {
    const session = open(table)
    hold(table, 780, (index) => ({ lock: group(index).lock, session }))
    wait(table, 780, (index) => group(index))
    return sending(table, [{ kind: 'closeSession', session }])
  },
  '1,000 multi-lock waiters, one of their 48 locks busy': (table) => {
    const { lock: first, others } = group(0, 48)
    hold(table, 1, () => ({ lock: others.at(-1) ?? first }))
    wait(table, 1000, () => ({ lock: first, others }))
    const { nextToken } = table.state
    const pairs = times(2000, (index): Command[] => [
      acquire(table, { lock: first }),
      { kind: 'release', lock: first, token: asToken(nextToken + index), session: null },
    ])
    return sending(table, pairs.flat())
  },
  '2,000 multi-locks of 64, taken and canceled': (table) => {
    const requestId = (index: number) => asRequestId(`group-${index}`)
    const takes = times(2000, (index) => acquire(table, { ...group(index), requestId: requestId(index) }))
    const cancels = times(2000, (index): Command => {
      return { kind: 'cancelRequest', lock: group(index).lock, session: null, requestId: requestId(index) }
    })
    return sending(table, [...takes, ...cancels])
  },
  '2,000 tries for a permit behind 19,900 exclusive waiters': (table) => {
    longQueues(table, {})
    return sending(
      table,
      times(2000, () => acquire(table, { lock: nameOf(0), ...permit })),
    )
  },
  '100,000 session renewals': (table) => {
    const renewals = openAll(table, 100_000).map((session) => ({ session, ttlMs: null }))
    table.time += 1000
    const renew = (index: number): Command => ({
      kind: 'renewSessions',
      renewals: renewals.slice(1000 * index, 1000 * (index + 1)),
    })
    return sending(table, times(100, renew))
  },
  '10,000 backoffs end at once, 19 waiters each': (table) => {
    const once = { run: 'tonight', maxAttempts: 3, attempt: 0, at: 1, ...defaultRunPolicy, retryMs: 1000 }
    const failure = { kind: 'releaseFailed', session: null, cause: null, isInterrupted: false } as const
    const held = hold(table, 10_000, (index) => ({ lock: nameOf(index), once }))
    table.send(held.map(({ lock, token }) => ({ ...failure, lock, token })))
    wait(table, 190_000, (index) => ({ lock: nameOf(index % 10_000), once }))
    return expiring(table, 1000)
  },
  'all at once: expiry, close, lost node, readers, multi-locks': (table) => {
    const session = largeSession(table)
    const writers = hold(table, 5, (index) => ({ lock: nameOf(300_000 + index), ttlMs: 24 * hour }))
    wait(table, 99_000, (index) => ({ lock: nameOf(300_000 + (index % 5)), mode: 'shared' }))
    wait(table, 99_000, (index) => ({ lock: nameOf(index) }), 'n2')
    hold(table, 100_000, (index) => ({ lock: nameOf(200_000 + index), ttlMs: 1000 }))
    table.time += 1000
    return sending(table, [
      ...writers.map(release),
      { kind: 'nodeLost', node: asNodeId('n2'), epoch: asProcessEpoch(1), number: 2 ** 40 },
      { kind: 'closeSession', session },
      ...times(2000, (index) => acquire(table, group(5000 + index))),
    ])
  },
}

const revokeCases: Readonly<Record<string, Case>> = {
  'revoke of a session, 199,000 waits': (table) => {
    const session = open(table)
    longQueues(table, { session })
    return sending(table, [{ kind: 'revokeRenewals', session, reason: null }])
  },
  '250 revokes, semaphore with 500,000 sessions': (table) => {
    const sessions = openAll(table, 500_000)
    hold(table, 500_000, (index) => ({ ...permit, session: sessions[index] ?? null }))
    const revoke = { kind: 'revokeLock', lock, token: null, reason: 'stuck', mayRevokeAnySession: true } as const
    return sending(
      table,
      times(250, () => revoke),
    )
  },
}

function pause({ state }: TimedTable, scope: string): Command {
  const details = { durationMs: null, reason: null, owner: null, at: 0 }
  return { kind: 'pause', ...parseScope(scope), ...details, submittedAt: state.time }
}

function resume({ state }: TimedTable, scope: string): Command {
  return { kind: 'resume', ...parseScope(scope), submittedAt: state.time }
}

/** Pauses the locks of `nameOf`, and fills the limits of pauses and of the quarantine with scopes that sort before them. */
function withholdScopes(table: TimedTable): void {
  const quarantined = times(quarantinedScopesMax, (index) => `restored/${index}/`)
  const paused = times(pausesMax - 1, (index) => `paused/${index}/`)
  const scopes = quarantined.map((scope) => ({ ...parseScope(scope), durationMs: 24 * hour }))
  table.send([{ kind: 'startQuarantine', durationMs: 0, scopes }])
  table.send([...paused, 'shard/'].map((scope) => pause(table, scope)))
  const names = [...quarantined, ...paused].map((scope) => asLockName(`${scope}job`))
  wait(table, names.length, (index) => ({ lock: names[index] ?? lock }))
}

const pauseCases: Readonly<Record<string, Case>> = {
  '512 withheld scopes, resume of 100,000 waiters': (table) => {
    withholdScopes(table)
    wait(table, 100_000, (index) => ({ lock: nameOf(index) }))
    return sending(table, [resume(table, 'shard/')])
  },
  '512 withheld scopes, 5,000 handovers of another lock': (table) => {
    withholdScopes(table)
    const held = hold(table, 1, () => ({}))
    wait(table, 5000, () => ({}))
    return () => {
      for (let grants = held; grants.length > 0;)
        grants = table.send(grants.map(release)).filter((result) => result.kind === 'granted')
    }
  },
  '512 withheld scopes, 100,000 waits time out': (table) => {
    withholdScopes(table)
    wait(table, 100_000, (index) => ({ lock: asLockName(`paused/0/${index}`), waitMs: 1000 }))
    return expiring(table, 1000)
  },
  '512 withheld scopes, 20 pauses beside 24,000 multi-lock waiters': (table) => {
    withholdScopes(table)
    wait(table, 24_000, (index) => group(index, 2))
    return sending(
      table,
      times(20, (index) => pause(table, `paused/${index}/`)),
    )
  },
  '512 withheld scopes, 3 resumes and 2 pauses of 24,000 multi-lock waiters': (table) => {
    withholdScopes(table)
    wait(table, 24_000, (index) => group(index, 2))
    return sending(
      table,
      times(5, (index) => (index % 2 === 0 ? resume : pause)(table, 'shard/')),
    )
  },
}

/** Returns a function that times each read five times. */
const reading = (table: TimedTable, reads: readonly (() => unknown)[]) => () => {
  for (const read of reads) times(5, () => void table.timed(read))
}

const readingSession = (table: TimedTable, session: SessionId) => () => {
  const slices = sliceSession(table.state, session)
  assert(typeof slices !== 'string', 'the session is open')
  const steps = slices[Symbol.iterator]()
  while (table.timed(() => steps.next()).done !== true);
}

const readCases: Readonly<Record<string, Case>> = {
  'lock with 100,000 cooldowns and 100 waiters': (table) => {
    const limited = { ...permit, limit: 100_000, minHoldMs: hour }
    table.send(hold(table, 100_000, () => limited).map(release))
    wait(table, 100, () => limited)
    return reading(table, [() => viewLock(table.state, lock)])
  },
  'semaphore and lock list after a close of 199,000 holders': (table) => {
    const session = largeSession(table, (index) => (index < 150_000 ? { lock, ...permit } : {}))
    table.send([{ kind: 'closeSession', session }])
    const { state } = table
    return reading(table, [
      () => viewLock(state, lock),
      () => checkToken(state, { lock, token: asToken(1) }),
      () => listLocks(state, page),
      () => listLocks(state, { ...page, prefix: lock }),
    ])
  },
  'list of 1,000 semaphores with 100 holders': (table) => {
    hold(table, 100_000, (index) => ({ lock: nameOf(index % 1000), ...permit }))
    return reading(table, [() => listLocks(table.state, page)])
  },
  'session with 199,000 locks': (table) => {
    const session = largeSession(table)
    return readingSession(table, session)
  },
  'session with 199,000 waits': (table) => {
    const session = open(table)
    longQueues(table, { session })
    return readingSession(table, session)
  },
  "one identity's sessions among 1,000,000": (table) => {
    openAll(table, 1_000_000)
    return reading(table, [() => listSessions(table.state, { after: null, limit: 1000, ownedBy: 'ann' })])
  },
  'list of 1,000 jobs with 100 runs': (table) => {
    for (let run = 0; run < 100; run++) {
      const once = { run: String(run), maxAttempts: 3, attempt: 0, at: 1, ...defaultRunPolicy }
      table.send(hold(table, 1000, (index) => ({ lock: nameOf(index), once })).map(release))
    }
    return reading(table, [() => listJobs(table.state, page)])
  },
}

interface Options {
  readonly rounds: number
  readonly version: number
  readonly isWanted: (load: string) => boolean
}

export async function measureBounds({ rounds, version, isWanted }: Options, collector: Collector): Promise<void> {
  const newerCases = { ...(version >= since.revoke && revokeCases), ...(version >= since.pauses && pauseCases) }
  const kinds = { entry: { ...entryCases, ...newerCases }, read: readCases }
  for (let round = 0; round < rounds; round++) {
    for (const [kind, cases] of Object.entries(kinds)) {
      for (const [name, prepare] of Object.entries(cases)) {
        const load = `${kind}: ${name}`
        if (!isWanted(load)) continue
        const table = new TimedTable(version)
        const { count, longestMs, longestWithGcMs } = await table.measure(prepare(table))
        collector.add(load, {
          longest: [longestMs, 'ms'],
          'longest, with garbage collection': [longestWithGcMs, 'ms'],
          ...(kind === 'entry' && { entries: [count, ''] }),
        })
      }
    }
  }
}
