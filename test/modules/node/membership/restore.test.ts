// Tests what a restore takes over from a backup besides the counters, which checkpoints/backup.test.ts covers.
import t from 'tap'
import { Permissions } from '../../../../src/access/permissions.ts'
import { limits } from '../../../../src/api/limits.ts'
import { asClusterTime, asIndex, asLockName, asNodeId, asSessionId, asTerm, asToken } from '../../../../src/base/ids.ts'
import { encodeCommand } from '../../../../src/codec/command.ts'
import { encodeRecord } from '../../../../src/codec/record.ts'
import { apply } from '../../../../src/lockfsm/apply.ts'
import { findRun } from '../../../../src/lockfsm/state/jobs.ts'
import type { Command } from '../../../../src/lockfsm/state/command.ts'
import { toRecords } from '../../../support/lockfsm/records.ts'
import { createState, defaultLimits } from '../../../../src/lockfsm/state/state.ts'
import { newestClusterVersion } from '../../../../src/lockfsm/state/version.ts'
import { tableEntry } from '../../../../src/node/core/table-entry.ts'
import { initialLog, isEmpty } from '../../../../src/node/membership/initial-log.ts'
import { keysWithoutTtlWarning } from '../../../../src/node/membership/old-leases.ts'
import { isRestoredFrom, StateRebuilder, toRestorable } from '../../../../src/node/membership/restore.ts'
import type { RestorePolicy } from '../../../../src/node/membership/restore.ts'
import { summaryOf, withPermissions } from '../../../../src/server/restore-file.ts'
import type { Checkpoint } from '../../../../src/codec/checkpoint.ts'
import { Table } from '../../lockfsm/table.ts'
import { someBootstrapRecord } from '../../storage/builders.ts'

const sha256 = 'a'.repeat(64)
const lock = asLockName('x')
const hour = 3_600_000

/** Restores a backup that has `table` as its checkpoint, and `tail` as its log, `afterMs` later. */
function restored(
  table: Table,
  tail: readonly Command[] = [],
  options: Partial<RestorePolicy> & { afterMs?: number } = {},
) {
  const { afterMs = 0, keepsRuns = true, quarantine = 'auto', ...sources } = options
  const rebuilder = new StateRebuilder(defaultLimits)
  const checkpoint = { time: table.state.time } as Checkpoint
  rebuilder.take({ kind: 'header', ...someBootstrapRecord, checkpoint, version: newestClusterVersion })
  rebuilder.take({ kind: 'records', records: [...toRecords(table.state)].map(encodeRecord) })
  const payload = Buffer.concat(tail.map((command) => encodeCommand(table.numbered(command))))
  const time = asClusterTime(table.state.time + afterMs)
  rebuilder.take({ kind: 'entries', entries: [{ index: asIndex(1), term: asTerm(1), time, payload }] })
  return toRestorable({ path: 'a backup', sha256, policy: { keepsRuns, quarantine, ...sources } }, rebuilder)
}

function setKey(table: Table, name: string, ttlMs: number | null): Command {
  const change = { kind: 'create', value: 'v', ttlMs } as const
  const keys = [{ lock: asLockName(name), expected: 'free', change }] as const
  return { kind: 'changeLocks', keys, owner: null, submittedAt: table.state.time }
}

t.test('the quarantine is at least the default TTL', async (t) => {
  t.equal(restored(new Table()).quarantineMs, limits.ttlDefaultMs)
})

t.test('the quarantine is the largest TTL plus the lock delay, with or without a session', async (t) => {
  const table = new Table()
  table.hold({ ttlMs: hour, lockDelayMs: 600_000 })
  t.match(restored(table), { quarantineMs: hour + 600_000, leases: { ttlOf: 'lock x' } })
  const session = table.open(2 * hour)
  table.hold({ lock: 'y', session })
  t.match(restored(table), { quarantineMs: 2 * hour + 600_000, leases: { ttlOf: `session ${session}` } })
})

