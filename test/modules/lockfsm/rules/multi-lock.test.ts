import t from 'tap'
import { decodeRecord, encodeRecord } from '../../../../src/codec/record.ts'
import { limits } from '../../../../src/api/limits.ts'
import { asRequestId, asToken } from '../../../../src/base/ids.ts'
import { outcomeAfterSnapshot } from '../../../../src/lockfsm/rules/results.ts'
import { multiLockLimits } from '../../../../src/lockfsm/rules/multi-lock.ts'
import { countOwnerless } from '../../../../src/lockfsm/state/usage.ts'
import type { Command } from '../../../../src/lockfsm/state/command.ts'
import type { GrantResult } from '../../../../src/lockfsm/state/outcome.ts'
import { toRecords } from '../../../support/lockfsm/records.ts'
import { newestClusterVersion } from '../../../../src/lockfsm/state/version.ts'
import { lockNamed, sessionNamed, Table } from '../table.ts'

const day = 86_400_000
const pair = { lock: 'a', others: ['b'], ttlMs: day, requestId: 'pair' }
const waiting = { waitMs: day, pollMs: day, ttlMs: day }
const holders = (table: Table) => ['a', 'b'].map((lock) => table.holder(lock))
const names = (prefix: string, length: number) => Array.from({ length }, (_, place) => `${prefix}${place}`)

function releaseAll(table: Table, first: GrantResult, session: string | null = null) {
  const grants = [first, ...(first.others ?? [])].map(({ lock, token }) => ({ lock, token }))
  return table.send({ kind: 'releaseAll', grants, session: session === null ? null : sessionNamed(session) }).result
}

t.test('a multi-lock is granted atomically, with one token per lock', async (t) => {
  const table = new Table()
  const { token } = table.hold({ lock: 'b' })
  t.match(table.acquire(pair).result, { code: 'lock_held', lock: 'b', holders: [{ token }] })
  t.same([...table.state.locks.keys()], ['b'])
  table.release(token, { lock: 'b' })
  const granted = table.hold(pair)
  t.match(granted, { lock: 'a', token: 2, others: [{ lock: 'b', token: 3 }] })
  table.reload()
  t.same(table.hold(pair), granted, 'S4 a repeat gets the same')
  t.match(table.acquire({ ...pair, others: ['c'] }).result, { code: 'request_mismatch', field: 'locks' })
  table.release(2, { lock: 'a' })
  t.same(holders(table), [null, 3], 'they can be released one by one')
})

t.test('H55 a multi-lock waiter reserves nothing: the holder of one lock can get the other', async (t) => {
  const table = new Table()
  const b = table.hold({ lock: 'b' })
  const both = table.acquire({ ...pair, ...waiting })
  table.reload()
  const a = table.hold({ lock: 'a' })
  table.release(b.token, { lock: 'b' })
  t.same(holders(table), [a.token, null])
  t.match(table.lastResult(both), { kind: 'queued' })
  table.release(a.token, { lock: 'a' })
  t.match(table.lastResult(both), { kind: 'granted', token: 3, others: [{ token: 4 }] })
})

t.test('L2 a multi-lock waiter precedes later waiters if it can, and never overtakes earlier ones', async (t) => {
  const table = new Table()
  const first = table.hold({ ...pair, requestId: 'first' })
  const waits = [{ lock: 'b' }, pair, { lock: 'b' }].map((asked) => table.acquire({ ...asked, ...waiting }))
  const answers = () => waits.map((wait) => table.lastResult(wait).kind)
  releaseAll(table, first)
  t.same(answers(), ['granted', 'queued', 'queued'])
  table.release(3, { lock: 'b' })
  t.same(answers(), ['granted', 'granted', 'queued'])
})

t.test('locks that are released together are all free before any queue is served', async (t) => {
  const table = new Table()
  const first = table.hold({ ...pair, requestId: 'first' })
  const [both] = [pair, { lock: 'a' }, { lock: 'b' }].map((asked) => table.acquire({ ...asked, ...waiting }))
  t.match(
    releaseAll(table, first, 's-9'),
    { stale: [{ token: 1 }, { token: 2 }] },
    'not in the name of another session',
  )
  t.match(releaseAll(table, first), { released: [{ token: 1 }, { token: 2 }] })
  t.match(both && table.lastResult(both), { kind: 'granted' })
  t.match(releaseAll(table, first), { released: [{ repeated: true }, { repeated: true }] })
})

