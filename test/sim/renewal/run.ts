// Runs one seed of the renewal property: a cluster and several lease holders, both under faults. After every log entry
// it checks the locks that the holders still rely on.
import { FaultScheduler } from '../faults/scheduler.ts'
import { bootstrap } from '../faults/bootstrap.ts'
import { LeaseHolder } from './lease-holder.ts'
import type { HolderCounts, HolderOptions } from './lease-holder.ts'
import { injectHolderFaults } from './holder-faults.ts'
import { createRandom } from '../engine/random.ts'
import type { Random } from '../engine/random.ts'
import { describe, drawScenario } from '../scenario/scenario.ts'
import type { Scenario } from '../scenario/scenario.ts'
import { start } from '../engine/task.ts'
import { World } from '../world/world.ts'

const runMs = 15_000

/** Throws if a guarantee is violated. */
export function runRenewalSeed(seed: number, log: (line: string) => void = () => {}): HolderCounts {
  const random = createRandom(`renewal ${seed}`)
  const scenario = scenarioOf(random)
  const world = new World(`renewal ${seed}`, scenario, log)
  const counts: HolderCounts = { grants: 0, lost: 0, blocked: 0, killed: 0 }
  try {
    run(world, random, counts)
  } catch (cause) {
    const reason = cause instanceof Error ? cause.message : String(cause)
    throw new Error(`at ${world.timeline.now.toFixed(1)} ms: ${reason}\n  ${describe(scenario, null)}`, { cause })
  }
  return counts
}

function run(world: World, random: Random, counts: HolderCounts): void {
  if (!bootstrap(world)) return
  const clients = Array.from({ length: random.whole(3, 6) }, (_, number) => {
    const name = `keeping-${number}`
    return new LeaseHolder({
      name,
      world,
      random: random.fork(name),
      style: drawStyle(random.fork(`${name} style`)),
      counts,
    })
  })
  const faults = new FaultScheduler(world)
  for (const client of world.clients) client.start()
  for (const client of clients) client.restart()
  world.onProcessEnd = (machine) => {
    const failure = world.failures.get(machine.id) ?? null
    world.failures.delete(machine.id)
    world.operator.ended(machine, failure)
  }
  world.onNewLeader = (machine) => faults.newLeader(machine)
  world.onEntry = () => {
    for (const client of clients) client.check()
  }
  faults.start()
  start(injectHolderFaults({ world, random: random.fork('disturb'), clients, counts }))
  world.run(world.timeline.now + runMs)
}

/** Draws clusters that are mostly healthy, because a store that is down grants nothing. */
function scenarioOf(random: Random): Scenario {
  const drawn = drawScenario(random.fork('scenario'))
  return {
    ...drawn,
    members: 3,
    clients: 1,
    locks: random.whole(1, 3),
    clocks: 'good',
    faults: drawn.faults.filter((kind) => !excludedFaults.has(kind)),
    faultPauseMs: random.pick([2000, 6000, 30_000]),
    faultMs: Math.min(drawn.faultMs, 4000),
    bootstrapCrashes: 0,
    bootstrapWipes: 0,
    bootstrapNetworkFaults: false,
    restores: 0,
  }
}

const excludedFaults = new Set<string>([
  'wipe',
  'loseDisk',
  'rotLog',
  'rotState',
  'loseTail',
  'fullDisk',
  'writeError',
  'clockJump',
])

function drawStyle(random: Random): HolderOptions {
  return {
    ttlMs: random.whole(1000, 6000),
    holdMs: random.pick([300, 1000, 6000]),
    waitMs: random.pick([0, 2000, 8000]),
    onLost: random.pick(['abort', 'abort', 'exit', 'kill']),
    withSession: random.pick([0, 0.5, 1]),
    baseDelayMs: random.pick([0, 0, 20, 200]),
  }
}
