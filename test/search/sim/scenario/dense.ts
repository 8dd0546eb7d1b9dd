// Turns a scenario into a short and dense one. An ordinary run spends most of its CPU time on heartbeats, long outages and its
// recovery. Here faults are brief and frequent, clients are busy, and few runs check the recovery. Some clusters have a single
// member, which is enough for the lock table, its checkpoints and the service, and costs no messages.
import type { Random } from '../../../support/random.ts'
import type { FaultKind } from './fault-kinds.ts'
import { drawHabits } from './habits.ts'
import type { ClientBehavior, Scenario } from './parameters.ts'

const singleMemberKinds = [
  'crash',
  'crashBetweenEffects',
  'powerLoss',
  'stop',
  'pause',
  'slowDisk',
  'shortage',
] as const
/** These faults change the path of the commands in flight, and leave the cluster available. */
const briefKinds = ['holdAcrossTerms', 'restartInFlight', 'lag', 'transfer', 'reset', 'shortage'] as const

/** These faults need a healthy cluster, so they seldom happen among many others. */
const dataLossKinds = ['loseDisk', 'loseDisk', 'rotLog', 'rotState', 'loseTail', 'revert'] as const

export function withDenseProfile(drawn: Scenario, random: Random): Scenario {
  const isSingle = random.chance(0.3)
  // Tombstones, unattended grants and lost nodes have time limits of up to 70 s.
  const isLong = random.chance(isSingle ? 0.25 : 0.04)
  const style = drawStyle(drawn.style, random, isLong)
  const dense: Scenario = {
    ...drawn,
    members: random.chance(0.85) ? 3 : 5,
    spares: random.pick([0, 0, 1]),
    clients: isLong ? 3 : random.whole(3, 6),
    // Redis clients do not queue, so they compete only for few keys.
    locks: random.pick(style.habits.redisKey > 0.5 ? [1, 2] : [2, 3, 5, 8]),
    style,
    faults: drawFaults(drawn.faults, random),
    faultsMs: isLong ? 80_000 : random.between(4000, 9000),
    faultPauseMs: isLong ? 6000 : random.pick([250, 600, 1200]),
    faultMs: isLong ? 8000 : random.pick([200, 500, 1200]),
    restartMs: random.pick([10, 100, 500]),
    network: { ...drawn.network, delayMeanMs: random.pick([0.5, 3, 10]) },
    compaction: {
      ...drawn.compaction,
      entries: random.pick([6, 20, 60]),
      tailBytes: random.pick([0, 0, 0, 1000]),
      logBytes: 1_000_000,
      records: 1_000_000,
    },
    writeMs: random.pick([
      [0.2, 1],
      [1, 10],
      [5, 40],
    ]),
    clocks: drawn.faults.includes('clockJump') ? 'wild' : 'good',
    stallMsMax: 300,
    restores: 0,
    checksOperatorCalls: true,
    // Only the recovery shows whether a node with a replaced disk works again.
    skipsRecovery: !random.chance(drawn.faults.includes('loseDisk') ? 0.2 : 0.02),
    ...(random.chance(0.8) && { bootstrapCrashes: 0, bootstrapWipes: 0, bootstrapNetworkFaults: false }),
  }
  if (!isLong && random.chance(0.08)) return withRestores(isSingle ? withSingleMember(dense, random) : dense, random)
  if (random.fork('stalls').chance(0.05)) return withLongStalls(isSingle ? withSingleMember(dense, random) : dense)
  const leased = dense.skipsRecovery && !isLong && random.chance(0.12) ? withLongLeases(dense) : dense
  const sized = isSingle ? withSingleMember(leased, random) : leased
  return sized.style.habits.redisKey < 0.5 && random.chance(0.45) ? withinModel(sized) : sized
}

