import t from 'tap'
import { nextDeadline } from '../../../../src/lockfsm/rules/expiry.ts'
import { keyStateOf } from '../../../../src/lockfsm/rules/key-conditions.ts'
import { hasBacklog } from '../../../../src/lockfsm/rules/work-budget.ts'
import type { KeyChange } from '../../../../src/lockfsm/state/command.ts'
import { pausesMax } from '../../../../src/lockfsm/state/pauses.ts'
import { findScope, indexScopes, isInScope, parseScope } from '../../../../src/lockfsm/state/scopes.ts'
import { viewLock } from '../../../../src/lockfsm/views/queries.ts'
import { fc } from '../../../support/fast-check.ts'
import { lockNamed, Table } from '../table.ts'
import type { AcquireOptions } from '../table.ts'

const pause = (table: Table, scope: string, durationMs: number | null = null, at = 7) =>
  table.send({
    kind: 'pause',
    ...parseScope(scope),
    durationMs,
    reason: 'freeze',
    owner: 'dana',
    at,
    submittedAt: table.state.time,
  }).result
const resume = (table: Table, scope: string, submittedAt = table.state.time) =>
  table.send({ kind: 'resume', ...parseScope(scope), submittedAt }).result

const kinds: Readonly<Record<string, AcquireOptions>> = {
  exclusive: {},
  shared: { mode: 'shared' },
  semaphore: { limit: 3 },
  'the first lock of a multi-lock': { others: ['y'] },
  'a further lock of a multi-lock': { lock: 'y', others: ['x'] },
  run: { once: 'today' },
}

for (const [kind, options] of Object.entries(kinds)) {
  t.test(`a pause withholds a grant until its last millisecond, and tells the caller why: ${kind}`, async (t) => {
    const table = new Table().as('ops')
    pause(table, 'x', 10_000)
    const told = { scope: 'x', reason: 'freeze', owner: 'dana', identity: 'ops', pausedAt: 7 }
    t.match(table.acquire(options).result, { code: 'lock_held', pause: { ...told, endsInMs: 10_000 } })
    const impatient = table.acquire({ ...options, waitMs: 4000 })
    const polling = table.acquire({ ...options, waitMs: 5000, pollMs: 4000 })
    const patient = table.acquire({ ...options, waitMs: 60_000 })
    t.notOk(hasBacklog(table.state), 'the leader has no reason to propose entries')
    table.at(4000)
    t.match(table.lastResult(impatient), { code: 'wait_timeout', pause: { ...told, endsInMs: 6000 } })
    t.match(table.lastResult(polling), { kind: 'stillWaiting', pause: told })
    table.reload()
    table.at(9999)
    t.same([table.results(patient), nextDeadline(table.state)], [[{ kind: 'queued' }], 10_000])
    table.at(10_000)
    t.match(table.lastResult(patient), { kind: 'granted', token: 1 })
  })
}

t.test('a pause covers only its scope', async (t) => {
  const table = new Table()
  for (const scope of ['deploy/', 'job', 'tmp*']) pause(table, scope)
  const names = ['deploy', 'deploy/', 'deploy/a/b', 'deploy0', 'job', 'jobs', 'tm', 'tmp', 'tmp-1']
  const granted = names.filter((lock) => table.acquire({ lock }).result.kind === 'granted')
  t.same(granted, ['deploy', 'deploy0', 'jobs', 'tm'])
})

t.test('L2 holders keep and renew their locks during a pause, and waiters keep their order', async (t) => {
  const table = new Table()
  const { token } = table.hold({ limit: 2, ttlMs: 5000 })
  pause(table, 'x')
  for (const requestId of ['first', 'second', 'third']) table.acquire({ requestId, limit: 2, waitMs: 60_000 })
  table.at(4000)
  t.match(table.renewGrant(token), { kind: 'grantRenewed' })
  table.at(8000)
  t.match(table.acquire({ limit: 2 }).result, { code: 'lock_held', holders: [{ token }], queueLength: 3 })
  table.release(token)
  t.match(viewLock(table.state, lockNamed('x')), { holders: { length: 0 }, queueLength: 3, pause: { scope: 'x' } })
  t.match(resume(table, 'x'), { resumed: { scope: 'x' }, remaining: { length: 0 } })
  t.same([table.holders().length, table.queue()], [2, ['third']])
})

