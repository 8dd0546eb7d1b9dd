// Random schedules for a world of Raft cores: how they are drawn and played, and how the world heals afterwards. A
// schedule is plain data, so fast-check can shrink it. Its numbers are taken modulo the number of choices, so that it
// stays valid while it shrinks.
import { fc } from '../fast-check.ts'
import { assert, unreachable } from '../../../src/base/assert.ts'
import { asNodeId, asTerm } from '../../../src/base/ids.ts'
import { isVoter } from '../../../src/raft/voter-disks.ts'
import { wakeAt } from '../../../src/raft/step.ts'
import { changeIfAllowed, isHealthyVoter, mayLose, replaceWiped } from './operator.ts'
import { startWriting } from './disk.ts'
import { cutLink, take } from './network.ts'
import type { Flight } from './network.ts'
import { run } from './run.ts'
import {
  beginTransfer,
  changeDisk,
  completeLoad,
  completeWrite,
  crash,
  createWorld,
  deliver,
  give,
  newestLeader,
  restart,
  resume,
} from './world.ts'
import { completeTransfer, makeCheckpoint, trim } from './snapshots.ts'
import type { Member, World, WorldEvent } from './world.ts'

export interface Schedule {
  readonly memberCount: number
  /** The number of initial members in a schedule with membership changes; undefined if all are. */
  readonly initialMembers?: number | undefined
  readonly seed: number
  readonly diskMs: number
  readonly actions: readonly Action[]
}

export interface Action {
  readonly kind: (typeof weights)[number][1]
  /** Selects a member or a message; `other` selects a second member. */
  readonly pick: number
  readonly other: number
  /** Milliseconds, bytes, or a count. */
  readonly amount: number
}

const weights = [
  [12, 'live'],
  [10, 'elect'],
  [5, 'elapse'],
  [6, 'tick'],
  [24, 'deliver'],
  [3, 'drop'],
  [3, 'repeat'],
  [4, 'hang'],
  [8, 'write'],
  [4, 'unhang'],
  [4, 'load'],
  [16, 'propose'],
  [5, 'read'],
  [2, 'transfer'],
  [3, 'crash'],
  [5, 'restart'],
  [2, 'stall'],
  [3, 'resume'],
  [2, 'wait'],
  [2, 'gone'],
  [1, 'reconnect'],
  [3, 'isolateLeader'],
  [3, 'cut'],
  [2, 'cutOneWay'],
  [4, 'heal'],
  [3, 'healAll'],
  [8, 'checkpoint'],
  [3, 'snapshot'],
  [2, 'donate'],
  [1, 'loseState'],
  [3, 'wipe'],
  [3, 'remount'],
  [4, 'replace'],
  [16, 'change'],
] as const

const action: fc.Arbitrary<Action> = fc.record({
  kind: fc.oneof(...weights.map(([weight, kind]) => ({ weight, arbitrary: fc.constant(kind) }))),
  pick: fc.nat(99),
  other: fc.nat(99),
  amount: fc.nat(99),
})

export const schedules: fc.Arbitrary<Schedule> = fc.record({
  memberCount: fc.constantFrom(3, 5),
  initialMembers: fc.constantFrom(undefined, undefined, undefined, 1, 3, 4),
  seed: fc.nat(),
  diskMs: fc.constantFrom(1, 1, 7, 60),
  actions: fc.array(action, { minLength: 30, maxLength: 300, size: 'max' }),
})

/** Small, so that every limit is reached often. */
const options = {
  appendBytesMax: 150,
  inflightMessagesMax: 3,
  inflightBytesMax: 500,
  uncommittedBytesMax: 800,
  uncommittedReserveBytes: 400,
  windowBytesMax: 400,
}

/** How long a healed world may take to elect a leader and to apply a proposal on every member. */
export const healMs = 6000

/** Plays a schedule, heals the world, and throws at the first violation. */
export function playSchedule(schedule: Schedule, watch: (event: WorldEvent) => void): World {
  const random = seededRandom(schedule.seed)
  const world = createWorld({
    members: Array.from({ length: schedule.memberCount }, (_, position) => {
      return { id: asNodeId(`n${position + 1}`), random, stored: { term: asTerm(0), votedFor: null, entries: [] } }
    }),
    options,
    initialMembers: schedule.initialMembers,
    networkMs: 1,
    diskMs: schedule.diskMs,
    watch,
  })
  for (const [position, each] of schedule.actions.entries())
    if (each.kind !== 'change' || schedule.initialMembers !== undefined) play(world, each, position)
  heal(world)
  return world
}

