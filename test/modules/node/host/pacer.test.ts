import t from 'tap'
import { Pacer } from '../../../../src/node/host/pacer.ts'
import type { Pace } from '../../../../src/node/host/pacer.ts'
import { ManualHost } from '../../../support/node/manual-host.ts'
import { sampleTurns } from '../sample-turns.ts'

/** Runs one task whose steps take the given times, and returns when each step started. */
function startsOf(pace: Pace, stepsMs: readonly number[]): number[] {
  const host = new ManualHost()
  const starts: number[] = []
  new Pacer(host, pace).add(() => {
    const count = starts.push(host.time)
    host.time += stepsMs[count - 1] ?? 0
    return count < stepsMs.length
  })
  host.settle()
  host.pass(10_000)
  return starts
}

t.test('tasks start after the current turn and finish in order, even if one is added twice', async (t) => {
  const host = new ManualHost()
  const pacer = new Pacer(host, { share: 1, sliceMs: 5, stepsMax: 2 })
  const steps: string[] = []
  const long = () => steps.push('long') < 3
  for (const task of [long, () => steps.push('short') < 0, long]) pacer.add(task)
  t.equal(pacer.size, 2)
  const stepsPerTurn = sampleTurns(host, () => steps.length)
  t.same(stepsPerTurn, [0, 2, 4])
  t.same([steps, pacer.size], [['long', 'long', 'long', 'short'], 0])
})

t.test('pauses limit the work to its share of the time', async (t) => {
  const pace = { share: 0.25, sliceMs: 2, stepsMax: Infinity }
  t.same(startsOf(pace, [1, 1, 1, 1, 1]), [0, 1, 8, 9, 16])
  t.same(startsOf({ ...pace, burstMs: 4 }, [1, 1, 1, 1, 1]), [0, 1, 2, 3, 8])
  t.same(startsOf({ ...pace, share: 1 }, [1, 1, 1, 100, 1]), [0, 1, 2, 3, 103])
})

t.test('a burst yields after sliceMaxMs, and pauses only when its credit is spent', async (t) => {
  const pace = { share: 0.25, sliceMs: 2, stepsMax: Infinity, burstMs: 6, sliceMaxMs: 2 }
  const host = new ManualHost()
  new Pacer(host, pace).add(() => ++host.time < 100)
  t.same(
    sampleTurns(host, () => host.time),
    [0, 2, 4, 6],
  )
})

t.test('a step that overruns its slice lengthens the next pause, up to debtMaxMs', async (t) => {
  const pace = { share: 0.25, sliceMs: 2, stepsMax: Infinity }
  t.same(startsOf(pace, [20, 1]), [0, 80])
  t.same(startsOf({ ...pace, debtMaxMs: 5 }, [20, 1]), [0, 28])
})

t.test('run acts at once up to stepsMax per turn, and never overtakes a queued action', async (t) => {
  const pacer = new Pacer(new ManualHost(), { share: 1, sliceMs: 5, stepsMax: 2 })
  const done: number[] = []
  const run = (...numbers: number[]) => numbers.forEach((number) => pacer.run(() => done.push(number)))
  run(1, 2)
  pacer.nextTurn()
  run(3, 4, 5, 6)
  pacer.nextTurn()
  run(7)
  t.same(done, [1, 2, 3, 4])
  pacer.flush()
  t.same(done, [1, 2, 3, 4, 5, 6, 7])
})

t.test('L5 timed actions run at once until they have taken a slice, and the others wait for later turns', async (t) => {
  const host = new ManualHost()
  const pacer = new Pacer(host, { share: 1, sliceMs: 10, stepsMax: 1000 })
  let count = 0
  const runMany = (actions: number, costMs: number): void => {
    for (let index = 0; index < actions; index++)
      pacer.runTimed(() => {
        count += 1
        host.time += costMs
      })
  }
  runMany(6, 5)
  t.same(
    sampleTurns(host, () => count),
    [2, 4, 6],
  )
  pacer.nextTurn()
  runMany(500, 0)
  t.equal(count, 506)
})