t.test('the quarantine covers a deadline that lies further ahead than the current TTL', async (t) => {
  const withSession = new Table()
  const without = new Table()
  withSession.renew({ session: withSession.open(hour), ttlMs: 1000 })
  without.renewGrant(without.hold({ ttlMs: hour }).token, { ttlMs: 1000 })
  for (const table of [withSession, without]) {
    table.at(1000)
    t.equal(restored(table).quarantineMs, hour - 1000)
  }
})

t.test('the quarantine covers a lease that ended in entries that may never have been committed', async (t) => {
  const table = new Table()
  table.hold({ ttlMs: hour })
  t.equal(restored(table, [{ kind: 'breakLock', lock, token: null, reason: null }]).quarantineMs, hour, 'broken')
  t.equal(restored(table, [], { afterMs: hour }).quarantineMs, hour, 'expired')
})

t.test('the quarantine covers the leases that were requested in the log', async (t) => {
  const table = new Table()
  const { token } = table.hold()
  const tails: Readonly<Record<string, Command>> = {
    'a rejected acquire': table.acquireCommand({ ttlMs: hour }),
    'a minimum hold time': table.acquireCommand({ lock: 'y', minHoldMs: hour }),
    'a renewal': { kind: 'renewGrant', lock, token, ttlMs: hour },
  }
  for (const [name, command] of Object.entries(tails)) t.equal(restored(table, [command]).quarantineMs, hour, name)
  t.ok(restored(table, [setKey(table, 'key', hour)]).quarantineMs > hour, 'a key, with the allowance for clock drift')
})

const permissions = new Map([
  ['ann', new Permissions({ hold: ['a/', 'shared'], read: ['*'] })],
  ['bob', new Permissions({ hold: ['b/', 'shared'] })],
  ['operator', new Permissions({ operate: ['o/'] })],
  ['root', Permissions.all],
])
const by = (identity: string, mayOperate = false) => ({ by: { identity, mayOperate, limit: 100 } })

function sharedTable(): Table {
  const table = new Table()
  table.send({ kind: 'requireAccess' })
  return table
}

t.test("an identity's leases quarantine every lock that it may hold, and no other", async (t) => {
  const table = sharedTable()
  table.as('bob').hold({ lock: 'b/1', ttlMs: 60_000, lockDelayMs: 1000 })
  const tail = [{ ...table.acquireCommand({ lock: 'a/1', ttlMs: hour }), ...by('ann') }]
  const result = restored(table, tail, { permissions })
  t.has(result, { quarantineMs: 30_000, leases: { quarantineMs: hour } })
  t.same(result.quarantinedScopes, [
    { name: 'a/', isPrefix: true, durationMs: hour },
    { name: 'shared', isPrefix: false, durationMs: hour },
    { name: 'b/', isPrefix: true, durationMs: 61_000 },
  ])
  t.not(result.sha256, restored(table, [], { permissions }).sha256, 'members with other scopes reject each other')
  t.same(restored(table, tail, { permissions, quarantine: 5000 }).quarantinedScopes, [])

  const young = new Table()
  for (const entry of initialLog(result, asNodeId('old')).entries) apply(young.state, tableEntry(young.state, entry))
  t.same(restored(young).quarantinedScopes, result.quarantinedScopes, 'a second recovery keeps the scopes')
})

t.test('replicated identities are restored with a warning, and their permissions decide the quarantine', async (t) => {
  const table = sharedTable()
  const document = JSON.stringify({ identities: { ann: { hold: ['a/', 'new/'] } } })
  const tail: Command[] = [
    { ...table.acquireCommand({ lock: 'a/1', ttlMs: hour }), ...by('ann') },
    { kind: 'setIdentities', replaces: 0, document },
  ]
  const policy = await withPermissions({ keepsRuns: true, quarantine: 'auto' }, undefined)
  const result = restored(table, tail, { ...policy, permissions })
  t.same(
    result.quarantinedScopes.map(({ name }) => name),
    ['a/', 'new/'],
  )
  t.match(
    summaryOf(result).warnings.join(),
    /keys that were revoked since are valid again.*permitted further locks since/,
  )
  t.notMatch(summaryOf(restored(table)).warnings.join(), /revoked/)
  const state = createState(defaultLimits)
  for (const entry of initialLog(result, asNodeId('n1')).entries) apply(state, tableEntry(state, entry))
  t.has(state.identities, { revision: 1_000_002, document })
})

