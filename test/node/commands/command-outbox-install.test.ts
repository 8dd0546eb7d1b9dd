// ---- snapshot installs (H19)
import t from 'tap'
import { asIndex, asLockName, asRequestId, asSequence, asToken } from '../../../src/base/ids.ts'
import type { GrantResult } from '../../../src/lockfsm/state/outcome.ts'
import { acquire, OutboxHarness, session } from './command-outbox-bench.ts'

const granted: GrantResult = {
  kind: 'granted',
  lock: asLockName('x'),
  session,
  requestId: asRequestId('r'),
  mode: 'exclusive',
  sequence: asSequence(5),
  token: asToken(9),
  ttlMs: 2000,
  validForMs: 1000,
}

/** Installs a snapshot that covers our commands up to `number`. `told` gives the results that its state reveals. */
function install(harness: OutboxHarness, number: number, results: Readonly<Record<number, 'queued' | 'granted'>> = {}): number[] {
  const asked: number[] = []
  harness.commands.installed(number, asIndex(500), (_, own) => {
    asked.push(own)
    const result = results[own]
    if (result === undefined) return null
    return result === 'queued' ? { kind: 'queued' } : granted
  })
  return asked
}

t.test(
  'H19 the result of a command that a snapshot skipped is unknown, unless the state has its attempt',
  async (t) => {
    const harness = new OutboxHarness()
    for (let count = 0; count < 4; count++) harness.submit(acquire)
    harness.send()
    t.same(install(harness, 3, { 1: 'granted', 2: 'queued' }), [1, 2, 3])
    t.same(harness.results, [['granted at 500'], ['queued at 500'], ['unknown'], []])
    harness.apply(2, granted)
    t.same(harness.results[1], ['queued at 500', 'granted at 20'], 'it learns its outcome like one that was queued here')
  },
)

t.test('H19 a snapshot does not affect commands with later numbers, whose results are still to come', async (t) => {
  const harness = new OutboxHarness()
  for (let count = 0; count < 4; count++) harness.submit()
  harness.send()
  install(harness, 2)
  t.same(harness.results, [['unknown'], ['unknown'], [], []])
  harness.commands.routeChanged()
  t.same(harness.send(), [3, 4], 'they are sent again')
  harness.apply(4)
  t.same(harness.results.slice(2), [['not done: no_leader'], ['done at 40']])
})

t.test('H19 after a snapshot, a queued command keeps waiting only if the state still has its attempt', async (t) => {
  const harness = new OutboxHarness()
  for (let count = 0; count < 3; count++) harness.submit(acquire)
  harness.send()
  for (const number of [1, 2, 3]) harness.apply(number, { kind: 'queued' })
  t.same(install(harness, 3, { 1: 'queued', 2: 'granted' }), [1, 2, 3])
  t.same(harness.results, [['queued at 10'], ['queued at 20', 'granted at 500'], ['queued at 30', 'unknown']])
  t.equal(harness.commands.size, 1, 'the first, which does not learn twice that it is queued')
  harness.apply(1, granted)
  t.same(harness.results[0], ['queued at 10', 'granted at 10'])
})

t.test('H19 a snapshot that has applied none of our commands changes nothing', async (t) => {
  const harness = new OutboxHarness()
  harness.submit()
  harness.send()
  t.same(install(harness, 0), [])
  t.same(harness.results, [[]])
  t.same(harness.send(), [], 'it is still on its route')
})

t.test('an install does not affect commands that were never sent, and numbers continue', async (t) => {
  const harness = new OutboxHarness()
  harness.submit()
  harness.send()
  const unsent = harness.submit()
  install(harness, 1)
  t.same(harness.results, [['unknown'], []])
  t.same(harness.send(), [2])
  t.equal(unsent.number, 2)
})

t.test('H24 when an epoch ends, sent commands fail, and the result of queued ones is unknown', async (t) => {
  const harness = new OutboxHarness()
  for (let count = 0; count < 3; count++) harness.submit(acquire)
  harness.send()
  harness.apply(1, { kind: 'queued' })
  harness.submit(acquire)
  harness.commands.epochEnded()
  t.match(harness.results, [[/^queued/, 'unknown'], [/not done|notApplied/], [/not done|notApplied/], []])
  t.equal(harness.commands.size, 1, 'what was not sent belongs to the new epoch')
})
