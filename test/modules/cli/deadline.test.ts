// Tests when a supervised command gets SIGTERM and SIGKILL, and the encoding of watchdog messages.
import { fc } from '../../support/fast-check.ts'
import t from 'tap'
import { defaultGraceMs, dueAction, graceMaxMs } from '../../../src/cli/supervise/deadline.ts'
import { readMessage, writeMessage } from '../../../src/cli/supervise/watchdog-messages.ts'
import type { WatchdogMessage } from '../../../src/cli/supervise/watchdog-messages.ts'

t.test('SIGTERM is due when only the grace period remains of the lock, SIGKILL when nothing remains', async (t) => {
  const state = { graceMs: 1000, isTerminated: false }
  t.equal(dueAction({ ...state, remainingMs: 1001 }).kind, 'check_again')
  t.equal(dueAction({ ...state, remainingMs: 1000 }).kind, 'terminate')
  t.equal(dueAction({ ...state, remainingMs: 0.1 }).kind, 'terminate')
  t.equal(dueAction({ ...state, remainingMs: 0 }).kind, 'kill')
  t.equal(dueAction({ ...state, remainingMs: -5 }).kind, 'kill')
})

t.test('SIGTERM is sent once, and never without a grace period', async (t) => {
  t.equal(dueAction({ graceMs: 1000, isTerminated: true, remainingMs: 500 }).kind, 'check_again')
  t.equal(dueAction({ graceMs: 0, isTerminated: false, remainingMs: 0.1 }).kind, 'check_again')
})

t.test('the next check is never later than a signal is due, and always within 200 ms', async () => {
  const states = fc.record({
    remainingMs: fc.double({ min: -10, max: 100_000, noNaN: true }),
    graceMs: fc.integer({ min: 0, max: 50_000 }),
    isTerminated: fc.boolean(),
  })
  await fc.assert(
    fc.property(states, (state) => {
      const due = dueAction(state)
      if (due.kind !== 'check_again') return true
      const leftMs = state.isTerminated ? state.remainingMs : state.remainingMs - state.graceMs
      return due.afterMs > 0 && due.afterMs <= leftMs && due.afterMs <= 200
    }),
  )
})

t.test('the default grace period is five seconds, or a third of a short TTL', async (t) => {
  t.same([1000, 9000, 30_000].map(defaultGraceMs), [333, 3000, 5000])
  for (const ttlMs of [1000, 3000, 30_000]) t.ok(defaultGraceMs(ttlMs) <= graceMaxMs(ttlMs))
})

t.test('every watchdog message survives a round trip', async (t) => {
  const at = fc.record({
    monotonicMs: fc.double({ min: 0, max: 1e12, noNaN: true }),
    sinceBootMs: fc.option(fc.integer({ min: 0 })),
  })
  const word: fc.Arbitrary<WatchdogMessage> = fc.oneof(
    fc.record({ kind: fc.constant('mark' as const), mark: fc.stringMatching(/^[0-9a-f]{32}$/) }),
    fc.record({
      kind: fc.constant('leader' as const),
      leader: fc.record(
        { pid: fc.integer({ min: 2 }), startedAt: fc.nat(), sharedSession: fc.option(fc.nat()) },
        { noNullPrototype: true },
      ),
    }),
    fc.record({
      kind: fc.constant('deadline' as const),
      at,
      remainingMs: fc.double({ min: 0, max: 1e9, noNaN: true }),
    }),
    fc.record({ kind: fc.constant('done' as const) }),
  )
  await fc.assert(
    fc.property(word, (word) => {
      const line = writeMessage(word)
      t.ok(line.endsWith('\n'))
      return JSON.stringify(readMessage(line.slice(0, -1))) === JSON.stringify(word)
    }),
  )
})

t.test('incomplete or invalid messages to the watchdog are rejected', async (t) => {
  for (const line of [
    ' 7 -',
    'don 7 -',
    'mark 7 -',
    'mark ',
    'mark abc',
    'leader',
    'leader 1',
    'leader 0',
    'leader -5',
    'deadline 1 2',
  ])
    t.equal(readMessage(line), null, line)
})
