// The fast-check generator of schedules. A lock passes on during a partition only if a holder, a rival, a cut and enough
// time come together, and independent steps seldom do that. So the generator draws whole episodes: calls, a partition,
// calls on both sides, and the healing. Independent steps come between and within the episodes.
import { fc } from '../../../support/fast-check.ts'
import { callKinds, clientNames, conditions, lockNames, shapes, ttlMs, waitMaxMs } from './schedule.ts'
import type { ClientStep, Condition, NodeSelector, PartitionStep, Schedule, Step } from './schedule.ts'
import { ShrinkingSchedules } from './shrinking.ts'

/** Draws each arbitrary in proportion to its weight. */
function weighted<T>(...choices: (readonly [weight: number, arbitrary: fc.Arbitrary<T>])[]): fc.Arbitrary<T> {
  return fc.oneof(...choices.map(([weight, arbitrary]) => ({ weight, arbitrary })))
}

function listOf<T>(item: fc.Arbitrary<T>, minLength: number, maxLength: number): fc.Arbitrary<T[]> {
  return fc.array(item, { minLength, maxLength, size: 'max' })
}

/** Every number of candidates, from one to five, divides the size of this range. */
const index = fc.nat(59)
const node = weighted<NodeSelector>([2, fc.constant('leader')], [1, fc.constant('formerLeader')], [4, index])
const client = fc.constantFrom(...clientNames)
/** Most requests are for the first lock, so that its queue has several waiters. */
const lock = fc.constantFrom(...lockNames, 'a', 'a', 'b')
/** From 2 ms to more than the time after which the leader declares a node lost (H12). */
const anyMs = weighted(
  [30, fc.constantFrom(2, 10, 50, 300)],
  [3, fc.constantFrom(1500, 4000)],
  [1, fc.constant(12_000)],
)

// ---- single steps

const acquire: fc.Arbitrary<Step> = fc.record({
  kind: fc.constant('acquire'),
  client,
  lock,
  at: node,
  waitMs: weighted([6, fc.constant(waitMaxMs)], [1, fc.constant(700)], [1, fc.constant(0)]),
  polls: fc.constantFrom(true, true, false),
  holdMs: fc.constantFrom(null, null, 0, 200, 200, 1000),
})

const read: fc.Arbitrary<Step> = fc.record({ kind: fc.constant('read'), lock, at: node })

const readEverywhere: fc.Arbitrary<Step> = fc.record({ kind: fc.constant('readEverywhere'), lock })

/** A former leader or the receiver of a snapshot is likely to lag behind the view, or to have lost the events since its cursor. */
const moveView: fc.Arbitrary<Step> = fc.record({
  kind: fc.constant('moveView'),
  at: weighted<NodeSelector>([4, node], [1, fc.constant('snapshotReceiver')]),
})

const repeat: fc.Arbitrary<Step> = fc.record({
  kind: fc.constant('repeat'),
  // The calls that create something can do the most harm if they take effect twice.
  call: fc.constantFrom(...callKinds, 'acquire', 'openSession'),
  client,
  at: node,
})

function clientStep(kind: ClientStep['kind']): fc.Arbitrary<Step> {
  return fc.record({ kind: fc.constant(kind), client, lock, at: node })
}

const call = weighted(
  [14, acquire],
  [8, read],
  [5, clientStep('release')],
  [4, repeat],
  [3, clientStep('retry')],
  [3, moveView],
  [2, clientStep('hangUp')],
  [1, clientStep('renew')],
  [1, clientStep('giveUp')],
  [1, clientStep('closeSession')],
  [1, clientStep('reuseSession')],
  [1, clientStep('kill')],
)

const crash: fc.Arbitrary<Step> = fc.record({ kind: fc.constant('crash'), at: node, isPowerLoss: fc.boolean() })
const restart = fc.constant<Step>({ kind: 'restart' })
const heal: fc.Arbitrary<Step> = fc.record({ kind: fc.constant('heal'), isReset: fc.boolean() })
const deliverHeld = fc.constant<Step>({ kind: 'deliverHeld' })

