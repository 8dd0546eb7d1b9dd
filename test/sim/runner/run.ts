// Runs one seed: draws its world, founds the cluster, lets faults happen under load, heals everything, checks that the
// cluster comes to rest and works again (C29-C31), and finally compares all members.
import { assert } from '../../../src/base/assert.ts'
import type { Events } from '../scenario/events.ts'
import { Observer } from '../clients/observer.ts'
import { start } from '../engine/task.ts'
import { Faults } from '../faults/faults.ts'
import { found } from '../faults/founding.ts'
import { describeRareEvents } from '../coverage/rare-events.ts'
import type { RareEventCounts } from '../coverage/rare-events.ts'
import type { Machine } from '../machines/machine.ts'
import { commandOf } from '../scenario/plan.ts'
import type { Plan } from '../scenario/plan.ts'
import { createRandom } from '../engine/random.ts'
import type { MessageCounts } from '../coverage/message-cases.ts'
import { checkRecovery } from './recovery.ts'
import { restoreRepeatedly } from './restores.ts'
import { describe, drawScenario } from '../scenario/scenario.ts'
import { World } from '../world/world.ts'
import type { Judgement } from '../../linearizability/recorder.ts'

/** Limits the search for an order of calls. A lock that needs more states is counted as undecided. */
const historyStatesMax = 20_000

/** For how many locks an order of all calls was searched, and for how many of them the search was given up. */
export type Histories = Pick<Judgement, 'judged' | 'undecided'>

export interface RunResult {
  readonly seed: number | string
  readonly scenario: string
  readonly simulatedMs: number
  readonly operations: number
  readonly grants: number
  readonly faults: number
  readonly leaderChanges: number
  readonly frames: number
  readonly rareEvents: RareEventCounts
  readonly messageCounts: MessageCounts
  /** The kinds of commands that were applied. */
  readonly commandKinds: readonly string[]
  readonly histories: Histories
  readonly trace: string
}

/** A promise was broken, or the world did not come to rest. */
export class SeedFailed extends Error {
  override readonly name = 'SeedFailed'
  readonly seed: number | string
  readonly plan: Plan
  /** The broken promise as a sentence, which begins with the tag of the promise if there is one. */
  readonly reason: string
  /** The events that had happened until then. */
  readonly events: Events
  /** The time that was left until the world would have been healed; 0 if it had been. */
  readonly leftMs: number

  constructor(failure: { seed: number | string; plan: Plan; world: World; at: number; cause: unknown }) {
    const { seed, plan, world, at, cause } = failure
    const reason = cause instanceof Error ? cause.message : String(cause)
    const scenario = describe(world.scenario, plan.events ?? null)
    super(`seed ${seed} at ${(at / 1000).toFixed(4)} s: ${reason}\n  ${scenario}\n  ${commandOf(seed, plan)}`, {
      cause,
    })
    this.seed = seed
    this.plan = plan
    this.reason = reason
    this.events = world.schedule.happened
    this.leftMs = Math.max(0, world.healedAt - at)
  }
}

export interface RunOptions extends Plan {
  /** Receives a line for everything that a human reader may want to follow. */
  readonly log?: (line: string) => void
  /** Receives the world before anything has happened in it, to observe it or to break something. */
  readonly prepare?: (world: World) => void
  /** Skips the checks of the healed world, for a search for failures that occur before. */
  readonly isLeftHealed?: boolean
}

/** Runs a seed; throws SeedFailed. */
export function runSeed(seed: number | string, options: RunOptions = {}): RunResult {
  return play(seed, options).result
}

/** 18: runs a seed twice, and fails if the runs differ. Only the first one is logged. */
export function runTwice(seed: number | string, options: RunOptions = {}): RunResult {
  const first = play(seed, options)
  const again = play(seed, { ...options, log: () => {} })
  const second = first.world.trace.partsFrom(again.world.trace)
  if (second === null) return first.result
  const cause = new Error('18: played a second time, it diverged from this second on')
  throw new SeedFailed({ seed, plan: first.plan, world: first.world, at: second * 1000, cause })
}

interface Played {
  readonly result: RunResult
  readonly world: World
  readonly plan: Plan
}

function play(seed: number | string, options: RunOptions): Played {
  const { log = () => {}, prepare, isLeftHealed = false, ...plan } = options
  const { only = null, change, events = null, noise = 0 } = plan
  const scenario = { ...drawScenario(createRandom(seed).fork('scenario'), only), ...change }
  const world = new World(seed, scenario, log, { events, noise })
  prepare?.(world)
  let histories: Histories
  try {
    histories = live(world, isLeftHealed)
  } catch (cause) {
    // Planned events that did not happen before the failure had no part in it.
    const happened = events === null ? plan : { ...plan, events: world.schedule.happened }
    throw new SeedFailed({ seed, plan: happened, world, at: world.timeline.now, cause })
  }
  const result = {
    seed,
    scenario: describe(scenario, events),
    simulatedMs: world.timeline.now,
    operations: world.facts.operations,
    grants: world.facts.grants,
    faults: world.faults,
    leaderChanges: world.raftChecks.leaders.size,
    frames: world.network.arrived,
    rareEvents: world.rareEvents.counts,
    messageCounts: world.messageCounts.counts,
    commandKinds: [...world.lockChecks.answers.commandKinds],
    histories,
    trace: world.trace.hash,
  }
  return { result, world, plan }
}

