// The steps of a history of Raft cores. A step is plain data, and does nothing where it does not apply, so any part of a
// history is a history too. As text, a step is its kind followed by its fields: `deliver n1 n2 appendEntries 1`.
import { assert } from '../../../../src/base/assert.ts'
import { asNodeId } from '../../../../src/base/ids.ts'
import type { NodeId } from '../../../../src/base/ids.ts'
import { wakeAt } from '../../../../src/raft/step.ts'
import { cutLink, linkName, loseAll, take } from '../../../support/raft/network.ts'
import type { Flight } from '../../../support/raft/network.ts'
import { askForChange, changeIfAllowed, mayLose, replaceWiped } from '../../../support/raft/operator.ts'
import { completeTransfer, makeCheckpoint, trim } from '../../../support/raft/snapshots.ts'
import * as worlds from '../../../support/raft/world.ts'
import { give, memberOf } from '../../../support/raft/world.ts'
import type { Member, World } from '../../../support/raft/world.ts'
import { checkRecovery } from './recovery.ts'

export interface Step {
  readonly kind: StepKind
  readonly member: NodeId
  /** The receiver of a message or the subject of a request. It is `member` in a step that needs none. */
  readonly peer: NodeId
  /** The kind of a message; empty in other steps. */
  readonly message: string
  /** Milliseconds, bytes or a count. For a message, the number of older ones of its kind on the link. */
  readonly amount: number
}

export type StepKind = keyof typeof moves

export const messageKinds = [
  ...['preVote', 'preVoteResponse', 'requestVote', 'requestVoteResponse', 'timeoutNow'],
  ...['appendEntries', 'appendAccepted', 'appendRejected', 'readIndex', 'readIndexResponse'],
] as const

export interface Rules {
  /** Whether frames arrive once and in order, and end with their connection, as with TCP. */
  readonly isOrdered: boolean
  /** Whether a quorum of disks always survives, so that the cluster must recover. Safety does not depend on that. */
  readonly keepsQuorum: boolean
}

interface Move extends Pick<Step, 'message' | 'amount'> {
  readonly world: World
  readonly rules: Rules
  readonly member: Member
  readonly peer: Member
}

const moves = {
  // ---- messages
  deliver: (move) => withFlight(move, (flight) => worlds.deliver(move.world, flight)),
  repeat: (move) => withFlight(move, (flight) => worlds.deliver(move.world, flight, true)),
  drop: (move) => withFlight(move, (flight) => take(move.world.network, flight)),
  cut: ({ world, member, peer }) => cutLink(world.network, { from: member.id, to: peer.id }),
  reconnect({ world, rules, member, peer }) {
    for (const [from, to] of [[member, peer] as const, [peer, member] as const]) {
      world.network.cut.delete(linkName({ from: from.id, to: to.id }))
      if (rules.isOrdered) loseAll(world.network, (flight) => flight.from === from.id && flight.to === to.id)
      give(world, from, { kind: 'peerConnected', peer: to.id, restarted: false })
    }
  },
  gone: ({ world, member, peer }) => give(world, member, { kind: 'peerGone', peer: peer.id }),

  // ---- time
  tick: ({ world, member }) => give(world, member, { kind: 'tick' }),
  wait: ({ world, member, amount }) => advanceClock(world, member, amount),
  /** The member's next timer fires: a leader's heartbeat, or an election timeout. */
  timeout({ world, member }) {
    advanceClock(world, member, Math.ceil(Math.max(0, wakeAt(member.state) - world.now - member.clockAhead)))
    give(world, member, { kind: 'tick' })
  },

  // ---- requests of clients and operators
  propose: ({ world, member, amount }) =>
    give(world, member, { kind: 'propose', payload: payloadOf(amount), note: null, exempt: amount % 4 === 0 }),
  read: ({ world, member, amount }) => give(world, member, { kind: 'read', id: amount }),
  awaitCommit: ({ world, member, peer }) =>
    give(world, member, { kind: 'commitAwaited', by: peer.id, index: member.state.log.lastIndex }),
  transfer: ({ world, member, peer }) =>
    give(world, member, { kind: 'transferLeadership', to: peer === member ? null : peer.id }),
  /** The leader is slower than the peer for one turn. */
  offer({ world, member, peer }) {
    give(world, member, { kind: 'successorChosen', to: peer.id, isFaster: true })
    give(world, member, { kind: 'tick' })
    give(world, member, { kind: 'successorChosen', to: peer.id, isFaster: false })
  },
  /** Adds, promotes or removes the peer, whichever comes next. */
  change({ world, rules, member, peer }) {
    if (rules.keepsQuorum) return changeIfAllowed(world, member, peer)
    const { members, voters } = member.state
    const kind = voters.includes(peer.id) ? 'remove' : members.includes(peer.id) ? 'promote' : 'add'
    askForChange(world, member, kind, peer)
  },
  dismiss({ world, member, peer }) {
    if (!member.isStalled && !member.state.voters.includes(peer.id)) askForChange(world, member, 'remove', peer)
  },
  move: ({ world, member, peer }) => askForChange(world, member, 'move', peer),
  replace: ({ world, member, peer }) => replaceWiped(world, member, peer),

  // ---- disks and snapshots
  write: ({ world, member, amount }) => worlds.completeWrite(world, member, Math.min(amount, member.disk.queue.length)),
  load: ({ world, member }) => worlds.completeLoad(world, member),
  checkpoint({ world, member, amount }) {
    if (makeCheckpoint(world, member)) trim(world, member, amount)
  },
  /** Sends a snapshot that no core has asked for. */
  donate: ({ world, member, peer }) => worlds.beginTransfer(world, member, peer.id, 0),
  arrive({ world, member, peer }) {
    const transfer = member.transfers.find(({ to, isDelivered }) => to === peer.id && !isDelivered)
    if (transfer !== undefined) completeTransfer(world, member, transfer)
  },

  // ---- processes
  stall: ({ member }) => void (member.isStalled = member.isUp),
  resume: ({ world, member }) => worlds.resume(world, member),
  /** The member stays down until a restart. */
  crash: ({ world, member, amount }) => worlds.crash(world, member, amount),
  restart: (move) => restart(move, () => {}),
  /** Restarts without the checkpoint. */
  damage: (move) => loseData(move, () => (move.member.disk.checkpoint = null)),
  wipe: (move) => swapDisk(move, 'empty'),
  remount: (move) => (move.member.disk.lost.length > 0 ? swapDisk(move, 'former') : undefined),

  recover: ({ world }) => checkRecovery(world),
} satisfies Record<string, (move: Move) => void>