t.test('leases quarantine all locks unless it is known which locks their holder could take', async (t) => {
  const longKey = (table: Table, name: string, actor: object) => [{ ...setKey(table, name, hour), ...actor }]
  const table = sharedTable()
  const open = new Table()
  const cases = {
    'no access file': [restored(table, longKey(table, 'a/1', by('ann'))), ['ann']],
    'an identity that is not in the file': [restored(table, longKey(table, 'a/1', by('cy')), { permissions }), ['cy']],
    'a lock outside the scopes': [restored(table, longKey(table, 'c/1', by('ann')), { permissions }), ['ann']],
    'no identity': [restored(table, longKey(table, 'a/1', {}), { permissions }), []],
    'permission for all locks': [restored(table, longKey(table, 'a/1', by('root')), { permissions }), []],
    'permissions were not enforced': [restored(open, longKey(open, 'a/1', by('ann')), { permissions }), []],
  } as const
  for (const [name, [{ quarantineMs, quarantinedScopes, leases }, warnedOf]] of Object.entries(cases))
    t.same([quarantineMs > hour, quarantinedScopes, leases.unscopedIdentities], [true, [], warnedOf], name)
})

t.test("only an operator's renewal counts for the owner of the session", async (t) => {
  const table = sharedTable()
  const renewal = {
    kind: 'renewSessions',
    renewals: [{ session: asSessionId(table.as('bob').open(1000)), ttlMs: hour }],
  } as const
  const scopesAfter = (actor: object) =>
    restored(table, [{ ...renewal, ...actor }], { permissions }).quarantinedScopes.map(({ name }) => name)
  t.same(scopesAfter(by('operator', true)), ['b/', 'o/', 'shared'])
  t.same(scopesAfter(by('ann')), ['a/', 'shared'])
})

t.test('scopes beyond the limit prolong the quarantine of all locks', async (t) => {
  const table = sharedTable()
  const many = new Map([['ann', new Permissions({ hold: Array.from({ length: 257 }, (_, at) => `a${at}`) })]])
  table.as('ann').hold({ lock: 'a0', ttlMs: hour })
  t.has(restored(table, [], { permissions: many }), { quarantineMs: hour, quarantinedScopes: { length: 0 } })
})

t.test('the quarantine covers the rest of the quarantine of a cluster that is lost again', async (t) => {
  const table = new Table()
  table.send({ kind: 'startQuarantine', durationMs: hour, scopes: null })
  t.equal(restored(table, [], { afterMs: 1000 }).quarantineMs, hour - 1000)
})

t.test('the operator is told of Redis keys without a TTL', async (t) => {
  const table = new Table()
  table.send(setKey(table, 'expiring', 1000))
  t.equal(keysWithoutTtlWarning(restored(table).leases), null)
  for (let number = 10; number < 31; number++) table.send(setKey(table, `key-${number}`, null))
  const { leases } = restored(table, [setKey(table, 'in\nthe log', null)])
  t.match(keysWithoutTtlWarning(leases), /no TTL: "in\\nthe log", "key-10", .* "key-28" and 2 more\. Stop/)
})

t.test('H51 settled runs are kept, also if only the log completes them, unless the operator drops them', async (t) => {
  const table = new Table()
  const fail = (once: string, maxAttempts: number) =>
    table.send({
      kind: 'releaseFailed',
      lock,
      token: table.hold({ once, maxAttempts }).token,
      session: null,
      cause: null,
      isInterrupted: false,
    })
  table.release(table.hold({ once: 'done' }).token)
  fail('given up', 1)
  fail('to be retried', 2)
  table.hold({ lock: 'y', once: 'running' })
  const token = asToken(table.hold({ once: 'done in the log' }).token)
  const { runs } = restored(table, [{ kind: 'release', lock, token, session: null }])
  t.same(
    runs.map(({ name }) => name),
    ['done', 'given up', 'done in the log'],
  )
  t.same(restored(table, [], { keepsRuns: false }).runs, [])
})