/** The closing line of a run. */
export function summary(result: RunResult): string {
  const { seed, simulatedMs, operations, grants, faults, leaderChanges, rareEvents, trace } = result
  return (
    `seed ${seed}: ${(simulatedMs / 1000).toFixed(1)} s simulated, ${operations} operations, ${grants} grants, ` +
    `${faults} faults, ${leaderChanges} leader changes, ${describeRareEvents(rareEvents)}, trace ${trace}`
  )
}

function live(world: World, isLeftHealed: boolean): Histories {
  const none = { judged: 0, undecided: 0 }
  if (!found(world)) return none
  const faults = new Faults(world)
  for (const client of world.clients) client.start()
  startObservers(world)
  world.onProcessEnd = (machine) => {
    const failure = world.failures.get(machine.id) ?? null
    judgeEnd(world, machine)
    world.operator.ended(machine, failure)
  }
  world.onNewLeader = (machine) => faults.newLeader(machine)
  world.onSnapshot = (machine) => faults.takesSnapshot(machine)
  world.onChange = (machine) => faults.writesChange(machine)
  faults.start()
  world.healedAt = world.timeline.now + world.scenario.faultsMs
  world.run(world.healedAt)
  faults.stop()
  checkStability(world)
  if (isLeftHealed) return none
  if (world.scenario.faults.includes('changeMembers')) world.memberChanges.addEverybody()
  const members = world.machines.filter(({ id }) => !world.wiped.has(id))
  // With too many wiped disks, the other members must wait for ever, and do no harm.
  if (members.length * 2 > world.machines.length) checkRecovery(world, members)
  compareReplicas(world)
  restoreRepeatedly(world)
  return judgeHistory(world)
}

/** One listens to all locks, and one to the first. */
function startObservers({ timeline, random, frontend, lockChecks, machines, facts, locks }: World): void {
  const parts = { timeline, frontend, checks: lockChecks, nodes: machines.map(({ id }) => id), shared: facts }
  for (const prefix of ['', ...locks.slice(0, 1)])
    start(new Observer({ ...parts, random: random.fork(`observer of ${prefix}`) }, prefix).run())
}

/** S1, S2, S3, S6 as clients see them: one order of their calls explains every answer. */
function judgeHistory({ history }: World): Histories {
  const { broken, judged, undecided } = history.judge(historyStatesMax)
  assert(broken.length === 0, () => `linearizability: ${broken.join('\n')}`)
  return { judged, undecided }
}

/** L3, H34: if links are reset and nothing worse happens, the leader stays. */
function checkStability({ scenario, raftChecks, machines }: World): void {
  const { faults, network, faultPauseMs, stallChance, clocks, foundingCrashes, foundingTrouble } = scenario
  const wereUpgraded = machines.some(({ starts }) => starts > 1)
  const isCalm =
    !wereUpgraded &&
    foundingCrashes === 0 &&
    !foundingTrouble &&
    clocks === 'good' &&
    stallChance === 0 &&
    faultPauseMs >= 1500 &&
    network.loss + network.reorder === 0
  const onlyResets = faults.every((kind) => kind === 'reset' || kind === 'breakOff')
  const leaders = raftChecks.leaders.size
  assert(!isCalm || !onlyResets || leaders === 1, () => `L3: ${leaders} leaders, although links were only reset`)
}

/** A node may end by itself only if a fault gave it a reason. All nodes but strangers may be started again. */
function judgeEnd({ failures, wiped, dataLosses, memberChanges }: World, machine: Machine): void {
  const failure = failures.get(machine.id)
  if (failure === undefined) return
  const loss = dataLosses.of(machine)
  const isExpected = {
    stranger: wiped.has(machine.id) || loss !== null,
    write_failed: machine.mayFailToWrite,
    damaged: loss !== null && loss !== 'lost',
    old_run: loss === 'lostTail',
    diverged: false,
    removed: failure.code === 'removed' && memberChanges.mayEndAsRemoved(machine),
  }
  assert(isExpected[failure.code], () => `${machine.id} ended: ${failure.code}, ${failure.message}`)
  if (failure.code !== 'stranger') failures.delete(machine.id)
}

function compareReplicas(world: World): void {
  world.lockChecks.ended()
  for (const { id, node } of world.machines) {
    const replica = node?.replica
    if (replica?.appliedIndex === world.lockChecks.index) world.lockChecks.replicas.compareAll(id, replica.lock)
  }
}
