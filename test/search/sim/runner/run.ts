// Runs one seed: draws its scenario, bootstraps the cluster, injects faults under load, heals everything, checks that
// the cluster recovers (C29-C31), and finally compares all members.
import { assert } from '../../../../src/base/assert.ts'
import type { Events } from '../scenario/events.ts'
import { Administrator, administrator } from '../clients/administrator.ts'
import { Observer } from '../clients/observer.ts'
import { start } from '../engine/task.ts'
import { detectionMs } from '../faults/disk-faults.ts'
import { FaultScheduler } from '../faults/scheduler.ts'
import { bootstrap } from '../faults/bootstrap.ts'
import { describeRareEvents } from '../coverage/rare-events.ts'
import type { RareEventCounts } from '../coverage/rare-events.ts'
import type { Machine } from '../machines/machine.ts'
import { commandOf } from '../scenario/plan.ts'
import type { Plan } from '../scenario/plan.ts'
import { rethrowHarnessError } from '../../../support/harness-error.ts'
import { createRandom } from '../../../support/random.ts'
import type { MessageCounts } from '../coverage/message-cases.ts'
import { checkRecovery } from './recovery.ts'
import { restoreRepeatedly } from './restores.ts'
import { describe, drawScenario } from '../scenario/scenario.ts'
import { World } from '../world/world.ts'
import type { CheckResult } from '../../linearizability/recorder.ts'

/** The state limit of the linearizability search. A lock that needs more states is counted as undecided. */
const historyStatesMax = 20_000
const shortRunStatesMax = 2000

/** How many lock histories were checked for linearizability, and how many of them were undecided. */
export type HistoryCounts = Pick<CheckResult, 'checked' | 'undecided'>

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
  /** The operations of which a result was checked for linearizability. */
  readonly checkedOperations: readonly string[]
  readonly histories: HistoryCounts
  readonly trace: string
}

/** Thrown when a guarantee was violated, or the cluster did not recover. */
export class SeedFailed extends Error {
  override readonly name = 'SeedFailed'
  readonly seed: number | string
  readonly plan: Plan
  /** The message of the violation. It begins with the guarantee's tag, such as `S1`, if there is one. */
  readonly reason: string
  /** The faults and client jobs that had started before the failure. */
  readonly events: Events
  /** The time from the failure until the faults would have been healed; 0 if they already were. */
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
  /** Receives the simulation's log lines. */
  readonly log?: (line: string) => void
  /** Receives the world before the simulation starts, to observe it or to inject a bug. */
  readonly prepare?: (world: World) => void
  /** Skips all final checks, to speed up the search for a failure that occurs before them. */
  readonly stopsAfterFaults?: boolean
}

/** Runs a seed; throws SeedFailed. */
export function runSeed(seed: number | string, options: RunOptions = {}): RunResult {
  return runOnce(seed, options).result
}

/** Runs a seed, and returns its failure; null if it passes. */
export function runToFailure(seed: number | string, options: RunOptions): SeedFailed | null {
  try {
    runSeed(seed, options)
    return null
  } catch (error) {
    if (error instanceof SeedFailed) return error
    throw error
  }
}

/** 18: runs a seed twice, and fails if the runs differ. Only the first one is logged. */
export function runTwice(seed: number | string, options: RunOptions = {}): RunResult {
  const first = runOnce(seed, options)
  const again = runOnce(seed, { ...options, log: () => {} })
  const second = first.world.trace.divergesAt(again.world.trace)
  if (second === null) return first.result
  const cause = new Error('18: played a second time, it diverged from this second on')
  throw new SeedFailed({ seed, plan: first.plan, world: first.world, at: second * 1000, cause })
}

interface CompletedRun {
  readonly result: RunResult
  readonly world: World
  readonly plan: Plan
}

function runOnce(seed: number | string, options: RunOptions): CompletedRun {
  const { log = () => {}, prepare, stopsAfterFaults = false, ...plan } = options
  const { only = null, change, events = null, noise = 0 } = plan
  const scenario = { ...drawScenario(createRandom(seed).fork('scenario'), only), ...change }
  const world = new World(seed, scenario, log, { events, noise })
  prepare?.(world)
  let histories: HistoryCounts
  try {
    histories = simulate(world, stopsAfterFaults)
  } catch (cause) {
    rethrowHarnessError(cause, commandOf(seed, plan))
    // Planned events that did not happen before the failure had no part in it.
    const happened = events === null ? plan : { ...plan, events: world.schedule.happened }
    throw new SeedFailed({ seed, plan: happened, world, at: world.timeline.now, cause })
  }
  const result = {
    seed,
    scenario: describe(scenario, events),
    simulatedMs: world.timeline.now,
    operations: world.clientState.operations,
    grants: world.clientState.grants,
    faults: world.faults,
    leaderChanges: world.raftChecks.leaders.size,
    frames: world.network.arrived,
    rareEvents: world.rareEvents.counts,
    messageCounts: world.messageCounts.counts,
    commandKinds: [...world.lockChecks.responses.commandKinds],
    checkedOperations: [...world.checkedOperations],
    histories,
    trace: world.trace.hash,
  }
  return { result, world, plan }
}