function play(world: World, { kind, pick, other, amount }: Action, position: number): void {
  const member = choose(world.members, pick)
  const peer = choose(world.members, other)
  assert(member !== undefined && peer !== undefined, 'a world has members')
  const bytes = new Uint8Array(amount).fill(97 + (position % 26))
  const proposal = { kind: 'propose', note: null, exempt: pick % 4 === 0 } as const
  switch (kind) {
    case 'live':
      // Usually enough time for a few messages, sometimes for an election or two.
      run(world, world.now + (amount < 75 ? amount / 2 : (amount - 74) * 60))
      return
    case 'elect':
      elapse(world, member)
      run(world, world.now + 5 + amount)
      return
    case 'elapse':
      return elapse(world, member)
    case 'tick':
      return give(world, member, { kind: 'tick' })
    case 'deliver':
      return deliverSome(world, { pick, count: amount % 8, isOrdered: other < 70 })
    case 'drop':
      for (const flight of some(world, pick, amount % 4)) take(world.network, flight)
      return
    case 'repeat':
      for (const flight of some(world, pick, amount % 4)) deliver(world, flight, true)
      return
    case 'write':
      return completeWrite(world, member, Math.min(1 + (amount % 4), member.disk.queue.length))
    case 'load':
      return completeLoad(world, member)
    case 'hang':
      member.disk.latencyMs = null
      member.disk.writing = null
      return
    case 'unhang':
      return unhang(
        world,
        choose(
          world.members.filter(({ disk }) => disk.latencyMs === null),
          pick,
        ),
      )
    case 'propose':
      // To all leaders, however outdated, or to a member that probably does not lead.
      for (const each of world.members) {
        if (each === member || each.state.role.kind === 'leader') give(world, each, { ...proposal, payload: bytes })
      }
      return
    case 'read':
      return give(world, member, { kind: 'read', id: position })
    case 'transfer':
      return give(world, newestLeader(world) ?? member, {
        kind: 'transferLeadership',
        to: amount < 50 ? peer.id : null,
      })
    case 'crash':
      return member.isUp ? crash(world, member, amount % 4) : undefined
    case 'restart':
      return revive(
        world,
        choose(
          world.members.filter(({ isUp }) => !isUp),
          pick,
        ),
      )
    case 'stall':
      member.isStalled = member.isUp
      return
    case 'resume':
      return wake(
        world,
        choose(
          world.members.filter(({ isStalled }) => isStalled),
          pick,
        ),
      )
    case 'wait':
      world.now += amount * 20
      return
    case 'gone':
      return give(world, member, { kind: 'peerGone', peer: peer.id })
    case 'reconnect':
      return give(world, member, { kind: 'peerConnected', peer: peer.id, restarted: amount % 2 === 0 })
    case 'isolateLeader': {
      const leader = newestLeader(world)
      for (const each of world.members) if (leader !== null) cutLink(world.network, { from: each.id, to: leader.id })
      for (const each of world.members) if (leader !== null) cutLink(world.network, { from: leader.id, to: each.id })
      return
    }
    case 'cut':
      cutLink(world.network, { from: peer.id, to: member.id })
      return cutLink(world.network, { from: member.id, to: peer.id })
    case 'cutOneWay':
      return cutLink(world.network, { from: member.id, to: peer.id })
    case 'heal':
      world.network.cut.delete(choose([...world.network.cut], pick) ?? '')
      return
    case 'healAll':
      return world.network.cut.clear()
    case 'checkpoint':
      if (makeCheckpoint(world, member)) trim(world, member, amount % 4)
      return
    case 'snapshot': {
      const transfer = choose(
        member.transfers.filter(({ isDelivered: isThere }) => !isThere),
        other,
      )
      return transfer === undefined ? undefined : completeTransfer(world, member, transfer)
    }
    case 'donate':
      return member === peer ? undefined : beginTransfer(world, member, peer.id, amount)
    case 'loseState':
      if (!member.isUp && mayLose(world, member)) member.disk.checkpoint = null
      return
    case 'wipe':
      return changeDiskIfAllowed(world, member, 'empty')
    case 'remount':
      return changeDiskIfAllowed(world, member, 'former')
    case 'replace':
      return replaceWiped(world, newestLeader(world) ?? peer, member)
    case 'change':
      for (const each of world.members) if (each.state.role.kind === 'leader') changeIfAllowed(world, each, member)
      return
    default:
      return unreachable(kind)
  }
}

function changeDiskIfAllowed(world: World, member: Member, to: 'empty' | 'former'): void {
  if (!mayLose(world, member) || (to === 'former' && member.disk.lost.length === 0)) return
  if (member.isUp) crash(world, member)
  changeDisk(world, member, { to, dropOldFrames: true })
  revive(world, member)
}