t.test('a multi-lock waits for readers and cooldowns, and its hold options apply to each lock', async (t) => {
  const table = new Table()
  const reader = table.hold({ lock: 'b', mode: 'shared', minHoldMs: 1_000 })
  const both = table.acquire({ ...pair, ...waiting, maxHoldMs: 2_000, lockDelayMs: 500 })
  table.release(reader.token, { lock: 'b' })
  t.match(table.lastResult(both), { kind: 'queued' })
  table.at(1_000)
  t.match(table.lastResult(both), { kind: 'granted' })
  table.at(3_000)
  for (const lock of ['a', 'b']) t.match(table.acquire({ lock }).result, { holders: [{ mode: 'resting' }] })
  table.at(3_500)
  t.same(holders(table), [null, null])
})

t.test('a multi-lock waiter leaves no records, however its wait ends', async (t) => {
  const ends = {
    wait_timeout: (table: Table) => table.at(1_000),
    request_cancelled: (table: Table, session: string) => table.cancel('pair', { lock: 'a', session }),
    session_ended: (table: Table, session: string) => table.close(session),
  }
  for (const [code, end] of Object.entries(ends)) {
    const table = new Table()
    const session = table.open()
    table.hold({ lock: 'b' })
    const wait = table.acquire({ ...pair, others: ['b', 'c'], session, waitMs: 1_000 })
    end(table, session)
    t.match(table.lastResult(wait), code === 'wait_timeout' ? { code, lock: 'b' } : { code })
    t.same([...table.state.locks.keys()], ['b'])
  }
})

t.test('H6 an expired multi-lock waiter is not granted, even if the entry has not removed it yet', async (t) => {
  const table = new Table()
  table.hold({ lock: 'b', ttlMs: 1_000 })
  table.hold({ ttlMs: day })
  table.entry(
    null,
    names('r', 1_000).map((requestId) => table.numbered(table.acquireCommand({ requestId, waitMs: 1_001 }))),
  )
  const both = table.acquire({ ...pair, waitMs: 1_002 })
  table.at(2_000)
  table.at(2_000)
  t.match(table.lastResult(both), { code: 'wait_timeout' })
})

t.test('H56 a retry never gets a partial grant, and a DELETE releases the remaining locks', async (t) => {
  for (const [token, lock] of [
    [1, 'a'],
    [2, 'b'],
  ] as const) {
    const table = new Table()
    const { commandId } = table.acquire(pair)
    table.release(token, { lock })
    t.match(table.acquire(pair).result, { code: 'already_released', token, endedBy: 'released' })
    const command = { kind: 'acquire', session: null, requestId: asRequestId('pair'), others: null } as const
    t.equal(outcomeAfterSnapshot(table.state, commandId, command), null, 'H19 nor after a snapshot')
    table.at(100_000)
    t.match(table.acquire(pair).result, { code: 'already_released', token }, 'also when that end is forgotten')
    t.match(table.cancel('pair', { lock: 'a' }), { state: 'released' })
    t.same(holders(table), [null, null])
    t.match(table.acquire(pair).result, { code: 'already_released' }, 'and late copies are refused')
  }
})

t.test('H10 H13 all locks of an unclaimed multi-lock are reclaimed, and a retry keeps them all', async (t) => {
  const table = new Table()
  table.withdraw(table.acquire(pair), 'pair')
  const repeat = table.acquire(pair)
  table.at(5_000)
  t.same(holders(table), [1, 2])
  table.withdraw(repeat, 'pair')
  table.at(10_000)
  t.same(holders(table), [null, null])
})

t.test('H56 a withdrawal releases the other locks even if the first has ended', async (t) => {
  const table = new Table()
  const attempt = table.acquire(pair)
  table.release(1, { lock: 'a' })
  table.withdraw(attempt, 'pair')
  table.at(2_000)
  t.same(holders(table), [null, null])
})

