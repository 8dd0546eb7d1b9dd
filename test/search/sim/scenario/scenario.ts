// Draws a scenario from a seed: the cluster size, the quality of its network, disks and clocks, the behavior of its
// clients, and the fault kinds. This is swarm testing: each seed gets a random subset of the faults, because faults
// mask each other, and a run in which everything fails rarely reaches the states where subtle faults matter. Some
// scenarios have only one or two kinds and inject them often, and a few run longer than the lifetime of tombstones.
import type { Events } from './events.ts'
import type { CompactionOptions } from '../../../../src/node/checkpoints/compaction.ts'
import type { Random } from '../../../support/random.ts'
import { withDenseProfile } from './dense.ts'
import { commonKinds, crashKinds, diskFaultKinds } from './fault-kinds.ts'
import type { FaultKind } from './fault-kinds.ts'
import { usualHabits } from './habits.ts'
import type { ClientBehavior, Scenario } from './parameters.ts'

/**
 * Restricts the scenarios that seeds draw. `disk`: only disks and processes fail. `calm`: three members and few
 * clients, as in most real clusters, with the usual faults; these run much faster, so `--plan` can make them last for
 * hours. `members`: any faults, plus membership changes. `dense`: short runs with more events for their CPU time (dense.ts).
 */
export type Profile = 'disk' | 'calm' | 'members' | 'dense'

export function profileNamed(name: string | undefined): Profile | null {
  return name === 'disk' || name === 'calm' || name === 'members' ? name : null
}

/** Draws the scenario of a seed, optionally restricted to one profile. */
export function drawScenario(random: Random, only: Profile | null = null): Scenario {
  if (only === 'dense') return withDenseProfile(drawScenario(random), random.fork('dense'))
  const drawn = drawAll(random)
  const ofMembers = random.fork('member changes')
  // Scenarios with few fault kinds get no membership changes, so that they stay simple.
  const hasChanges = drawn.faults.length > 2 && ofMembers.chance(0.4)
  if (only === 'members' || (only === null && hasChanges)) return withMemberChanges(drawn, ofMembers)
  if (only === null) return drawn
  return only === 'disk' ? withDisksOnly(drawn, random.fork('only disks')) : withCalmProfile(drawn, random.fork('calm'))
}

/**
 * Adds membership changes. It removes `wipe`, which is permanent, because here every machine must end up as a member.
 */
function withMemberChanges(drawn: Scenario, random: Random): Scenario {
  const members = random.chance(0.7) ? 5 : 3
  const faults = [...drawn.faults.filter((kind) => kind !== 'wipe'), 'changeMembers' as const]
  return { ...drawn, members, spares: random.pick([0, 1, 2, 2, members - 1]), faults, bootstrapWipes: 0 }
}

/** The number of initial members. */
export function initialMemberCount({ members, spares = 0, faults }: Scenario): number {
  return faults.includes('changeMembers') ? Math.max(1, members - spares) : members
}

function withDisksOnly(drawn: Scenario, ofDisks: Random): Scenario {
  const drawnKinds = [...diskFaultKinds, ...crashKinds].filter(() => ofDisks.chance(0.5))
  return {
    ...drawn,
    faults: ofDisks.chance(0.3) ? [ofDisks.pick(diskFaultKinds), 'crashBetweenEffects'] : drawnKinds,
    network: { ...drawn.network, loss: 0, duplicate: 0, reorder: 0 },
    bootstrapWipes: 0,
    bootstrapNetworkFaults: false,
  }
}

function withCalmProfile(drawn: Scenario, random: Random): Scenario {
  return {
    ...drawn,
    members: 3,
    clients: random.whole(4, 5),
    style: { ...drawn.style, tasks: 1, thinkMs: random.pick([50, 150]) },
    faultPauseMs: random.pick([4000, 20_000]),
    compaction: { ...drawn.compaction, entries: 300, logBytes: 1_000_000, records: 1_000_000 },
  }
}

