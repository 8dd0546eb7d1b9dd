// Tests how much work a node sends toward the log, and which commands may exceed that.
import t from 'tap'
import { asClusterTime, asLockName } from '../../../../src/base/ids.ts'
import type { Command } from '../../../../src/lockfsm/state/command.ts'
import { acquire, OutboxHarness, release, renewal } from './outbox-harness.ts'

/** Each of these costs 50. */
const multiLock: Command = { ...acquire, others: Array.from({ length: 49 }, (_, n) => asLockName(`${n}`)) }
const multiRelease: Command = { kind: 'releaseAll', session: null, grants: Array(49).fill({ lock: 'x', token: 1 }) }
const cancellation: Command = { kind: 'cancelRequest', lock: acquire.lock, session: null, requestId: acquire.requestId }
const as = (identity: string) => ({ by: { identity, mayOperate: false, limit: 9 } })

function flooded(command: Command = multiLock): OutboxHarness {
  const harness = new OutboxHarness()
  for (let count = 0; count < 2000; count++) harness.submit(command)
  return harness
}

/**
 * Returns the work that is sent in each round trip, in which everything that was sent is applied. `nodes` send as much as
 * this one, and applying a unit of work takes `unitMs`.
 */
function sendRounds(harness: OutboxHarness, roundTripsMs: readonly number[], { nodes = 1, unitMs = 0 } = {}): number[] {
  return roundTripsMs.map((ms) => {
    const sent = harness.send()
    const work = nodes * 50 * sent.length
    harness.now += ms
    for (const number of sent) harness.apply(number)
    harness.commands.workWindow.entriesApplied({ work, tookMs: work * unitMs })
    return 50 * sent.length
  })
}

t.test('L5 a full window holds back ordinary commands, but neither a renewal nor a release', async (t) => {
  const harness = flooded()
  const handles = [acquire, renewal, release].map((command) => harness.submit(command))
  harness.send()
  t.same([handles.map(({ number }) => number), harness.commands.isFull], [[null, 21, 22], true])
})

t.test('L5 a burst of releases is bounded too, and no later command but a renewal overtakes it', async (t) => {
  const harness = flooded(multiRelease)
  const handles = [acquire, renewal].map((command) => harness.submit(command))
  harness.send()
  t.same(
    handles.map(({ number }) => number),
    [null, 31],
  )
})

t.test(
  'L5 a cancellation overtakes a burst of acquires, and a release overtakes a burst of cancellations',
  async (t) => {
    for (const [burst, command] of [
      [multiLock, cancellation],
      [cancellation, release],
    ] as const) {
      const harness = flooded(burst)
      const handle = harness.submit(command)
      const sent = harness.send()
      t.same([handle.number, harness.commands.isFull], [sent.length, true], command.kind)
    }
  },
)

t.test('L5 cancellations with long names leave bytes for renewals in a work window that has grown', async (t) => {
  const harness = new OutboxHarness()
  for (let count = 0; count < 110; count++) harness.submit(multiLock)
  t.same(sendRounds(harness, [1, 1]), [1000, 4500])
  const command = { ...cancellation, lock: asLockName('x'.repeat(512)), ...as('ann') }
  for (let count = 0; count < 3000; count++) harness.submit(command)
  const handle = harness.submit({ ...renewal, ...as('ann') })
  const sent = harness.send()
  t.same([handle.number, harness.commands.isFull], [sent.at(-1), true])
})

t.test('L5 renewals take no room from other commands', async (t) => {
  const harness = flooded(renewal)
  harness.submit(acquire)
  t.equal(harness.send().length, 2001)
})

t.test("L5 another identity has a reserve beside one identity's burst, but the node itself has none", async (t) => {
  const harness = flooded({ ...multiLock, ...as('ann') })
  const barrier = harness.submit({ kind: 'withdraw', attempts: [] })
  for (let count = 0; count < 100; count++) harness.submit({ ...multiLock, ...as('bob') })
  t.same([harness.send().length, barrier.number], [20 + 5, null])
})

t.test("L5 a log barrier overtakes another identity's waiting writes, but never those of its own", async (t) => {
  for (const write of [multiLock, multiRelease]) {
    const harness = flooded({ ...write, ...as('ann') })
    const barriers = ['ann', 'bob'].map((identity) => harness.submit({ kind: 'withdraw', attempts: [] }, identity))
    const sent = harness.send()
    t.same(
      barriers.map(({ number }) => number),
      [null, sent.length],
      write.kind,
    )
  }
})

t.test('L5 the window grows to a full queue, however slow a commit is', async (t) => {
  for (const ms of [1, 2000]) t.same(sendRounds(flooded(), [ms, ms, ms, ms]), [1000, 4500, 12_500, 12_500])
})

t.test('L5 the nodes share the queue', async (t) => {
  t.same(sendRounds(flooded(), [100, 100, 100], { nodes: 5 }), [1000, 2900, 2900])
})

t.test('L5 a slow CPU gets a shorter queue, but the window never closes', async (t) => {
  t.same(sendRounds(flooded(), [100, 100, 100, 100], { unitMs: 0.04 }), [1000, 4250, 5250, 5250])
  t.same(sendRounds(flooded(), [100, 100], { unitMs: 1 }), [1000, 1000])
})

t.test('L5 a window that has grown is small again after a pause', async (t) => {
  const harness = new OutboxHarness()
  for (let count = 0; count < 110; count++) harness.submit(multiLock)
  sendRounds(harness, [100, 100, 101])
  for (let count = 0; count < 100; count++) harness.submit(multiLock)
  t.same(sendRounds(harness, [0]), [1000])
})

t.test('the metric counts each command that waited for room, whether it was sent or canceled', async (t) => {
  const harness = new OutboxHarness()
  const handles = Array.from({ length: 22 }, () => harness.submit(multiLock))
  sendRounds(harness, [250])
  handles[21]?.tryCancel()
  harness.send()
  const { waits, isFull } = harness.commands
  t.same([waits.counts.reduce((a, b) => a + b), waits.sumS, isFull], [2, 0.25, false])
})

t.test('a Redis write that runs out of time while it waits for room fails with overloaded', async (t) => {
  const harness = flooded()
  const results: unknown[] = []
  const timeLeftMs = (): number => 100 - harness.now
  const command: Command = { kind: 'changeLocks', keys: [], owner: null, submittedAt: asClusterTime(0) }
  harness.commands.submit({ command, timeLeftMs, settled: (result) => results.push(result) })
  sendRounds(harness, [100, 0])
  t.same(results, [{ kind: 'notDone', code: 'overloaded' }])
})