t.test('settled runs keep their failure causes, and a run in backoff starts again at once', async (t) => {
  const old = new Table()
  old.at(hour)
  old.fail(old.hold({ once: 'done' }).token, { cause: 'timeout' })
  old.release(old.hold({ once: 'done' }).token)
  for (const cause of ['disk full', 'exit code 7'])
    old.fail(old.hold({ once: 'given up', maxAttempts: 2 }).token, { cause })
  old.fail(old.hold({ once: 'in backoff', retryMs: 600_000 }).token, { cause: 'timeout' })
  t.match(old.acquire({ once: 'in backoff' }).result, { code: 'lock_held' })

  const table = new Table()
  for (const entry of initialLog(restored(old, [], { quarantine: 0 }), asNodeId('old')).entries)
    apply(table.state, tableEntry(table.state, entry))
  table.reload()
  t.match(table.acquire({ once: 'done' }).result, {
    code: 'already_done',
    run: { attempt: 2, failures: [{ attempt: 1, cause: 'timeout' }] },
  })
  t.match(table.acquire({ once: 'given up' }).result, {
    code: 'attempts_exhausted',
    run: { failures: [{ cause: 'disk full' }, { cause: 'exit code 7' }] },
  })
  t.match(table.acquire({ once: 'in backoff' }).result, { kind: 'granted', attempt: 1 })
})

t.test(
  'the initial log keeps a history that is larger than the default, and the need for access control',
  async (t) => {
    const table = new Table()
    table.send({ kind: 'requireAccess' })
    table.send({ kind: 'nodeCapacity', memoryBytes: 2 ** 30, shortage: null })
    table.release(table.hold({ once: 'done' }).token)
    const state = createState(defaultLimits)
    for (const entry of initialLog(restored(table), asNodeId('n1')).entries) apply(state, tableEntry(state, entry))
    t.has(state, { requiresAccess: true, memoryLimit: 2 ** 30, quarantineUntil: limits.ttlDefaultMs })
    t.match(findRun(state, lock, 'done'), { isDone: true })
  },
)

t.test('members that would start with different logs have different backup ids', async (t) => {
  const table = new Table()
  table.release(table.hold({ once: 'done' }).token)
  const policies = [0, 1000, 2000].flatMap((quarantine) =>
    [false, true].map((keepsRuns) => ({ quarantine, keepsRuns })),
  )
  const all = policies.map((policy) => restored(table, [], policy))
  t.equal(new Set(all.map((each) => each.sha256)).size, policies.length)
  t.equal(all[0]?.sha256, sha256, 'without an initial log, the id is that of earlier releases')
  t.ok(all.every((each) => isRestoredFrom(each, sha256) && !isRestoredFrom(each, 'b'.repeat(64))))
})

t.test('a restored cluster has the pauses, each for the time that it had left', async (t) => {
  const table = new Table().as('ops')
  const pause = {
    kind: 'pause',
    isPrefix: true,
    reason: 'freeze',
    owner: 'dana',
    at: 7,
    submittedAt: table.state.time,
  } as const
  table.send({ ...pause, name: 'a/', durationMs: hour })
  const carried = restored(table, [{ ...pause, name: 'b/', durationMs: null }], { afterMs: 1000, quarantine: 0 })
  t.notOk(isEmpty(carried))
  const state = createState(defaultLimits)
  for (const entry of initialLog(carried, asNodeId('n1')).entries) apply(state, tableEntry(state, entry))
  t.match(state.pauses, [
    { name: 'a/', reason: 'freeze', owner: 'dana', identity: 'ops', pausedAt: 7, until: hour - 1000 },
    { name: 'b/', identity: null, until: null },
  ])
})