const machineFault = weighted<Step>(
  [3, crash],
  [3, restart],
  [2, fc.record({ kind: fc.constant('pause'), at: node, ms: fc.oneof(anyMs, fc.constant(1500)) })],
)

const linkFault = weighted<Step>(
  [1, fc.record({ kind: fc.constant('isolate'), at: node })],
  [2, fc.record({ kind: fc.constantFrom('cutLink', 'cutOneWay', 'reset'), from: node, to: node })],
  [1, heal],
  [1, deliverHeld],
)

const pass: fc.Arbitrary<Step> = fc.record({ kind: fc.constant('pass'), ms: anyMs })
const silence = fc.constant<Step>({ kind: 'silence' })
const independentStep = weighted([12, call], [8, pass], [4, machineFault], [4, linkFault], [1, silence])

// ---- episodes

const partition: fc.Arbitrary<PartitionStep> = fc.record({
  kind: fc.constant('partition'),
  // A leader in the minority is the case in which the most can go wrong.
  shape: fc.constantFrom(...shapes, 'leaderInMinority', 'leaderInMinority', 'leaderInMajority'),
  firstFollower: index,
  leaderAt: index,
  variant: index,
  confined: weighted<PartitionStep['confined']>(
    [2, fc.record({ w: index, x: index, y: index, z: index }, { requiredKeys: [] })],
    [1, fc.constant('holdersApart')],
  ),
})

/**
 * An election takes 0.5 to 1 s, and the TTL is 2 s. A partition ends before the election, before the TTL has passed,
 * after both, or after the leader has declared the other side lost (H12).
 */
const partitionMs = weighted(
  [8, fc.constant(250)],
  [12, fc.constant(1400)],
  [19, fc.constant(3600)],
  [1, fc.constant(12_000)],
)

/** A node that fails during a partition often takes the quorum with it, and then no lock passes on. So that is rare. */
const callOrFault = weighted([30, call], [1, machineFault])

/** Calls at the same instant, which race with each other and with whatever comes next. */
const burst = listOf(callOrFault, 0, 4)

/** Steps at random times within `ms`. */
function spreadOver(ms: number): fc.Arbitrary<Step[]> {
  const timed = fc.record({
    offsetMs: fc.nat(ms / 10).map((tens) => 10 * tens),
    step: callOrFault,
  })
  return listOf(timed, 1, 3 + Math.min(9, Math.floor(ms / 300))).map((drawn) => {
    const steps: Step[] = []
    let elapsedMs = 0
    for (const { offsetMs, step } of drawn.toSorted((a, b) => a.offsetMs - b.offsetMs)) {
      steps.push({ kind: 'pass', ms: offsetMs - elapsedMs }, step)
      elapsedMs = offsetMs
    }
    return [...steps, { kind: 'pass', ms: ms - elapsedMs }]
  })
}

/**
 * For a moment after an election, the former leader may still consider itself the leader, and the new one has committed
 * nothing. Both get calls, their followers get reads, and messages of earlier terms arrive.
 */
const election = concat(
  burst,
  maybe(readEverywhere),
  fc.constant([{ kind: 'awaitElection', ms: 1100 }]),
  maybe(deliverHeld),
  maybe(readEverywhere),
  burst,
)

/** A renewal hides an earlier response that has guaranteed too much, so other calls are sometimes the last before a silence. */
const fallingSilent = concat(listOf(repeat, 0, 4), fc.tuple(silence))

/** A holder releases, and others ask for locks, so that a side with a quorum has something to pass on. */
const rivalry = concat(listOf(clientStep('release'), 0, 2), listOf(acquire, 1, 3))

