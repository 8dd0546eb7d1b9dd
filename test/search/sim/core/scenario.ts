// Draws the scenario of a seed for the search of the Raft core. This is swarm testing (Groce et al., 2012): each seed has its
// own subset of the actions, and delays its own kinds of messages. With everything in every seed, the faults would mask each
// other, and no message would be late by several terms while the cluster otherwise works.
import type { RaftOptions } from '../../../../src/raft/options.ts'
import type { Random } from '../../../support/random.ts'
import { messageKinds } from './steps.ts'
import type { Rules } from './steps.ts'

const occasional = [0, 0, 1, 3]

/** For each action, the weights among which a seed chooses. */
const actionWeights = {
  elect: [0, 1, 2],
  reelect: [0, 0, 1, 2],
  depose: occasional,
  heartbeat: [2, 6, 16],
  pause: occasional,
  propose: [1, 4, 12],
  read: [0, 4, 12],
  transfer: occasional,
  offer: [0, 0, 0, 1],
  change: [0, 0, 0, 2, 6],
  suspect: occasional,
  restart: occasional,
  crash: [0, 0, 0, 1],
  stall: [0, 0, 0, 1],
  hangDisk: occasional,
  reconnect: occasional,
  hold: occasional,
  partition: occasional,
  checkpoint: [0, 0, 2, 6],
  donate: occasional,
  damage: [0, 0, 0, 0, 0, 1],
  swapDisk: [0, 0, 1, 3],
} as const

export type Action = keyof typeof actionWeights

const delayKinds = [...messageKinds, 'snapshot', 'write', 'load'] as const

export type DelayKind = (typeof delayKinds)[number]

export interface CoreScenario extends Rules {
  readonly members: number
  readonly initialMembers: number
  readonly options: Partial<RaftOptions>
  /** Whether the expensive checks of a member's whole state run after every step. */
  readonly isThorough: boolean
  /** A history advances in slots. A message or a write normally takes one. */
  readonly slots: number
  /** Each action occurs here as often as its weight says. */
  readonly actions: readonly Action[]
  /** The probability of an action in a slot. */
  readonly actionChance: number
  /** The probability that the leader is deposed just before a request, which therefore stays unfinished. */
  readonly interruptChance: number
  readonly delayChances: ReadonlyMap<DelayKind, number>
  readonly delaySlotsMax: number
  readonly lossChance: number
  readonly repeatChance: number
  /** The probability that a leader takes another input before the tick that ends its turn. */
  readonly batchChance: number
}

export function drawCoreScenario(random: Random): CoreScenario {
  // Some seeds keep only a few of their optional actions, which then meet each other often.
  const omitChance = random.pick([0, 0.3, 0.6])
  const actions = Object.entries(actionWeights).flatMap(([action, weights]) => {
    const length = weights[0] === 0 && random.chance(omitChance) ? 0 : random.pick(weights)
    return Array.from({ length }, () => action as Action)
  })
  const members = random.pick([3, 3, 3, 4, 5])
  const isOrdered = random.chance(0.3)
  return {
    members,
    initialMembers: actions.includes('change') ? random.pick([1, 2, 3, members]) : members,
    options: drawOptions(random),
    isOrdered,
    keepsQuorum: random.chance(0.08),
    isThorough: random.chance(0.1),
    slots: random.pick([120, 300]),
    actions,
    actionChance: random.pick([0.25, 0.5, 1]),
    interruptChance: random.pick([0, 0, 0.05, 0.25]),
    delayChances: new Map(delayKinds.map((kind) => [kind, random.pick([0, 0, 0, 0.03, 0.2, 0.5])])),
    delaySlotsMax: random.pick([8, 25, 60, 150]),
    lossChance: isOrdered ? 0 : random.pick([0, 0, 0.1]),
    repeatChance: isOrdered ? 0 : random.pick([0, 0.05, 0.3]),
    batchChance: random.pick([0, 0.1, 0.5]),
  }
}

/** The limits are small, so that they are often reached. */
function drawOptions(random: Random): Partial<RaftOptions> {
  return {
    // With long intervals, a few heartbeats are enough for a transfer or a lost quorum to time out.
    heartbeatMs: random.pick([75, 300]),
    appendBytesMax: random.pick([1, 150, 1000]),
    inflightMessagesMax: random.pick([2, 16]),
    inflightBytesMax: random.pick([300, 5000]),
    uncommittedBytesMax: 800,
    uncommittedReserveBytes: 400,
    windowBytesMax: random.pick([100, 10_000]),
    notifyCommit: random.pick(['always', 'awaited']),
  }
}
