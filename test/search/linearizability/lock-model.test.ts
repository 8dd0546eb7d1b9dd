import t from 'tap'
import { linearizeLock, describeViolation } from './lock-model.ts'
import type { LockAction, LockOperation } from './lock-model.ts'

const at = (calledAt: number, returnedAt: number, action: LockAction): LockOperation => ({
  action,
  calledAt,
  returnedAt,
})
const never = Infinity
const verdict = (...operations: LockOperation[]) => linearizeLock(operations).kind

t.test("a holder's value is the last one it proclaimed, even after a proclaim without a response", async (t) => {
  const before = [
    at(0, 1, { kind: 'acquire', token: 1 }),
    at(2, never, { kind: 'proclaim', token: 1, revision: 1, result: null }),
    at(4, 5, { kind: 'proclaim', token: 1, revision: 2, result: 'done' }),
  ]
  const then = (action: LockAction) => verdict(...before, at(6, 7, action))
  t.equal(then({ kind: 'readValue', token: 1, revision: 2 }), 'linearizable')
  t.equal(then({ kind: 'proclaim', token: 1, revision: 1, result: 'outdated' }), 'linearizable')
  t.equal(then({ kind: 'readValue', token: 1, revision: 1 }), 'broken')
  t.equal(then({ kind: 'proclaim', token: 1, revision: 1, result: 'done' }), 'broken')
  t.equal(then({ kind: 'proclaim', token: 1, revision: 3, result: 'outdated' }), 'broken')
  t.equal(then({ kind: 'proclaim', token: 1, revision: 3, result: 'stale' }), 'broken')
  t.equal(then({ kind: 'proclaim', token: 2, revision: 3, result: 'done' }), 'broken')
})

t.test('a pause explains rejections, also around a read without a holder, but only until the next grant', async (t) => {
  const pause = at(0, never, { kind: 'pause' })
  const refusedAt = (time: number) => at(time, time + 1, { kind: 'acquire', token: 'refused' })
  t.equal(verdict(pause, refusedAt(2), at(4, 5, { kind: 'read', result: null }), refusedAt(6)), 'linearizable')
  t.equal(verdict(refusedAt(2)), 'broken')
  const held = [at(4, 5, { kind: 'acquire', token: 1 }), at(6, 7, { kind: 'release', token: 1, result: 'released' })]
  t.equal(verdict(pause, refusedAt(2), ...held, refusedAt(8)), 'broken')
  t.equal(verdict(pause, at(2, 3, { kind: 'read', result: 1 })), 'broken', 'a pause is no holder')
})

t.test('a cancellation ends the grant of its own request, and prevents a later one', async (t) => {
  const cancel = at(2, 5, { kind: 'cancel', requestId: 'a' })
  const grantAt = (time: number, requestId: string) => at(time, time + 1, { kind: 'acquire', token: 1, requestId })
  const readAt = (time: number, result: number | null) => at(time, time + 1, { kind: 'read', result })
  t.equal(verdict(grantAt(0, 'a'), cancel, readAt(6, null)), 'linearizable')
  t.equal(verdict(grantAt(0, 'a'), cancel, readAt(3, 1)), 'linearizable')
  t.equal(verdict(grantAt(0, 'a'), cancel, readAt(6, 1)), 'broken')
  t.equal(verdict(grantAt(0, 'b'), cancel, readAt(6, null)), 'broken')
  t.equal(verdict(cancel, grantAt(3, 'a')), 'linearizable')
  t.equal(verdict(cancel, grantAt(6, 'a')), 'broken')
  t.equal(verdict(cancel, grantAt(6, 'b')), 'linearizable')
})

t.test('a cancellation is remembered while other requests hold and release the lock', async (t) => {
  const unanswered = at(0, never, { kind: 'acquire', token: null, requestId: 'a' })
  const later = [
    at(4, 5, { kind: 'acquire', token: 1 }),
    at(6, 7, { kind: 'release', token: 1, result: 'released' }),
    at(8, 9, { kind: 'read', result: 2 }),
  ]
  const cancelUntil = (returnedAt: number) => at(2, returnedAt, { kind: 'cancel', requestId: 'a' })
  t.equal(verdict(unanswered, cancelUntil(3), ...later), 'broken')
  t.equal(verdict(unanswered, cancelUntil(never), ...later), 'linearizable', 'the cancellation may have been lost')
})

