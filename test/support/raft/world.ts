// A world of Raft cores on virtual time: a core, a disk and a clock for every member, and a network between them. It
// executes effects as the shell does, runs the checks after every step, and uses no randomness of its own. A test
// chooses what happens next with the operations in this file; `run.ts` lets the world run by itself.
import { assert, unreachable } from '../../../src/base/assert.ts'
import type { Index, NodeId, Term, WriteNumber } from '../../../src/base/ids.ts'
import type { Entry, SnapshotMeta } from '../../../src/raft/entry.ts'
import { copyImage, installedImage, snapshotAt, writeImage } from './log-image.ts'
import { asClusterTime, asIndex } from '../../../src/base/ids.ts'
import type { Effect, InstallSnapshot, LoadEntries, Send, StoreVoterSince } from '../../../src/raft/effect.ts'
import type { Input } from '../../../src/raft/input.ts'
import { checkState } from '../../../src/raft/invariants.ts'
import type { Message, VoterProof } from '../../../src/raft/message.ts'
import { defaultRaftOptions } from '../../../src/raft/options.ts'
import type { RaftState } from '../../../src/raft/state.ts'
import type { RaftOptions } from '../../../src/raft/options.ts'
import { step } from '../../../src/raft/step.ts'
import {
  checkApply,
  checkLogMatching,
  checkMatch,
  checkMember,
  checkPersist,
  checkRead,
  checkSent,
  checkStillDurable,
  checkVoterProof,
  createHistory,
  promisedPrefix,
  advanceTimeBound,
} from './checks.ts'
import type { History, ObservedMember } from './checks.ts'
import { completeWrites, createDisk, loadCore, remountDisk, startWriting, wipeDisk } from './disk.ts'
import type { Disk, InitialContents } from './disk.ts'
import { firstDiskOf, bootstrappedWith } from './bootstrap.ts'
import type { LogImage, PrefixNames } from './log-image.ts'
import { createNetwork, linkName, loseAll, post, take } from './network.ts'
import type { Flight, Network } from './network.ts'
import { Evidence } from './evidence.ts'
import { precondition } from '../harness-error.ts'

/** An input without its time, which the world adds. */
export type UntimedInput = Input extends infer Each ? (Each extends Input ? Omit<Each, 'now'> : never) : never

export interface Member extends ObservedMember {
  readonly id: NodeId
  isUp: boolean
  /** Its disk was wiped, and it has not been started since. */
  isNew: boolean
  state: RaftState
  readonly disk: Disk
  log: LogImage
  /** Messages that wait for a write. */
  readonly outbox: { readonly send: Send; readonly after: WriteNumber; readonly promised: number | null }[]
  /** Requests to the disk other than writes, oldest first. */
  readonly loads: DiskRequest[]
  readonly transfers: SnapshotTransfer[]
  /** The transfer that brought each snapshot. */
  readonly received: Map<SnapshotMeta, SnapshotTransfer>
  /** Events that its process has not seen because it is stalled. */
  readonly inbox: UntimedInput[]
  isStalled: boolean
  readonly random: () => number
  /** How far its clock is ahead of the world's. It jumps when a test lets only this member's timeout pass. */
  clockAhead: number
  lastTickAt: number
  appliedIndex: Index
}

interface DiskRequest {
  readonly effect: LoadEntries | StoreVoterSince
  readonly dueAt: number
  /** The requested entries as they were on disk at the request. As in the real store, later writes do not change a read. */
  readonly stored: readonly Entry[]
}

export type WorldEvent =
  | { readonly kind: 'given'; readonly member: Member; readonly happening: UntimedInput }
  | { readonly kind: 'effect'; readonly member: Member; readonly effect: Effect }
  | {
      readonly kind: 'sent'
      readonly from: NodeId
      readonly to: NodeId
      readonly voter: VoterProof | null
      readonly message: Message
      readonly isLost: boolean
    }
  | { readonly kind: 'written'; readonly member: Member; readonly writeNumber: WriteNumber }