/** Throws if the step violates an invariant. */
export function playStep(world: World, rules: Rules, { kind, member, peer, message, amount }: Step): void {
  moves[kind]({ world, rules, member: memberOf(world, member), peer: memberOf(world, peer), message, amount })
}

function withFlight({ world, member, peer, message, amount }: Move, use: (flight: Flight) => void): void {
  let older = 0
  for (const flight of world.network.flights) {
    if (flight.from === member.id && flight.to === peer.id && flight.message.kind === message && older++ === amount)
      return use(flight)
  }
}

/** All other clocks stand still meanwhile, because safety must not depend on their rates. */
function advanceClock(world: World, member: Member, ms: number): void {
  world.now += ms
  for (const other of world.members) if (other !== member) other.clockAhead -= ms
}

const payloads: Uint8Array[] = []

function payloadOf(bytes: number): Uint8Array {
  return (payloads[bytes] ??= new Uint8Array(bytes).fill('x'.charCodeAt(0)))
}

/** The oldest `amount` pending writes survive the crash. */
function restart({ world, rules, member, amount }: Move, whileDown: () => void): void {
  worlds.crash(world, member, amount)
  whileDown()
  worlds.restart(world, member, { dropOldFrames: rules.isOrdered })
}

function loseData(move: Move, lose: () => void): void {
  if (!move.rules.keepsQuorum || mayLose(move.world, move.member)) restart(move, lose)
}

/** A late acknowledgment of the old disk is safe, but can stall replication, so it is dropped if recovery is checked. */
function swapDisk(move: Move, to: 'empty' | 'former'): void {
  loseData(move, () => worlds.changeDisk(move.world, move.member, { to, dropOldFrames: move.rules.keepsQuorum }))
}

export function formatHistory(steps: readonly Step[]): string {
  const wordsOf = ({ kind, member, peer, message, amount }: Step) =>
    [kind, member, peer !== member && peer, message, amount].filter(Boolean)
  return steps.map((step) => wordsOf(step).join(' ')).join('; ')
}

export function parseHistory(history: string, members: number): readonly Step[] {
  return history.split(';').map((text) => {
    const [, kind = '', member = '', peer = member, message = '', amount = '0'] =
      /^(\w+) (n\d)(?: (n\d))?(?: ([a-zA-Z]+))?(?: (\d+))?$/.exec(text.trim()) ?? []
    assert(Object.hasOwn(moves, kind), `"${text.trim()}" is not a step of a history`)
    assert(
      [member, peer].every((id) => id >= 'n1' && id <= `n${members}`),
      `"${text.trim()}" names an unknown member`,
    )
    const takesMessage = ['deliver', 'repeat', 'drop'].includes(kind)
    assert(
      !takesMessage || messageKinds.some((known) => known === message),
      `"${text.trim()}" needs one of these messages: ${messageKinds.join(', ')}`,
    )
    return { kind: kind as StepKind, member: asNodeId(member), peer: asNodeId(peer), message, amount: Number(amount) }
  })
}
