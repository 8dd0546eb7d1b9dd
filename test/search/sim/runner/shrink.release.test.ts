// Shrinking of failing seeds: a plan of all events replays the same run, and only needed events remain.
import t from 'tap'
import { runSeed, SeedFailed } from './run.ts'
import type { Plan } from '../scenario/plan.ts'
import { shrink } from './shrink.ts'
import type { World } from '../world/world.ts'

// The tests run dozens of simulations, on a machine that may be busy.
t.setTimeout(600_000)

const short: Plan = { change: { faultsMs: 6000, faultPauseMs: 500, bootstrapWipes: 0 } }

function failureOf(play: () => void): SeedFailed {
  try {
    play()
  } catch (error) {
    if (error instanceof SeedFailed) return error
    throw error
  }
  throw new Error('it should fail')
}

/** Makes the simulation fail with `tag` as soon as all the `needed` events have happened. */
function breaks(tag: string, needed: readonly string[]): (world: World) => void {
  return ({ schedule, trace }) => {
    const turn = trace.turn.bind(trace)
    trace.turn = (machine) => {
      turn(machine)
      if (needed.every((event) => event in schedule.happened)) throw new Error(`${tag}: ${needed.join(' and ')}`)
    }
  }
}

t.test('C18 replaying all events of a simulation as a plan gives the same run', async (t) => {
  for (const seed of [1, 8]) {
    const worlds: World[] = []
    const prepare = (world: World): void => void worlds.push(world)
    const { trace } = runSeed(seed, { ...short, prepare })
    const events = worlds[0]?.schedule.happened ?? {}
    t.ok(Object.keys(events).length > 5, `${Object.keys(events).length} events`)
    t.equal(runSeed(seed, { ...short, events }).trace, trace)
    t.not(runSeed(seed, { ...short, events, noise: 1 }).trace, trace, 'with other delays it is another run')
  }
})

t.test('a failing seed shrinks to the events that its failure needs, and the plan alone reproduces it', async (t) => {
  const worlds: World[] = []
  runSeed(5, { ...short, prepare: (world) => void worlds.push(world) })
  const events = Object.keys(worlds[0]?.schedule.happened ?? {})
  const faults = events.filter((event) => event.startsWith('fault'))
  const jobs = events.filter((event) => event.startsWith('client'))
  const needed = [faults[2], jobs[4], jobs[9]].filter((event) => event !== undefined)
  const prepare = breaks('S1', needed)
  const first = failureOf(() => runSeed(5, { ...short, prepare }))
  const { failed } = shrink(first, Infinity, prepare)
  t.same(Object.keys(failed.events).sort(), [...needed].sort())
  t.match(failed.message, /S1: /)
  t.match(failed.message, /npm run sim -- --seed 5 --plan '\{.*\}'$/)
  const again = failureOf(() => runSeed(5, { ...failed.plan, prepare }))
  t.equal(again.message, failed.message)
  const { change } = failed.plan
  t.equal(change?.members, 3, 'the world is as calm as possible')
  t.equal(change?.stallChance ?? 0, 0)
  t.ok((change?.faultsMs ?? Infinity) < 6000, 'and ends soon after the failure')
})

t.test('a smaller plan that violates a different guarantee does not count as the same failure', async (t) => {
  const prepare = (world: World): void => {
    breaks('S1', ['fault 1 crash', 'fault 3 crash'])(world)
    breaks('S2', ['fault 3 crash', 'fault 4 crash'])(world)
  }
  const crashes = { ...short, change: { ...short.change, faults: ['crash'] } } as const
  const first = failureOf(() => runSeed(6, { ...crashes, prepare }))
  const { failed } = shrink(first, Infinity, prepare)
  t.match(failed.reason, /^S1/)
  t.same(Object.keys(failed.events), ['fault 1 crash', 'fault 3 crash'])
})

t.test('without a time budget the failure is returned unchanged', async (t) => {
  const prepare = breaks('S1', ['fault 1 crash'])
  const first = failureOf(() => runSeed(6, { change: { ...short.change, faults: ['crash'] }, prepare }))
  t.equal(shrink(first, 0, prepare).failed, first)
})