function drawAll(random: Random): Scenario {
  const clocks = random.chance(0.75) ? 'good' : 'wild'
  const isLong = random.chance(0.07)
  // Most scenarios behave like TCP. In some, single frames are also lost, duplicated or reordered.
  const lossy = random.chance(0.15)
  return {
    members: random.chance(0.65) ? 3 : 5,
    clients: isLong ? random.whole(3, 5) : random.whole(4, 9),
    locks: random.whole(1, 4),
    style: drawClientBehavior(random, isLong),
    faultsMs: isLong ? random.between(100_000, 200_000) : random.between(15_000, 40_000),
    faultPauseMs: isLong ? random.pick([5000, 20_000]) : random.pick([500, 1500, 4000]),
    faults: withTransfers(random, [
      ...drawFaults(random, clocks, isLong),
      ...withReverts(random.fork('reverts'), drawDiskFaults(random.fork('disk faults'))),
    ]),
    faultMs: random.pick([500, 1000, 4000, 8000]),
    network: {
      delayMinMs: random.between(0.05, 1),
      delayMeanMs: random.pick([0.1, 0.5, 5, 30]),
      loss: lossy ? random.between(0, 0.1) : 0,
      duplicate: lossy ? random.between(0, 0.1) : 0,
      reorder: lossy ? random.between(0, 0.2) : 0,
      backoff: random.fork('backoff').chance(0.5),
    },
    appendBytesMax: random.pick([300, 2048]),
    compaction: drawCompaction(random.fork('keeping')),
    writeMs: random.pick([
      [0.2, 1],
      [0.2, 1],
      [1, 20],
      [5, 100],
    ]),
    clocks,
    ...drawStalls(random),
    slowResponseChance: random.chance(0.3) ? 0.05 : 0,
    slowHangUpChance: random.chance(0.4) ? 0.2 : 0,
    bootstrapCrashes: random.chance(0.15) ? random.whole(1, 3) : 0,
    bootstrapWipes: random.chance(0.03) ? random.whole(1, 2) : 0,
    bootstrapNetworkFaults: random.chance(0.1),
    restores: random.fork('restores').chance(0.15) ? random.fork('number of restores').whole(2, 4) : 0,
    ...(random.fork('backlogs').chance(0.4) && { phaseWorkMax: random.fork('budget').pick([1, 1, 2, 4]) }),
  }
}

/**
 * Ranges from a checkpoint every few entries with no retained log, so that a member needs a snapshot after a second's
 * absence, to a single checkpoint per simulation.
 */
function drawCompaction(random: Random): CompactionOptions {
  const entries = random.pick([4, 8, 15, 30, 60, 300])
  return {
    entries,
    logBytes: random.pick([500, 2000, 1_000_000]),
    records: random.pick([5, 40, 1_000_000]),
    tailBytes: random.pick([0, 0, 1000, 10_000]),
    heldBytesMax: random.pick([1000, 20_000, 1_000_000]),
  }
}

/** Half of the scenarios have no disk faults, and the others only some, so that other faults are exercised too. */
function drawDiskFaults(random: Random): readonly FaultKind[] {
  if (random.chance(0.5)) return []
  return ([...diskFaultKinds, 'away', 'hitInstalls'] as const).filter(
    (kind) => kind !== 'slowDisk' && random.chance(0.3),
  )
}

/** Adds VM snapshot reverts, but only to scenarios with other disk faults, so that some keep few fault kinds. */
function withReverts(random: Random, faults: readonly FaultKind[]): readonly FaultKind[] {
  return faults.length > 0 && random.chance(0.3) ? [...faults, 'revert'] : faults
}

/** Adds leadership transfers and late messages to scenarios that have more than two fault kinds. */
function withTransfers(random: Random, faults: readonly FaultKind[]): readonly FaultKind[] {
  if (faults.length <= 2) return faults
  return [
    ...faults,
    ...(random.fork('shortages').chance(0.15) ? (['shortage'] as const) : []),
    ...(random.fork('hand-overs').chance(0.3) ? (['handOver'] as const) : []),
    ...(['holdAcrossTerms', 'restartInFlight', 'lag'] as const).filter((kind) => random.fork(kind).chance(0.3)),
  ]
}