/** Only this member's election timeout passes. */
function elapse(world: World, member: Member): void {
  if (!member.isUp || member.isStalled || member.state.role.kind === 'leader') return
  member.clockAhead = Math.max(member.clockAhead, wakeAt(member.state) - world.now)
  give(world, member, { kind: 'tick' })
}

/**
 * Delivers messages in order or from somewhere in the middle. The schedule decides when the receivers' turns end
 * (`tick`).
 */
function deliverSome(
  world: World,
  { pick, count, isOrdered }: { pick: number; count: number; isOrdered: boolean },
): void {
  for (const flight of some(world, isOrdered ? 0 : pick, count + 1)) deliver(world, flight)
}

function some(world: World, pick: number, count: number): Flight[] {
  const { flights } = world.network
  const start = flights.length === 0 ? 0 : pick % flights.length
  return flights.slice(start, start + count)
}

function choose<Each>(from: readonly Each[], pick: number): Each | undefined {
  return from[pick % Math.max(1, from.length)]
}

function unhang(world: World, member: Member | undefined): void {
  if (member === undefined) return
  member.disk.latencyMs = 1
  startWriting(member.disk, world.now)
}

/** Restarts a member. Frames of its earlier process still arrive, which TCP would not allow. */
function revive(world: World, member: Member | undefined): void {
  if (member !== undefined) restart(world, member, { dropOldFrames: false })
}

function wake(world: World, member: Member | undefined): void {
  if (member !== undefined) resume(world, member)
}

/** All faults end. Within a bounded time, a leader must emerge and commit, and all logs must become equal. */
function heal(world: World): void {
  world.network.cut.clear()
  for (const member of world.members) {
    member.disk.latencyMs = 2
    if (!member.isUp) revive(world, member)
    if (member.isStalled) wake(world, member)
    startWriting(member.disk, world.now)
  }
  const before = world.history.committed.length
  // Proposes repeatedly, as clients would, because a leader that is about to be deposed loses proposals.
  world.timer = { everyMs: 100, dueAt: world.now, act: () => maintain(world) }
  const isServed = run(
    world,
    world.now + healMs,
    () =>
      appliedEverywhere(world) > before &&
      world.members.every((each) => isHealthyVoter(world, each) && each.state.voters.length === world.members.length),
  )
  assert(
    isServed,
    `no proposal is applied everywhere, or not every member is a voter, ${healMs} ms after all faults ended`,
  )
  world.timer = null
  run(world, world.now + 1000)
  const leader = newestLeader(world)
  run(world, world.now + 1000)
  assert(leader !== null && leader === newestLeader(world), 'a healed world keeps its leader')
  for (const { log } of world.members)
    assert(log.prefixes.at(-1) === world.history.committed.at(-1), 'all logs are equal')
  checkNothingLeft(leader)
  for (const { state } of world.members) assert(state.durability.inFlight.length === 0, 'no write is under way')
}

/** The routine work of operators and shells: checkpoints, promotions, replacements, snapshots and a proposal. */
function maintain(world: World): void {
  const leader = newestLeader(world)
  if (leader === null) return
  if (makeCheckpoint(world, leader)) trim(world, leader, 5)
  for (const member of world.members) {
    if (!leader.state.voters.includes(member.id)) changeIfAllowed(world, leader, member)
    if (!isVoter(member.state)) replaceWiped(world, leader, member)
    if (!member.state.hasState && leader.transfers.length === 0) beginTransfer(world, leader, member.id, 5)
  }
  give(world, leader, { kind: 'propose', payload: new Uint8Array(3).fill(122), note: null, exempt: true })
}

function appliedEverywhere(world: World): number {
  return Math.min(...world.members.map(({ appliedIndex }) => appliedIndex))
}

/** Checks that the leader's counters are zero when idle. A leak would eventually block all proposals (B24, B31). */
function checkNothingLeft({ state: { role } }: Member): void {
  assert(role.kind === 'leader', 'the leader leads')
  assert(role.uncommittedBytes === 0, `${role.uncommittedBytes} bytes count as uncommitted when all is committed`)
  for (const progress of role.progress.values()) {
    assert(progress.inflightBytes === 0 && progress.inflight.length === 0, 'nothing is in flight when all is quiet')
  }
}

/**
 * Evenly distributed numbers in [0, 1) (mulberry32). Timers need them; a list drawn by fast-check would be full of
 * zeros.
 */
export function seededRandom(seed: number): () => number {
  let state = seed
  return () => {
    state = (state + 0x6d2b79f5) | 0
    let mixed = Math.imul(state ^ (state >>> 15), 1 | state)
    mixed = (mixed + Math.imul(mixed ^ (mixed >>> 7), 61 | mixed)) ^ mixed
    return ((mixed ^ (mixed >>> 14)) >>> 0) / 4294967296
  }
}