/** What happens while a partition lasts for about `ms`. */
function during(ms: number): fc.Arbitrary<Step[]> {
  if (ms < 1000) return concat(burst, spreadOver(ms))
  const busy = concat(spreadOver(ms - 1000), fc.constant([{ kind: 'probeMajority' }]))
  if (ms < ttlMs) return concat(election, rivalry, busy)
  return concat(election, rivalry, weighted([4, busy], [1, concat(spreadOver(400), fallingSilent)]))
}

function concat(...parts: fc.Arbitrary<Step[]>[]): fc.Arbitrary<Step[]> {
  return fc.tuple(...parts).map((lists) => lists.flat())
}

function maybe(step: fc.Arbitrary<Step>): fc.Arbitrary<Step[]> {
  return listOf(step, 0, 1)
}

function pause(...durationsMs: number[]): fc.Arbitrary<Step[]> {
  return fc.constantFrom(...durationsMs).map((ms) => [{ kind: 'pass', ms }])
}

/** A node that has missed much needs a snapshot. Calls and faults meet it while it receives or has just installed one. */
const catchingUp = concat(
  listOf(fc.constant({ kind: 'awaitSnapshot', ms: 600 }), 1, 2),
  listOf(weighted([4, call], [2, readEverywhere], [1, crash]), 1, 3),
  fc.tuple(restart),
)

/** Some nodes restart before the held messages reach them. Without a healing, the next partition follows directly. */
const healing = weighted<Step[]>(
  [
    5,
    concat(
      weighted<Step[]>([3, fc.constant([])], [1, fc.tuple(crash)]),
      fc.tuple(heal, restart),
      burst,
      weighted([3, pause(0, 20, 300, 1200)], [1, catchingUp]),
      maybe(readEverywhere),
      maybe(deliverHeld),
    ),
  ],
  [1, fc.constant([])],
)

/** A partition cuts the calls that precede it off before, during or just after their commit. */
const instant = pause(0, 2, 4, 10, 40)

const steadyPartition = concat(instant, listOf(partition, 1, 1), partitionMs.chain(during))

/** Each new leader is cut off in turn, so the logs diverge in several terms, as in Figure 8 of the Raft paper. */
const movingPartition = listOf(
  concat(
    instant,
    partition.map((step) => [{ ...step, shape: 'leaderInMinority' }]),
    burst,
    election,
  ),
  1,
  4,
).map((splits) => splits.flat())

/** A crash makes all followers campaign at once. After a cut, they wait for their election timeouts. */
const leaderLoss = fc.constantFrom<Step[]>(
  [{ kind: 'crash', at: 'leader', isPowerLoss: false }, { kind: 'pass', ms: 4 }, { kind: 'restart' }],
  [{ kind: 'isolate', at: 'leader' }],
)

/**
 * A candidate gets too few votes, while those of earlier terms may arrive. The other requests or votes are lost when the
 * network heals. Often only the same candidate can then campaign again.
 */
const undecidedElection = concat(
  fc.constant([{ kind: 'awaitCampaign', ms: 2000 }]),
  maybe(deliverHeld),
  fc.tuple(
    fc.record({
      kind: fc.constant('stallCampaign'),
      blocks: fc.constantFrom('requests', 'votes', 'both'),
      supporter: weighted<number | null>([4, index], [1, fc.constant(null)]),
    }),
  ),
  pause(40, 120),
  weighted<Step[]>([4, burst], [1, fc.tuple(crash, restart)]),
  fc.constant([{ kind: 'heal', isReset: true }]),
  maybe(fc.constant({ kind: 'centerOn', at: 'candidate' })),
)

/** Votes and terms pile up without a leader. The winner of the election that follows gets calls. */
const undecidedElections = concat(
  instant,
  leaderLoss,
  listOf(undecidedElection, 2, 4).map((elections) => elections.flat()),
  election,
  rivalry,
  spreadOver(300),
)