t.test('a pause withholds a multi-lock waiter that is already waiting for another lock', async (t) => {
  const table = new Table()
  const { token } = table.hold()
  const waiter = table.acquire({ others: ['y'], waitMs: 60_000 })
  pause(table, 'y')
  table.release(token)
  t.same(table.results(waiter), [{ kind: 'queued' }])
  resume(table, 'y')
  t.match(table.lastResult(waiter), { kind: 'granted' })
})

t.test('a Redis key can be extended and deleted during a pause, but not created or replaced', async (t) => {
  const table = new Table()
  const lock = lockNamed('x')
  const change = (change: KeyChange, expected = keyStateOf(table.state, lock)) =>
    table.send({ kind: 'changeLocks', keys: [{ lock, expected, change }], owner: null, submittedAt: table.state.time })
      .result
  const create = { kind: 'create', value: 'v', ttlMs: null } as const
  change(create)
  pause(table, 'x')
  t.match(change({ kind: 'update', value: null, ttlMs: 5000 }), { kind: 'done' })
  t.match(change(create), { code: 'lock_held', pause: { scope: 'x' } })
  t.match(change({ kind: 'delete' }), { kind: 'done' })
  t.equal(keyStateOf(table.state, lock), 'native')
  t.match(change(create, 'free'), { code: 'conflict' })
  resume(table, 'x')
  t.match(change(create), { kind: 'done' })
})

t.test('H51 the waiters for a run that is finished during a pause are told so, also beyond the budget', async (t) => {
  const table = new Table({ phaseWorkMax: 1 })
  const { token } = table.hold({ once: 'today' })
  const waiters = [1, 2, 3, 4].map(() => table.acquire({ once: 'today', waitMs: 60_000 }))
  pause(table, 'x')
  table.release(token)
  for (let entries = 0; entries < 10 && hasBacklog(table.state); entries++) table.at(0)
  for (const waiter of waiters) t.match(table.lastResult(waiter), { code: 'already_done' })
})

t.test('a resume ends only its own pause, and names the others', async (t) => {
  const table = new Table()
  for (const scope of ['a/b', 'a/', 'b']) pause(table, scope, scope === 'a/' ? 5000 : null)
  t.match(table.acquire({ lock: 'a/b' }).result, { pause: { scope: 'a/b' } }, 'a caller is told the later end')
  t.match(resume(table, 'a/c'), { resumed: null, remaining: [{ scope: 'a/' }] })
  t.match(resume(table, 'a/'), { resumed: { scope: 'a/' }, remaining: [{ scope: 'a/b' }] })
  t.match(
    [table.acquire({ lock: 'a/b' }).result, table.acquire({ lock: 'a/c' }).result],
    [{ code: 'lock_held' }, { kind: 'granted' }],
  )
})

t.test('H15 a resume that arrives late does not end a later pause', async (t) => {
  const table = new Table()
  const submittedAt = table.state.time
  table.at(20_001)
  pause(table, 'x')
  t.match(resume(table, 'x', submittedAt), { code: 'too_old' })
  t.match(table.acquire().result, { code: 'lock_held' })
})

t.test('pausing a scope again replaces its end, and keeps its start', async (t) => {
  const table = new Table()
  pause(table, 'x', 1000, 7)
  t.match(pause(table, 'x', null, 9), { pause: { pausedAt: 7, endsInMs: null } })
  table.at(5000)
  t.equal(table.state.pauses.length, 1)
})

for (const [what, durationMs] of Object.entries({ 'without an end': null, 'that ends later': 1001 })) {
  t.test(`a shorter pause leaves a pause ${what} unchanged, and names it`, async (t) => {
    const table = new Table().as('ops')
    pause(table, 'deploy/', durationMs)
    const before = table.state.pauses
    const freeze = { scope: 'deploy/', identity: 'ops', endsInMs: durationMs }
    t.match(pause(table.as('script'), 'deploy/*', 1000), { kept: true, pause: freeze, previous: freeze })
    t.same(table.state.pauses, before)
    table.at(1000)
    t.match(table.acquire({ lock: 'deploy/web' }).result, { code: 'lock_held' })
  })
}