export interface World {
  now: number
  readonly options: RaftOptions
  /** How long a snapshot transfer takes; null means until a test completes it. */
  snapshotMs: number | null
  readonly members: readonly Member[]
  readonly network: Network
  readonly history: History
  readonly evidence: Evidence
  /** Whether every step also checks the member's whole state and freezes its effects, which is slow. */
  readonly isThorough: boolean
  /** Acts at a fixed interval while the world runs by itself. */
  timer: { readonly everyMs: number; dueAt: number; readonly act: () => void } | null
  readonly watch: (event: WorldEvent) => void
}

export interface WorldOptions {
  readonly members: readonly { readonly id: NodeId; readonly random: () => number; readonly stored: InitialContents }[]
  readonly options?: Partial<RaftOptions>
  /** The number of initial members; by default all. The others have empty disks and can be added. */
  readonly initialMembers?: number | undefined
  /** Default: true. */
  readonly isThorough?: boolean
  readonly networkMs: number
  readonly diskMs: number | null
  readonly watch?: (event: WorldEvent) => void
}

export function createWorld(setup: WorldOptions): World {
  const names: PrefixNames = new Map()
  const options: RaftOptions = { ...defaultRaftOptions, notifyCommit: 'always', ...setup.options }
  const initialMembers = bootstrappedWith(setup.members.slice(0, setup.initialMembers).map(({ id }) => id))
  const members = setup.members.map(({ id, random, stored }): Member => {
    const disk = createDisk(names, firstDiskOf(id), stored, setup.diskMs)
    if (!initialMembers.some((initialMember) => initialMember.id === id)) disk.voterSince = null
    const state = loadCore({ id, random, disk }, { initialMembers, options, now: 0 })
    return {
      id,
      isUp: true,
      isNew: false,
      state,
      disk,
      log: copyImage(disk.log),
      random,
      appliedIndex: asIndex(0),
      outbox: [],
      loads: [],
      inbox: [],
      transfers: [],
      received: new Map(),
      isStalled: false,
      clockAhead: 0,
      lastTickAt: 0,
      timeBound: null,
    }
  })
  const startTime = Math.max(0, ...members.map(({ state }) => state.log.lastTime))
  const history = createHistory(names, asClusterTime(startTime), initialMembers)
  for (const { log } of members) for (const entry of log.entries) checkLogMatching(history, log, entry)
  const network = createNetwork(setup.networkMs)
  return {
    now: 0,
    options,
    snapshotMs: 5,
    members,
    network,
    history,
    evidence: new Evidence(history),
    isThorough: setup.isThorough ?? true,
    timer: null,
    watch: setup.watch ?? (() => undefined),
  }
}

export function memberOf(world: World, id: NodeId): Member {
  const member = world.members.find((candidate) => candidate.id === id)
  assert(member !== undefined, () => `${id} is a member`)
  return member
}

/** The running leader with the highest term, if there is one. */
export function newestLeader(world: World): Member | null {
  const leaders = world.members.filter(({ isUp, state }) => isUp && state.role.kind === 'leader')
  return leaders.sort((a, b) => b.state.currentTerm - a.state.currentTerm)[0] ?? null
}

/** Gives a member an input. A stalled process sees it later, a stopped one never. */
export function give(world: World, member: Member, happening: UntimedInput): void {
  if (!member.isUp) return
  if (member.isStalled) {
    if (happening.kind !== 'tick') member.inbox.push(happening)
    return
  }
  if (happening.kind === 'persisted') releaseSends(world, member, happening.writeNumber)
  world.watch({ kind: 'given', member, happening })
  const now = world.now + member.clockAhead
  if (happening.kind === 'tick') member.lastTickAt = now
  if (happening.kind === 'read') world.history.readsAt.set(happening.id, world.history.committed.length)
  if (happening.kind === 'peerConnected') dropTransfers(member, ({ to }) => to === happening.peer)
  advanceTimeBound(member, now)
  const commitBefore = member.state.commitIndex
  const input = withTime(happening, now)
  world.evidence.beforeStep(member, input)
  const effects = step(member.state, input)
  if (world.isThorough) checkState(member.state)
  for (const effect of effects) {
    carryOut(world, member, effect)
    world.evidence.afterEffect(member, effect)
  }
  world.evidence.afterStep(member, effects, commitBefore)
  startWriting(member.disk, world.now)
  checkMember(world.history, member, world.members, commitBefore)
  if (happening.kind === 'message') checkMatch(member, happening.from, memberOf(world, happening.from).disk)
}

