// Runs the backlog property, and the histories that it has found to need an exception.
import t from 'tap'
import { fc, seedsWith } from '../../support/fast-check.ts'
import { anyWorkBudget, checkAgainstDrained, checkBacklogs, drained, tryOnce } from './backlog-property.ts'
import { backlogKinds } from './backlogs.ts'
import { Table, lockNamed, sessionNamed } from './table.ts'
import { anyWorld } from './world.ts'

t.test('S1 S7 H74 the guarantees hold during a backlog, and a reloaded copy behaves identically', async (t) => {
  const seen = new Set<string>()
  const property = fc.property(anyWorld, anyWorkBudget, (entries, budget) => checkBacklogs(entries, budget, seen))
  for (const seed of seedsWith(1)) await fc.assert(property, { numRuns: 100, seed })
  t.same(
    [...backlogKinds, 'deferred', 'lock_held'].filter((kind) => !seen.has(kind)),
    [],
    'the histories reach every kind of backlog',
  )
})

t.test('L2 no new request passes the waiter of a revoked session before the cleanup has removed it', async (t) => {
  const table = new Table({ phaseWorkMax: 1 })
  const permit = { lock: 'a', limit: 3 }
  table.hold(permit)
  const session = sessionNamed(table.open())
  for (const requestId of ['first', 'second', 'third', 'last'])
    table.acquire({ lock: 'a', session, requestId, waitMs: 3000 })
  table.send({ kind: 'revokeRenewals', session, reason: null })
  checkAgainstDrained(table.state)

  t.match(table.acquire(permit).result, { code: 'lock_held', queueLength: 2 })
  t.same(table.queue('a'), ['third', 'last'], 'the rejection reports the waiters that are still queued')
  t.equal(tryOnce(drained(table.state), permit), 'granted')
})

t.test('H55 a new request that frees the last lock of a multi-lock waiter does not pass it', async (t) => {
  const table = new Table({ phaseWorkMax: 1 })
  for (const [index, lock] of ['b', 'x', 'c'].entries()) table.hold({ lock, ttlMs: 1000 + index })
  table.acquire({ lock: 'c', others: ['b'], requestId: 'both', waitMs: 60_000 })
  for (const waitMs of [1500, 1500, 60_000]) table.acquire({ lock: 'b', waitMs })
  table.at(2000)
  checkAgainstDrained(table.state)

  t.equal(tryOnce(drained(table.state), { lock: 'c' }), 'granted', 'the backlog alone gives b to its last waiter')
  t.match(table.acquire({ lock: 'c' }).result, { code: 'lock_held' })
  t.equal(table.state.locks.get(lockNamed('c'))?.holder?.id, 'both')
})