t.test('a pause that ends no sooner replaces the earlier one, and names it', async (t) => {
  const table = new Table().as('ops')
  t.notOk('previous' in pause(table, 'x', 1000))
  const result = pause(table.as('script'), 'x', 1000)
  t.match(result, { pause: { identity: 'script' }, previous: { identity: 'ops' }, kept: undefined })
})

t.test('a pause is shortened on request, and always below version 11', async (t) => {
  const table = new Table()
  pause(table, 'x')
  const details = { reason: null, owner: null, at: 0, submittedAt: table.state.time }
  const { result } = table.send({ kind: 'pause', ...parseScope('x'), ...details, durationMs: 1000, mayShorten: true })
  t.match(result, { pause: { endsInMs: 1000 }, previous: { endsInMs: null }, kept: undefined })

  const older = new Table({ version: 10 })
  pause(older, 'x')
  t.match(pause(older, 'x', 1000), { pause: { endsInMs: 1000 }, previous: undefined })
})

for (const [what, quarantine] of Object.entries({
  'all locks': { durationMs: 9000, scopes: null },
  'a scope': { durationMs: 0, scopes: [{ name: 'x', isPrefix: false, durationMs: 9000 }] },
})) {
  t.test(`S1 a resume does not shorten the quarantine of ${what}, whose end does not end a pause`, async (t) => {
    const table = new Table()
    table.send({ kind: 'startQuarantine', ...quarantine })
    const waiter = table.acquire({ waitMs: 60_000 })
    pause(table, 'x')
    t.match(resume(table, 'x'), { quarantineMs: 9000 })
    t.match(table.acquire().result, { code: 'lock_held', quarantineMs: 9000 })
    pause(table, 'x')
    table.at(9000)
    t.same(table.results(waiter), [{ kind: 'queued' }])
    resume(table, 'x')
    t.match(table.lastResult(waiter), { kind: 'granted' })
  })
}

t.test('H74 resuming a large prefix does bounded work per entry, and no new request overtakes a waiter', async (t) => {
  const table = new Table({ phaseWorkMax: 10 })
  for (const scope of ['a/', 'm/']) pause(table, scope)
  const names = Array.from({ length: 100 }, (_, index) => [`a/${index}`, `m/${100 + index}`]).flat()
  table.entry(
    null,
    names.map((lock) => table.numbered(table.acquireCommand({ lock, waitMs: 60_000 }))),
  )
  t.notOk(hasBacklog(table.state))
  resume(table, 'm/')
  t.equal(table.state.held, 10)
  t.match(table.acquire({ lock: 'm/199' }).result, { code: 'lock_held' })
  table.reload()
  while (hasBacklog(table.state)) {
    table.at(0)
    t.ok(table.state.events.length <= 10)
  }
  t.same([table.state.held, table.state.waiting], [100, 100])
})

t.test('the number of pauses is bounded, and one identity leaves room for others', async (t) => {
  const table = new Table().as('tenant', { limit: 1000 })
  const results = Array.from({ length: pausesMax }, (_, index) => pause(table, `tenant/${index}`))
  t.match(results.at(-1), { code: 'quota_exceeded', limit: 'pauses', identity: 'tenant' })
  t.match(pause(table.as('ops', { limit: 1000 }), 'deploy/'), { kind: 'paused' })
  for (let index = 0; table.state.pauses.length < pausesMax; index++) pause(table.as(null), `more/${index}`)
  t.match(pause(table, 'last'), { code: 'quota_exceeded', max: pausesMax })
  t.match(pause(table, 'deploy/', 1000), { kind: 'paused' }, 'an existing pause can still be changed')
})

t.test('the index finds the last of its scopes that covers a lock', async (t) => {
  const name = fc.string({ unit: fc.constantFrom('a', 'b', '/', '\0', '\uffff', '\u{10000}'), maxLength: 3 })
  await fc.assert(
    fc.property(fc.array(fc.record({ name, isPrefix: fc.boolean() })), name, (scopes, lock) => {
      return findScope(indexScopes(scopes), lock) === (scopes.findLast((scope) => isInScope(scope, lock)) ?? null)
    }),
    { numRuns: 1000 },
  )
  t.pass()
})