t.test('each lock of a multi-lock counts toward the quotas', async (t) => {
  const table = new Table({ perSessionMax: 2, sessionlessMax: 2 })
  const three = { ...pair, others: ['b', 'c'] }
  t.match(table.acquire(three).result, { code: 'quota_exceeded', limit: 'sessionless' })
  t.match(table.acquire({ ...three, session: table.open() }).result, { code: 'quota_exceeded', limit: 'perSession' })
})

t.test('multi-lock waiters are limited per lock and in total', async (t) => {
  for (const [limit, others, fitting] of [
    ['severalPerLock', 1, 1_000],
    ['severalAwaited', 63, 781],
  ] as const) {
    const table = new Table()
    table.hold()
    const commands = names('r', fitting + 1).map((requestId) =>
      table.numbered(table.acquireCommand({ ...waiting, requestId, others: names('o', others) })),
    )
    t.match(table.entry(null, commands).slice(-2), [{ result: { kind: 'queued' } }, { result: { limit } }])
  }
})

t.test('the records of the largest request with the longest id can be stored', async (t) => {
  const table = new Table()
  t.equal(limits.locksPerRequestMax, multiLockLimits.locksPerRequestMax)
  table.hold({ others: names('o', 63), requestId: 'r'.repeat(128) })
  t.match(table.release(64, { lock: 'o62' }), { kind: 'released' })
  const records = [...toRecords(table.state)]
  t.same(
    records.map((record) => decodeRecord(encodeRecord(record))),
    records,
  )
})

for (const version of [5, newestClusterVersion]) {
  t.test(
    `all locks of a multi-lock have one owner, and count toward its quota while the request waits (cluster version ${version})`,
    async (t) => {
      const table = new Table({ version })
      const as = (identity: string, command: Command, mayOperate = false) =>
        table.send({ by: { identity, mayOperate, limit: 2 }, ...command }).result
      table.hold({ lock: 'b' })
      t.match(as('ann', table.acquireCommand({ others: ['y', 'z'] })), { limit: 'identity' })
      t.match(as('ann', table.acquireCommand({ ...pair, ...waiting })), { kind: 'queued' })
      table.reload()
      t.match(as('ann', table.acquireCommand({})), { limit: 'identity' })
      t.equal(countOwnerless(table.state), 1)
      table.release(1, { lock: 'b' })
      t.match(as('bob', table.acquireCommand({})), { token: 4 })
      const grants = [
        { lock: lockNamed('x'), token: asToken(4) },
        { lock: lockNamed('b'), token: asToken(3) },
      ]
      t.match(as('bob', { kind: 'releaseAll', grants, session: null }), { code: 'not_owner', ownedBy: 'ann' })
      const cancel = {
        kind: 'cancelRequest',
        lock: lockNamed('a'),
        session: null,
        requestId: asRequestId('pair'),
      } as const
      t.match(as('bob', cancel, true), version === 5 ? { code: 'not_owner' } : { state: 'none' })
      t.same([table.holder('a'), table.holder('b')], [2, 3], 'an operator of the first lock does not end the others')
      t.match(as('ann', cancel), { state: 'released' })
    },
  )
}

t.test('L2 multi-lock waiters that become ready together are granted in the order of their arrival', async (t) => {
  const table = new Table()
  table.hold({ lock: 'busy' })
  table.send({
    kind: 'pause',
    name: '',
    isPrefix: true,
    durationMs: 1000,
    reason: null,
    owner: null,
    at: 0,
    submittedAt: table.state.time,
  })
  for (const [lock = '', other = ''] of [
    ['b', 'busy'],
    ['c', 'd'],
    ['b', 'a'],
  ])
    table.acquire({ lock, others: [other], waitMs: 60_000 })
  table.at(1000)
  t.same([table.holder('c'), table.holder('b')], [2, 4])
})

t.test('a new request with the id of an old multi-lock request does not adopt its remaining lock', async (t) => {
  const table = new Table()
  const old = table.hold({ requestId: 'reused', others: ['y'], ttlMs: 600_000 })
  table.release(old.token)
  table.at(100_000)
  table.hold({ requestId: 'reused' })
  table.cancel('reused')
  t.same([table.holder('x'), table.holder('y')], [null, old.token + 1])
})