/** Most inputs are messages and ticks, and a spread would take longer than their step. */
function withTime(input: UntimedInput, now: number): Input {
  if (input.kind === 'tick') return { kind: 'tick', now }
  if (input.kind !== 'message') return { now, ...input }
  return { kind: 'message', from: input.from, voter: input.voter, message: input.message, now }
}

function carryOut(world: World, member: Member, effect: Effect): void {
  const { history } = world
  if (world.isThorough) freeze(effect)
  world.watch({ kind: 'effect', member, effect })
  switch (effect.kind) {
    case 'persist':
      writeImage(member.log, history.names, effect)
      checkPersist(history, member, effect, world.now)
      member.disk.queue.push(effect)
      return
    case 'send': {
      checkVoterProof(history, member, effect.voter)
      const promised = promisedPrefix(member.log, effect.message)
      if (effect.after === null) return send(world, member, effect, promised)
      member.outbox.push({ send: effect, after: effect.after, promised })
      return
    }
    case 'apply':
      checkApply(member, effect, member.appliedIndex)
      member.appliedIndex = effect.entries.at(-1)?.index ?? member.appliedIndex
      return
    case 'loadEntries': {
      const stored = member.disk.log.entries.slice(effect.from - 1, effect.to)
      member.loads.push({ effect, dueAt: world.now + 1, stored })
      return
    }
    case 'readReady':
      return checkRead(history, effect)
    case 'rejectProposal':
    case 'rejectRead':
    case 'rejectTransfer':
    case 'roleChanged':
    case 'rejectReplacement':
    case 'rejectChange':
      return
    case 'sendSnapshot':
      return beginTransfer(world, member, effect.to, world.snapshotMs ?? Infinity)
    case 'installSnapshot':
      return install(world, member, effect)
    case 'ignoreSnapshot': {
      // An ignored snapshot counts as a success, because the receiver already has its entries.
      const transfer = member.received.get(effect.snapshot)
      return transfer === undefined ? undefined : endTransfer(world, transfer, effect.snapshot.index)
    }
    case 'storeVoterSince':
      member.loads.push({ effect, dueAt: world.now + 1, stored: [] })
      return
    default:
      return unreachable(effect)
  }
}

/** The shell swaps the records at once. The log follows in the order of its writes. */
function install({ history }: World, member: Member, effect: InstallSnapshot): void {
  const { snapshot, keepsTail } = effect
  member.log = installedImage(member.log, history.committedLog, { index: snapshot.index, keepsTail })
  member.appliedIndex = snapshot.index
  member.disk.queue.push({ install: effect, committed: history.committedLog })
}

/** Changing an effect after it was returned would change what is being written or sent (B39). */
function freeze(effect: Effect): void {
  Object.freeze(effect)
  const carrier = effect.kind === 'send' ? Object.freeze(effect.message) : effect
  if (!('entries' in carrier)) return
  Object.freeze(carrier.entries)
  for (const entry of carrier.entries) Object.freeze(entry)
}

function send(world: World, member: Member, { to, voter, message }: Send, promised: number | null): void {
  checkSent(world.history, member.disk, { from: member.id, to, voter, message, promised })
  const dueAt = world.now + world.network.latencyMs
  const isPosted = post(world.network, { from: member.id, to, voter, message, dueAt })
  world.watch({ kind: 'sent', from: member.id, to, voter, message, isLost: !isPosted })
}