/** The sender of a snapshot is split off alone. Sometimes the rest of the snapshot waits in a cut until the healing. */
const senderInMinority = concat(
  maybe(fc.constant({ kind: 'cutOneWay', from: 'leader', to: 'snapshotReceiver' })),
  pause(40, 120),
  partition.map((step) => [{ ...step, shape: 'leaderInMinority', variant: 0 }]),
  fc.constantFrom(1400, 3600).chain(during),
)

/**
 * A node needs a snapshot, and moves on before it has all of it or has loaded it. It votes in a later term, and may get the
 * entries from the next leader's longer log or from late appends. If it is cut off again, it asks for pre-votes.
 */
const lateSnapshot = concat(
  partition.map((step) => [{ ...step, shape: 'leaderInMajority' }]),
  burst,
  fc.constant([{ kind: 'probeMajority' }]),
  fc.constantFrom(0, 400, 1400, 1400, 1400).map((loadMs) => [{ kind: 'trimLog', loadMs }]),
  fc.constant([
    { kind: 'heal', isReset: true },
    { kind: 'awaitSnapshot', ms: 1100 },
  ]),
  maybe(fc.constant({ kind: 'moveView', at: 'snapshotReceiver' })),
  weighted<Step[]>(
    [3, senderInMinority],
    [2, concat(pause(40, 120), leaderLoss, during(1400))],
    [1, concat(pause(120), maybe(deliverHeld), steadyPartition)],
  ),
)

/** Only among five voters can a candidate get another node's vote and still lose, so they have more undecided elections. */
function episode(members: Schedule['members']): fc.Arbitrary<Step[]> {
  return concat(
    listOf(acquire, 2, 5),
    pause(20, 100),
    maybe(fc.constant({ kind: 'compareView' })),
    maybe(deliverHeld),
    burst,
    weighted(
      [12, steadyPartition],
      [3, movingPartition],
      [3, lateSnapshot],
      [members === 5 ? 6 : 1, undecidedElections],
    ),
    healing,
  )
}

/** Most interludes restart the nodes that they have crashed, so that the next episode has a quorum to lose. */
const interlude = concat(
  listOf(independentStep, 1, 12),
  weighted<Step[]>([3, fc.constant([{ kind: 'restart' }])], [1, fc.constant([])]),
)

/** All clients queue for one lock at one node and then fall silent, as if their host failed. Their leases end together (H6). */
const abandonedQueue = concat(
  fc
    .tuple(
      fc.constantFrom(...lockNames),
      node,
      fc.boolean(),
      fc.shuffledSubarray([...clientNames], { minLength: clientNames.length }),
    )
    .map(([lock, at, polls, clients]) =>
      clients.map((client) => ({ kind: 'acquire', client, lock, at, waitMs: waitMaxMs, polls, holdMs: null })),
    ),
  pause(100, 600),
  fallingSilent,
)

function schedulesOn(members: Schedule['members']): fc.Arbitrary<Schedule> {
  // A round is an episode, and the independent steps that follow it.
  const round = concat(episode(members), weighted([4, fc.constant([])], [4, interlude], [1, abandonedQueue]))
  return fc.record({
    members: fc.constant(members),
    seed: fc.nat(9999),
    conditions: fc.subarray(Object.keys(conditions) as Condition[], { maxLength: 4 }),
    // Leases end in the same log entry mostly if they are sessions, which renew together and have several requests.
    withSession: fc.oneof(fc.constant(clientNames), fc.subarray([...clientNames])),
    steps: listOf(round, 2, 3).map((rounds) => rounds.flat().filter((step) => step.kind !== 'pass' || step.ms > 0)),
  })
}

const drawnSchedules = weighted([3, schedulesOn(3)], [2, schedulesOn(5)])

/** fast-check's bias toward small and extreme values would only skew the weights above. */
export const schedules: fc.Arbitrary<Schedule> = new ShrinkingSchedules(fc.noBias(drawnSchedules))
