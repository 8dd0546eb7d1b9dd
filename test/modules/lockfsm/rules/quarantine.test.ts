import t from 'tap'
import { asLockName } from '../../../../src/base/ids.ts'
import { fromRecords } from '../../../../src/lockfsm/checkpoint/load.ts'
import { nextDeadline } from '../../../../src/lockfsm/rules/expiry.ts'
import { keyStateOf } from '../../../../src/lockfsm/rules/key-conditions.ts'
import { hasBacklog } from '../../../../src/lockfsm/rules/work-budget.ts'
import { toRecords } from '../../../support/lockfsm/records.ts'
import type { Limits } from '../../../../src/lockfsm/state/state.ts'
import { viewLock, viewQuarantine } from '../../../../src/lockfsm/views/queries.ts'
import { Table } from '../table.ts'
import type { AcquireOptions } from '../table.ts'

function quarantined(limits: Partial<Limits> = {}): Table {
  const table = new Table(limits)
  table.send({ kind: 'startQuarantine', durationMs: 10_000, scopes: null })
  return table
}

const shorten = (table: Table, remainingMs: number) => table.send({ kind: 'shortenQuarantine', remainingMs }).result

const kinds: Readonly<Record<string, AcquireOptions>> = {
  exclusive: {},
  shared: { mode: 'shared' },
  semaphore: { limit: 3 },
  multiLock: { others: ['y', 'z'] },
  run: { once: 'today' },
}

for (const [kind, options] of Object.entries(kinds)) {
  t.test(`a quarantine holds back a request until its last millisecond: ${kind}`, async (t) => {
    const table = quarantined()
    t.match(table.acquire(options).result, { code: 'lock_held', holders: { length: 0 }, quarantineMs: 10_000 })
    t.equal(table.state.locks.size, 0, 'a rejected request leaves no record')
    const impatient = table.acquire({ ...options, waitMs: 4000 })
    const first = table.acquire({ ...options, session: table.open(), waitMs: 60_000 })
    t.notOk(hasBacklog(table.state), 'the leader has no reason to propose entries without a pause')
    table.at(4000)
    t.match(table.lastResult(impatient), { code: 'wait_timeout', quarantineMs: 6000 })
    table.reload()
    table.at(9999)
    t.same(table.results(first), [{ kind: 'queued' }])
    table.at(10_000)
    t.match(table.lastResult(first), { kind: 'granted', token: 1 })
    t.equal(viewQuarantine(table.state), null)
  })
}

t.test('a quarantine holds back Redis keys', async (t) => {
  const table = quarantined()
  const lock = asLockName('x')
  const set = () =>
    table.send({
      kind: 'changeLocks',
      keys: [{ lock, expected: 'free', change: { kind: 'create', value: 'v', ttlMs: null } }],
      owner: null,
      submittedAt: table.state.time,
    }).result
  t.equal(keyStateOf(table.state, lock), 'native')
  t.match(set(), { code: 'conflict' })
  table.at(10_000)
  t.match(set(), { kind: 'done' })
})

t.test('the end of a quarantine is a deadline, so that cluster time passes in an idle cluster', async (t) => {
  t.equal(nextDeadline(quarantined().state), 10_000)
})

t.test('a waiter in a quarantine is shown as waiting for a cooldown', async (t) => {
  const table = quarantined()
  table.acquire({ waitMs: 60_000 })
  t.match(viewLock(table.state, asLockName('x')), { holders: { length: 0 }, queue: [{ waitsFor: 'rest' }] })
})

t.test('the limit on waiters applies during a quarantine', async (t) => {
  const table = quarantined({ waitersPerLockMax: 1 })
  table.acquire({ waitMs: 60_000 })
  t.match(table.acquire({ waitMs: 60_000 }).result, { code: 'quota_exceeded', limit: 'waitersPerLock' })
})

t.test('an operator can shorten a quarantine, but can neither extend nor start one', async (t) => {
  const table = quarantined()
  t.match(shorten(table, 60_000), { remainingMs: 10_000 })
  t.match(shorten(table, 2000), { remainingMs: 2000 })
  table.at(1500)
  t.match(shorten(table, 2000), { remainingMs: 500 }, 'a retry does not move the end')
  t.match(shorten(table, 0), { remainingMs: 0 })
  table.hold()
  t.match(shorten(table, 5000), { remainingMs: 0 })
  table.hold({ lock: 'y' })
})