/** Either few and long stalls, or many that are as short as a step of cluster time. */
function drawStalls(random: Random): Pick<Scenario, 'stallChance' | 'stallMsMax'> {
  if (random.chance(0.65)) return { stallChance: 0, stallMsMax: 300 }
  if (random.chance(0.4)) return { stallChance: 0.02, stallMsMax: 300 }
  return { stallChance: random.pick([0.0005, 0.002]), stallMsMax: random.pick([300, 3000, 8000]) }
}

function drawClientBehavior(random: Random, isLong: boolean): ClientBehavior {
  return {
    tasks: random.whole(1, 3),
    thinkMs: isLong ? 1500 : random.pick([50, 200, 600]),
    holdMs: random.pick([20, 200, 1000]),
    waitMs: random.pick([
      [0, 500, 3000, 15_000],
      [0, 300],
      [2000, 8000],
    ]),
    ttlMs: random.pick([
      [1000, 3000],
      [2000, 8000],
    ]),
    reads: random.fork('readers').chance(0.15) ? 0.8 : random.pick([0.1, 0.4]),
    withSession: random.pick([0.1, 0.5, 0.9]),
    duplicateChance: random.pick([0, 0.15, 0.4]),
    abandonChance: random.pick([0.1, 0.5]),
    timeoutMs: random.pick([
      [100, 1500, 9000],
      [300, 2000],
    ]),
    delayMaxMs: 5000,
    retryMaxMs: isLong ? 70_000 : 15_000,
    habits: usualHabits,
  }
}

function drawFaults(random: Random, clocks: Scenario['clocks'], isLong: boolean): readonly FaultKind[] {
  const possible = commonKinds.filter((kind) => kind !== 'clockJump' || clocks === 'wild')
  const few = random.chance(0.4)
  const drawn: FaultKind[] = few
    ? Array.from({ length: random.whole(1, 2) }, () => random.pick(possible))
    : possible.filter(() => random.chance(0.3))
  if (isLong) drawn.push('holdLink')
  if (random.chance(0.05)) drawn.push('wipe')
  return [...new Set(drawn)]
}

/** Whether frames arrive once and in order for as long as their link lives. */
export function isTcp({ loss, duplicate, reorder }: Scenario['network']): boolean {
  return loss + duplicate + reorder === 0
}

/** Describes the scenario in one line. With a plan, it lists the planned events instead of the fault kinds. */
export function describe(scenario: Scenario, events: Events | null): string {
  const { network, writeMs, style, bootstrapWipes, bootstrapCrashes, compaction } = scenario
  const founding = [
    bootstrapCrashes > 0 ? `${bootstrapCrashes} crashes` : '',
    bootstrapWipes > 0 ? `${bootstrapWipes} wipes` : '',
    scenario.bootstrapNetworkFaults ? 'a bad network' : '',
  ].filter((trouble) => trouble !== '')
  return [
    `${initialMemberCount(scenario)} members, ${scenario.clients} clients of ${style.tasks} tasks, ${scenario.locks} locks`,
    `${scenario.clocks} clocks`,
    `network ${(network.delayMinMs + network.delayMeanMs).toFixed(1)} ms${isTcp(network) ? '' : ' with loss'}${network.backoff ? ' and backoff' : ''}`,
    `disk ${writeMs.join('-')} ms`,
    `a checkpoint every ${compaction.entries} entries, ${compaction.logBytes} bytes, ${compaction.records} records; ${compaction.tailBytes} bytes of log kept before it, up to ${compaction.heldBytesMax} for snapshots`,
    scenario.stallChance > 0 ? `stalls up to ${scenario.stallMsMax} ms` : 'no stalls',
    founding.length > 0 ? `bootstrapped with ${founding.join(', ')}` : 'bootstrapped without faults',
    ...(scenario.phaseWorkMax === undefined ? [] : [`a budget of ${scenario.phaseWorkMax} per phase`]),
    ...(scenario.restores > 0 ? [`then restored ${scenario.restores} times`] : []),
    events === null
      ? `faults every ${scenario.faultPauseMs} ms for ${scenario.faultMs} ms: ${[...new Set(scenario.faults)].join(' ') || 'none'}`
      : `just ${Object.keys(events).join(', ')}`,
  ].join('; ')
}