/** Nodes stall for longer than the timeouts of clients and operators, whose requests wait in the sockets meanwhile. */
function withLongStalls(dense: Scenario): Scenario {
  const habits = { ...dense.style.habits, break: 0.15, revoke: 0.15, pause: 0.15, operate: 0.15 }
  return {
    ...dense,
    style: { ...dense.style, tasks: 1, thinkMs: 400, habits },
    faults: ['pause', 'pauseLeader', 'pauseAll'],
    faultsMs: 30_000,
    faultPauseMs: 5000,
    faultMs: 8000,
    slowHangUpChance: 0.5,
  }
}

/** These leases outlast the run, but an error in the allowance for clock drift exceeds the latency of a call only with them. */
function withLongLeases(dense: Scenario): Scenario {
  const habits = { ...dense.style.habits, idle: 0, hang: 0, die: 0 }
  return { ...dense, locks: 8, style: { ...dense.style, ttlMs: [60_000, 80_000_000], habits } }
}

/** Brief faults get twice the weight. Some scenarios have no others, or only one kind of data loss. */
function drawFaults(drawn: readonly FaultKind[], random: Random): readonly FaultKind[] {
  const brief = [random.pick(briefKinds), ...briefKinds.filter(() => random.chance(0.4))]
  const loss = random.pick(dataLossKinds)
  if (random.chance(0.2)) return [loss, loss, loss, random.pick(briefKinds)]
  return random.chance(0.3) ? brief : [...drawn, ...brief, ...brief]
}

/**
 * Checking the recovery of each restored cluster is affordable only with a single member. The other runs skip it, and use long
 * leases instead, so that the quarantine must be longer than its minimum.
 */
function withRestores(dense: Scenario, random: Random): Scenario {
  const short: Scenario = { ...dense, clients: 2, locks: 2, faultsMs: 1000, restores: 4 }
  if (dense.members === 1 && random.chance(0.5)) return { ...short, skipsRecovery: false }
  return withLongLeases({ ...short, members: dense.members === 1 ? 1 : 3, faults: [], skipsRecovery: true })
}

function withSingleMember(dense: Scenario, random: Random): Scenario {
  const faults: readonly FaultKind[] = singleMemberKinds.filter(() => random.chance(0.3))
  const faultPauseMs = Math.max(dense.faultPauseMs, 2500)
  const style = { ...dense.style, habits: { ...dense.style.habits, readAfterCommit: 0 } }
  return { ...dense, style, members: 1, faults, faultPauseMs, bootstrapWipes: 0, bootstrapNetworkFaults: false }
}

/** Omits the features that the reference model of the lock table lacks, so that it can predict every outcome. */
function withinModel(scenario: Scenario): Scenario {
  const { phaseWorkMax: _, ...dense } = scenario
  const habits = { ...dense.style.habits, redisKey: 0, jobRun: 0, operate: 0 }
  const faults = dense.faults.filter((kind) => kind !== 'shortage')
  return { ...dense, faults, style: { ...dense.style, habits }, isModeled: true }
}

function drawStyle(drawn: ClientBehavior, random: Random, isLong: boolean): ClientBehavior {
  return {
    ...drawn,
    tasks: isLong ? 1 : random.whole(1, 3),
    thinkMs: isLong ? 800 : random.pick([30, 100]),
    holdMs: isLong ? random.pick([200, 3000]) : random.pick([10, 80, 500]),
    waitMs: isLong
      ? drawn.waitMs
      : random.pick([
          [0, 100],
          [0, 300, 1500],
          [500, 3000],
        ]),
    ttlMs: isLong
      ? random.pick([
          [1000, 8000],
          [5000, 35_000],
        ])
      : random.pick([
          [1000, 1300],
          [1000, 4000],
        ]),
    timeoutMs: random.pick([
      [20, 300, 1500],
      [300, 2000],
    ]),
    reads: random.pick([0.1, 0.1, 0.3, 0.6]),
    delayMaxMs: isLong ? 5000 : 800,
    retryMaxMs: isLong ? 70_000 : 4000,
    habits: drawHabits(random),
  }
}