t.test('valid histories are linearizable', (t) => {
  t.equal(
    verdict(
      at(0, 1, { kind: 'acquire', token: 1 }),
      at(0, 9, { kind: 'acquire', token: 2 }),
      at(2, 3, { kind: 'acquire', token: 'refused' }),
      at(3, 4, { kind: 'check', token: 1, result: true }),
      at(5, 6, { kind: 'release', token: 1, result: 'released' }),
      at(9, 10, { kind: 'read', result: 2 }),
      at(9, 10, { kind: 'release', token: 1, result: 'stale' }),
    ),
    'linearizable',
    'one holder after the other',
  )
  t.equal(
    verdict(
      at(0, 1, { kind: 'acquire', token: 1 }),
      at(2, never, { kind: 'release', token: 1, result: null }),
      at(5, 6, { kind: 'acquire', token: 2 }),
    ),
    'linearizable',
    'a release took effect although it was not answered',
  )
  t.equal(
    verdict(
      at(0, never, { kind: 'acquire', token: null }),
      at(2, 3, { kind: 'read', result: 1 }),
      at(4, 5, { kind: 'acquire', token: 'refused' }),
      at(4, never, { kind: 'endUntold' }),
      at(6, 7, { kind: 'acquire', token: 2 }),
    ),
    'linearizable',
    'a read showed a grant whose client was never told, and the grant ended',
  )
  t.equal(
    verdict(
      at(0, 1, { kind: 'acquire', token: 1 }),
      at(30, never, { kind: 'end', token: 1 }),
      at(20, 40, { kind: 'acquire', token: 2 }),
      at(41, 42, { kind: 'release', token: 1, result: 'stale' }),
    ),
    'linearizable',
    'the first grant ended at its deadline',
  )
  t.end()
})

t.test('S1 a history with two concurrent holders is not linearizable', (t) => {
  t.equal(verdict(at(0, 1, { kind: 'acquire', token: 1 }), at(2, 3, { kind: 'acquire', token: 2 })), 'broken')
  t.equal(
    verdict(
      at(0, 1, { kind: 'acquire', token: 1 }),
      at(30, never, { kind: 'end', token: 1 }),
      at(20, 25, { kind: 'acquire', token: 2 }),
    ),
    'broken',
    'S5: the second grant came before the deadline of the first',
  )
  t.end()
})

t.test('S2 a history with a token that does not increase is not linearizable', (t) => {
  const first = [at(0, 1, { kind: 'acquire', token: 5 }), at(2, 3, { kind: 'release', token: 5, result: 'released' })]
  for (const token of [4, 5]) {
    t.equal(verdict(...first, at(4, 5, { kind: 'acquire', token })), 'broken')
  }
  t.end()
})

t.test('S3 a history that loses a grant or a release is not linearizable', (t) => {
  const granted = at(0, 1, { kind: 'acquire', token: 1 })
  const released = at(2, 3, { kind: 'release', token: 1, result: 'released' })
  t.equal(verdict(granted, at(2, 3, { kind: 'release', token: 1, result: 'stale' })), 'broken')
  t.equal(verdict(granted, released, at(4, 5, { kind: 'acquire', token: 'refused' })), 'broken')
  t.equal(verdict(granted, released, at(4, 5, { kind: 'check', token: 1, result: true })), 'broken')
  t.end()
})

t.test('S6 a history with a stale read is not linearizable', (t) => {
  const history = [
    at(0, 1, { kind: 'acquire', token: 1 }),
    at(2, 3, { kind: 'release', token: 1, result: 'released' }),
  ] as const
  t.equal(verdict(...history, at(4, 5, { kind: 'read', result: 1 })), 'broken')
  t.equal(verdict(history[0], at(2, 3, { kind: 'read', result: null })), 'broken')
  t.end()
})

t.test('the report of a non-linearizable history shows the operations that led to the contradiction', (t) => {
  const found = linearizeLock([at(0, 1, { kind: 'acquire', token: 1 }), at(2, 3, { kind: 'acquire', token: 2 })])
  if (found.kind !== 'broken') throw new Error(found.kind)
  t.equal(describeViolation(found), '  0.0..1.0 acquire token 1\n  and then nothing explains 2.0..3.0 acquire token 2')
  t.end()
})