/** Tells the sender that the snapshot is installed up to `index`, or that it failed (null). */
export function endTransfer(world: World, transfer: SnapshotTransfer, index: Index | null): void {
  for (const member of world.members) {
    if (!member.transfers.includes(transfer)) continue
    dropTransfers(member, (each) => each === transfer)
    give(world, member, { kind: 'snapshotEnded', to: transfer.to, index })
  }
}

/** The connection to `peer` is lost, with all transfers on it. */
export function loseTransfers(world: World, peer: NodeId): void {
  for (const { transfers } of world.members) {
    for (const transfer of transfers)
      if (transfer.to === peer && transfer.isDelivered) endTransfer(world, transfer, null)
  }
}

function releaseSends(world: World, member: Member, writeNumber: WriteNumber): void {
  if (member.outbox.length === 0) return
  const free = member.outbox.filter(({ after }) => after <= writeNumber)
  member.outbox.splice(0, member.outbox.length, ...member.outbox.filter(({ after }) => after > writeNumber))
  for (const waiting of free) send(world, member, waiting.send, waiting.promised)
}

// ---- operations for tests

/** Delivers the message. With `keep`, a copy of it stays under way. */
export function deliver(world: World, flight: Flight, keep = false): void {
  if (!keep) take(world.network, flight)
  give(world, memberOf(world, flight.to), {
    kind: 'message',
    from: flight.from,
    voter: flight.voter,
    message: flight.message,
  })
}

/** Makes the `count` oldest writes durable together and tells the process. */
export function completeWrite(world: World, member: Member, count: number): void {
  const writeNumber = writeToDisk(world, member, count)
  if (writeNumber === null) return
  world.watch({ kind: 'written', member, writeNumber })
  give(world, member, { kind: 'persisted', writeNumber })
  startWriting(member.disk, world.now)
}

function writeToDisk(world: World, member: Member, count: number): WriteNumber | null {
  const writes = member.disk.queue.slice(0, count)
  const drops = writes.some((write) => 'install' in write || write.truncateFrom !== null)
  const writeNumber = completeWrites(member.disk, world.history.names, count)
  if (drops) checkDisks(world)
  for (const write of writes) {
    const transfer = 'install' in write ? member.received.get(write.install.snapshot) : undefined
    if (transfer !== undefined) endTransfer(world, transfer, transfer.snapshot.index)
  }
  return writeNumber
}

function checkDisks(world: World): void {
  checkStillDurable(world.history, world.members)
  for (const leader of world.members) {
    for (const { id, disk } of world.members) if (leader.isUp && id !== leader.id) checkMatch(leader, id, disk)
  }
}

/** Completes the member's oldest pending disk request: a load of log entries, or a write of `voterSince`. */
export function completeLoad(world: World, member: Member): void {
  const request = member.loads.shift()
  if (request === undefined) return
  if (request.effect.kind === 'storeVoterSince') {
    member.disk.voterSince = request.effect.since
    return give(world, member, { kind: 'voterSinceStored' })
  }
  const { from, bytesMax, load: number } = request.effect
  // A snapshot has replaced the entries to be read.
  if (!member.state.loads.has(number)) return
  assert(from > member.disk.log.start, () => `${member.id} reads entry ${from}, which it has trimmed`)
  const entries: Entry[] = []
  let bytes = 0
  for (const entry of request.stored) {
    entries.push(entry)
    bytes += entry.payload.length
    if (bytes > bytesMax) break
  }
  assert(entries.length > 0, () => `${member.id} reads entry ${from} which is not on its disk`)
  give(world, member, { kind: 'entriesLoaded', load: number, entries })
}