t.test('the queues are served in order and in bounded entries when a quarantine ends', async (t) => {
  const table = quarantined({ phaseWorkMax: 4 })
  const waiters = Array.from({ length: 40 }, (_, number) => table.acquire({ lock: `lock-${number}`, waitMs: 60_000 }))
  shorten(table, 0)
  t.not(table.acquire({ lock: 'lock-9' }).result.kind, 'granted', 'a new request does not overtake a waiter')
  t.ok(table.state.held < 20)
  while (hasBacklog(table.state)) table.at(0)
  t.ok(waiters.every((waiter) => table.lastResult(waiter).kind === 'granted'))
})

t.test('a restored run is reported as done, also during the quarantine', async (t) => {
  const old = new Table()
  old.release(old.hold({ once: 'schema-42', owner: 'migrator' }).token)
  const table = quarantined()
  table.send({ kind: 'restoreRuns', runs: [...toRecords(old.state)].filter((record) => record.kind === 'run') })
  table.reload()
  t.match(table.acquire({ once: 'schema-42', waitMs: 60_000 }).result, {
    code: 'already_done',
    run: { name: 'schema-42', owner: 'migrator' },
  })
})

/** All locks are in quarantine for 1 s, the lock `a` for 5 s, and those that start with `x` for 10 s. */
function scoped(): Table {
  const table = new Table()
  const scopes = [
    { name: 'x', isPrefix: true, durationMs: 10_000 },
    { name: 'a', isPrefix: false, durationMs: 5000 },
  ]
  table.send({ kind: 'startQuarantine', durationMs: 1000, scopes })
  return table
}

const withScopedPart = {
  ...kinds,
  'multi-lock with only its last lock in the scope': { lock: 'b', others: ['c', 'x1'] },
}

for (const [kind, options] of Object.entries(withScopedPart)) {
  t.test(`a scope holds back a request until its last millisecond, and no other lock: ${kind}`, async (t) => {
    const table = scoped()
    const impatient = table.acquire({ ...options, waitMs: 4000 })
    const first = table.acquire({ ...options, session: table.open(), waitMs: 60_000 })
    const outside = table.acquire({ lock: 'a1', waitMs: 60_000 })
    table.at(1000)
    t.match(table.lastResult(outside), { kind: 'granted' })
    t.match(table.acquire(options).result, { code: 'lock_held', quarantineMs: 9000 })
    t.notOk(hasBacklog(table.state))
    table.at(4000)
    t.match(table.lastResult(impatient), { code: 'wait_timeout', quarantineMs: 6000 })
    table.state = fromRecords([...toRecords(table.state)].reverse(), table.state.limits)
    t.notOk(hasBacklog(table.state), 'also if the scopes are loaded after the waiters')
    table.at(9999)
    t.same(table.results(first), [{ kind: 'queued' }])
    table.at(10_000)
    t.match(table.lastResult(first), { kind: 'granted' })
  })
}

t.test('each scope ends at its own time, holds back Redis keys, and can be shortened', async (t) => {
  const table = scoped()
  const keyStates = () => ['a', 'x1', 'b'].map((name) => keyStateOf(table.state, asLockName(name)))
  table.at(1000)
  t.same(keyStates(), ['native', 'native', 'free'])
  t.equal(nextDeadline(table.state), 5000)
  t.same(
    viewQuarantine(table.state, (name) => name === 'x'),
    {
      remainingMs: 9000,
      allLocksMs: 0,
      scopes: [{ scope: 'x*', remainingMs: 9000 }],
    },
  )
  t.match(shorten(table, 6000), { remainingMs: 6000 })
  table.at(5000)
  t.same(keyStates(), ['free', 'native', 'free'])
  const waiter = table.acquire({ waitMs: 60_000 })
  t.match(shorten(table, 0), { remainingMs: 0 })
  table.at(5000)
  t.match(table.lastResult(waiter), { kind: 'granted' })
})