/** The summary line of a run. */
export function summary(result: RunResult): string {
  const { seed, simulatedMs, operations, grants, faults, leaderChanges, rareEvents, trace } = result
  return (
    `seed ${seed}: ${(simulatedMs / 1000).toFixed(1)} s simulated, ${operations} operations, ${grants} grants, ` +
    `${faults} faults, ${leaderChanges} leader changes, ${describeRareEvents(rareEvents)}, trace ${trace}`
  )
}

function simulate(world: World, stopsAfterFaults: boolean): HistoryCounts {
  const none = { checked: 0, undecided: 0 }
  if (!bootstrap(world)) return none
  const faults = new FaultScheduler(world)
  startAdministrator(world)
  for (const client of world.clients) client.start()
  startObservers(world)
  world.onProcessEnd = (machine) => {
    const failure = world.failures.get(machine.id) ?? null
    checkExit(world, machine)
    world.operator.ended(machine, failure)
  }
  world.onNewLeader = (machine) => faults.newLeader(machine)
  world.onSnapshot = (machine) => faults.takesSnapshot(machine)
  world.onChange = (machine) => faults.writesChange(machine)
  world.onEntry = ({ index }) => faults.committed(index)
  faults.start()
  world.healedAt = world.timeline.now + world.scenario.faultsMs
  world.run(world.healedAt)
  faults.stop()
  checkStability(world)
  if (stopsAfterFaults) return none
  if (world.scenario.skipsRecovery === true) windDown(world)
  else recover(world)
  compareReplicas(world)
  restoreRepeatedly(world)
  return checkHistory(world)
}

/** Lets the members deal with the last data loss, and lets the frames arrive that the last faults have held back. */
function windDown(world: World): void {
  world.run(world.timeline.now + detectionMs, () => world.dataLosses.unrecovered.length === 0)
  world.clientState.closing = true
  world.run(world.timeline.now + 500)
}

function recover(world: World): void {
  if (world.scenario.faults.includes('changeMembers')) world.memberChanges.addAllMachines()
  const members = world.machines.filter(({ id }) => !world.wiped.has(id))
  // If too many disks were wiped, there is no quorum, and the other members must wait forever without doing harm.
  if (members.length * 2 > world.machines.length) checkRecovery(world, members)
}

/** In half of the seeds with identities, the cluster replicates them. */
function startAdministrator({ hasIdentities, timeline, random: seeded, frontend, machines, clientState }: World): void {
  const random = seeded.fork('administrator')
  if (!hasIdentities || !random.chance(0.5)) return
  frontend.services.addIdentity(administrator, { administer: true })
  frontend.services.isFileFinal = true
  const nodes = machines.map(({ id }) => id)
  new Administrator({ timeline, random, frontend, nodes, isDone: () => clientState.closing }).start()
}

/** Starts two event listeners: one for all locks, and one for the first lock. */
function startObservers(world: World): void {
  const { timeline, random, frontend, lockChecks: checks, machines, clientState: shared, locks } = world
  const identity = world.hasIdentities ? 'operator' : null
  const deps = { timeline, frontend, checks, nodes: machines.map(({ id }) => id), shared, identity }
  for (const prefix of ['', ...locks.slice(0, 1)])
    start(new Observer({ ...deps, random: random.fork(`observer of ${prefix}`) }, prefix).run())
}

/** S1, S2, S3, S6 as clients see them: the history of their calls must be linearizable. */
function checkHistory({ history, scenario }: World): HistoryCounts {
  const { broken, checked, undecided } = history.check(
    scenario.skipsRecovery === true ? shortRunStatesMax : historyStatesMax,
  )
  assert(broken.length === 0, () => `linearizability: ${broken.join('\n')}`)
  return { checked, undecided }
}

/** L3, H34: if link resets are the only faults, the leader must not change. */
function checkStability({ scenario, raftChecks, machines }: World): void {
  const { faults, network, faultPauseMs, stallChance, clocks, bootstrapCrashes, bootstrapNetworkFaults } = scenario
  const wereUpgraded = machines.some(({ starts }) => starts > 1)
  const isCalm =
    !wereUpgraded &&
    bootstrapCrashes === 0 &&
    !bootstrapNetworkFaults &&
    clocks === 'good' &&
    stallChance === 0 &&
    faultPauseMs >= 1500 &&
    network.loss + network.reorder === 0
  const onlyResets = faults.every((kind) => kind === 'reset' || kind === 'breakOff')
  const leaders = raftChecks.leaders.size
  assert(!isCalm || !onlyResets || leaders === 1, () => `L3: ${leaders} leaders, although links were only reset`)
}

/**
 * A node may exit on its own only if a fault justifies it. It may then be restarted, unless its disk is unknown to the
 * cluster.
 */
function checkExit({ failures, wiped, dataLosses, memberChanges }: World, machine: Machine): void {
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
    if (replica?.hasState === true && replica.appliedIndex === world.lockChecks.index)
      world.lockChecks.replicas.compareAll(id, replica.table)
  }
}
