import t from 'tap'
import { asLockName, asToken } from '../../../../src/base/ids.ts'
import type { Result } from '../../../../src/lockfsm/state/outcome.ts'
import { Table } from '../table.ts'

const day = 86_400_000

function breakLock(table: Table, token: number | null = null, reason = 'stuck'): Result {
  return table.send({
    kind: 'breakLock',
    lock: asLockName('x'),
    token: token === null ? null : asToken(token),
    reason,
  }).result
}

t.test('breaking a lock ends all its grants, and the next waiter gets it', async (t) => {
  const table = new Table()
  const holders = [1, 2].map(() => table.hold({ mode: 'shared', ttlMs: day }))
  const next = table.acquire({ waitMs: day, ttlMs: day })
  t.match(breakLock(table), { kind: 'lockBroken', ended: 2, holders: holders.map(({ token }) => ({ token })) })
  t.match(table.lastResult(next), { kind: 'granted' })
  table.reload()
  for (const { token } of holders)
    t.match(table.renewGrant(token), { code: 'token_stale', endedBy: 'broken', reason: 'stuck' })
})

t.test('H49 each renewal of a surviving session reports how many of its locks were taken', async (t) => {
  const table = new Table()
  const session = table.open(day)
  const hold = (lock: string) => table.hold({ lock, session, maxHoldMs: lock === 'z' ? 1_000 : 0 })
  const [first, , own] = ['x', 'y', 'w', 'z'].map(hold)
  const other = table.hold({ lock: 'v', ttlMs: day })
  table.acquire({ lock: 'v', session, waitMs: day })
  table.release(own?.token ?? NaN, { lock: 'w', session })
  const told = () => table.renew(session)
  t.notMatch(told(), { renewals: { 0: { lost: Number } } }, 'what it releases itself is not lost')
  breakLock(table)
  table.reload()
  t.match(told(), { renewals: [{ lost: 1, requests: 3 }] })
  table.at(1_000)
  t.match(told(), { renewals: [{ lost: 2 }] })
  t.match(table.renewGrant(first?.token ?? NaN), { endedBy: 'broken' })
  breakLock(table, other.token)
  t.match(told(), { renewals: [{ lost: 2 }] }, 'nor is what others lose')
})

t.test('one of several holders can be ended', async (t) => {
  const table = new Table()
  const first = table.hold({ limit: 2 })
  const second = table.hold({ limit: 2 })
  t.match(breakLock(table, first.token), { holders: [{ token: first.token }] })
  t.same(table.holders(), [second.token])
  t.match(breakLock(table, first.token), { code: 'token_stale', endedBy: 'broken' })
})

t.test('breaking a lock starts its lock delay, and breaking it again ends the cooldown', async (t) => {
  const table = new Table()
  table.hold({ lockDelayMs: 15_000, ttlMs: day })
  const next = table.acquire({ waitMs: day })
  breakLock(table)
  t.match(table.lastResult(next), { kind: 'queued' })
  t.match(breakLock(table), { holders: [{ mode: 'resting' }] })
  t.match(table.lastResult(next), { kind: 'granted' })
  t.match(breakLock(new Table()), { holders: { length: 0 } }, 'a free lock has nobody to end')
})