/** Kills the process. Its `durable` oldest pending writes reach the disk, but are never reported as complete. */
export function crash(world: World, member: Member, durable = 0): void {
  writeToDisk(world, member, Math.min(durable, member.disk.queue.length))
  for (const queue of [member.disk.queue, member.outbox, member.loads, member.inbox, member.transfers]) queue.length = 0
  member.isUp = false
  member.isStalled = false
  member.timeBound = null
  member.received.clear()
  loseTransfers(world, member.id)
}

/** Swaps the disk of a stopped member for an empty or an earlier one. Its peers are notified at the restart. */
export function changeDisk(
  world: World,
  member: Member,
  options: { to: 'empty' | 'former'; dropOldFrames: boolean },
): void {
  precondition(!member.isUp, 'a running process would notice')
  if (options.to === 'empty') wipeDisk(member.disk, member.id)
  else remountDisk(member.disk)
  // Peers reach the new disk over new connections, and drop frames from the old ones.
  if (options.dropOldFrames) {
    loseAll(world.network, ({ from, to }) => from === member.id || to === member.id)
  }
  member.isNew = true
}

/** Starts a new process from disk. Every reachable member gets a new connection and learns of it. */
export function restart(world: World, member: Member, options: { dropOldFrames: boolean }): void {
  const { id } = member
  if (options.dropOldFrames) loseAll(world.network, ({ from, to }) => from === id || to === id)
  const now = world.now + member.clockAhead
  member.state = loadCore(member, { initialMembers: world.history.initialMembers, options: world.options, now })
  member.log = copyImage(member.disk.log)
  member.appliedIndex = member.state.appliedIndex
  member.lastTickAt = now
  member.isUp = true
  for (const other of world.members) {
    const links = [linkName({ from: id, to: other.id }), linkName({ from: other.id, to: id })]
    if (other === member || (!member.isNew && links.some((link) => world.network.cut.has(link)))) continue
    // Peers see a process with a later epoch, so they know that the earlier one is dead.
    give(world, other, { kind: 'peerGone', peer: id })
    give(world, other, { kind: 'peerConnected', peer: id, restarted: true })
    if (other.isUp) give(world, member, { kind: 'peerConnected', peer: other.id, restarted: true })
  }
  member.isNew = false
}

/** Resumes a stalled process. It handles all inputs that arrived meanwhile, then ends its turn. */
export function resume(world: World, member: Member): void {
  member.isStalled = false
  for (const happening of member.inbox.splice(0)) give(world, member, happening)
  give(world, member, { kind: 'tick' })
}

// The remaining functions model snapshot transfers. The world has no state records: a checkpoint is an index, and a
// snapshot stands for the committed entries up to it.

/** A snapshot transfer. With `isDelivered`, the receiver has the snapshot and has not reported the result yet. */
export interface SnapshotTransfer {
  readonly to: NodeId
  readonly snapshot: SnapshotMeta
  readonly senderTerm: Term
  readonly dueAt: number
  isDelivered: boolean
}

/** Sends the last checkpoint, whether or not the core asked for it. */
export function beginTransfer(world: World, member: Member, to: NodeId, latencyMs: number): void {
  dropTransfers(member, (each) => each.to === to)
  const index = member.disk.checkpoint
  if (index === null || index === 0 || !member.isUp) return
  const { currentTerm: senderTerm } = member.state
  const dueAt = world.now + latencyMs
  member.transfers.push({ to, snapshot: snapshotOf(world, index), senderTerm, dueAt, isDelivered: false })
}

export function dropTransfers(member: Member, isForgotten: (transfer: SnapshotTransfer) => boolean): void {
  const kept = member.transfers.filter((transfer) => !isForgotten(transfer))
  member.transfers.splice(0, member.transfers.length, ...kept)
}

/** The description of a checkpoint of committed entries. */
export function snapshotOf({ history }: World, index: Index): SnapshotMeta {
  assert(index > 0 && index <= history.committed.length, () => `a snapshot of ${index}, which is not committed`)
  return snapshotAt(history.committedLog, index, history.initialMembers)
}
