// Executes an event at one member with the real Raft core, handles the effects as a node would, and runs the
// single-member checks. A turn is one input followed by a tick. Disk reads complete within the turn.
import { assert, unreachable } from '../../../src/base/assert.ts'
import { asDiskId, asIndex, asWriteNumber, asTerm } from '../../../src/base/ids.ts'
import type { DiskId, Index, NodeId, Term } from '../../../src/base/ids.ts'
import type { Effect, InstallSnapshot, LoadEntries, Send } from '../../../src/raft/effect.ts'
import type { Entry } from '../../../src/raft/entry.ts'
import type { Input, MemberChange } from '../../../src/raft/input.ts'
import { checkState, checkTransition, summarize } from '../../../src/raft/invariants.ts'
import type { RaftState } from '../../../src/raft/state.ts'
import { bootstrappedWith } from '../../support/raft/bootstrap.ts'
import { snapshotAt } from '../../support/raft/log-image.ts'
import type { UntimedInput } from '../../support/raft/world.ts'
import { checkApplied, checkMemory, checkSent, checkStored } from './member-checks.ts'
import { drawnTimeoutMs, emptyDisk, imageOf, logOf, options, normalized, started, written } from './member.ts'
import type { Disk, Member, HeldEnvelope, Envelope, Write } from './member.ts'
import { allMembers, renamed, self, unchanged } from './symmetry.ts'

/** `step`, or a broken version of it in tests. */
export type Core = (state: RaftState, input: Input) => readonly Effect[]

export type MemberEvent =
  | Delivery
  /** The oldest writes become durable together. */
  | { readonly kind: 'stores'; readonly count: number; readonly endsTurn: boolean }
  /** A follower or candidate campaigns; a leader finds that it has lost contact with its followers. */
  | { readonly kind: 'timesOut' }
  | { readonly kind: 'storesThatItCounts' | 'ticks' | 'beats' | 'proposes' | 'reads' | 'trims' | 'givesTransferUp' }
  | { readonly kind: 'handsOver'; readonly to: NodeId }
  | { readonly kind: 'replaces'; readonly member: NodeId; readonly diskId: DiskId }
  | { readonly kind: 'changes'; readonly change: MemberChange }
  /** The process crashes after `durable` of its pending writes have completed, and restarts. */
  | { readonly kind: 'restarts'; readonly durable: number }
  /** The member restarts with an empty disk, or with the first disk that it lost. */
  | { readonly kind: 'losesItsDisk' | 'getsADiskBack' }
  /** The member reconnects to a peer, because the connection broke or the peer restarted. */
  | { readonly kind: 'meets'; readonly peer: NodeId; readonly restarted: boolean }

/** A message arrives from another member. `isLate`: it arrives after the receiver's leader stickiness has lapsed. */
export interface Delivery extends Omit<Envelope, 'to'> {
  readonly kind: 'hears'
  readonly from: NodeId
  readonly isLate: boolean
  readonly endsTurn: boolean
}

/**
 * `timeoutMs` exceeds the drawn election timeout, but is too short for the disk to count as slow. `quorumLostMs`
 * exceeds any election timeout. `notStickyMs` ends a follower's leader stickiness without triggering an election.
 */
const timeoutMs = drawnTimeoutMs + 50
const quorumLostMs = options.electionTimeoutMaxMs + 100
const notStickyMs = options.electionTimeoutMinMs + 100

export interface TurnResult {
  readonly member: Member
  readonly sent: readonly Envelope[]
}

/** Returns the member after the event, and what it sends. With `instant`, writes complete within the turn. */
export function runEvent(
  member: Member,
  event: MemberEvent,
  shell: { core: Core; writes: 'slow' | 'instant' },
): TurnResult {
  const { disk, lost, queue } = member
  switch (event.kind) {
    case 'restarts':
      return { member: started({ ...member, disk: queue.slice(0, event.durable).reduce(written, disk) }), sent: [] }
    case 'losesItsDisk': {
      const empty = emptyDisk(asDiskId(`${self}.${lost.length + 2}`), null)
      return { member: started({ ...member, disk: empty, lost: [...lost, disk] }), sent: [] }
    }
    case 'getsADiskBack': {
      const [former, ...others] = lost
      assert(former !== undefined, 'it had another disk before')
      return { member: started({ ...member, disk: former, lost: [...others, disk] }), sent: [] }
    }
    default: {
      const turn = new Turn(member, shell.core)
      turn.take(event)
      if (shell.writes === 'instant') turn.storeAll()
      return { member: turn.finish(), sent: turn.sent }
    }
  }
}

type TurnEvent = Exclude<MemberEvent, { kind: 'restarts' | 'losesItsDisk' | 'getsADiskBack' }>

class Turn {
  readonly sent: Envelope[] = []
  /** Whether a tick follows this input. If false, another input comes first. */
  #endsTurn = true
  readonly #core: Core
  readonly #state: RaftState
  #disk: Disk
  #queue: readonly Write[]
  #outbox: readonly HeldEnvelope[]
  #readAt: Index | null
  /** The entries of the snapshot that arrived in this turn, and its sender. */
  #snapshot: { readonly from: NodeId; readonly entries: readonly Entry[] } | null = null
  readonly #before: Member

  constructor(member: Member, core: Core) {
    this.#core = core
    this.#before = member
    this.#state = renamed(member.state, unchanged)
    this.#disk = member.disk
    this.#queue = member.queue
    this.#outbox = member.outbox
    this.#readAt = member.readAt
  }

  finish(): Member {
    const { role, currentTerm } = this.#state
    const { lost, led } = this.#before
    return normalized({
      state: this.#state,
      disk: this.#disk,
      lost,
      queue: this.#queue,
      outbox: this.#outbox,
      led: role.kind === 'leader' && !led.includes(currentTerm) ? [...led, currentTerm] : led,
      readAt: this.#readAt,
    })
  }

  take(event: TurnEvent): void {
    if ('endsTurn' in event) this.#endsTurn = event.endsTurn
    switch (event.kind) {
      case 'hears':
        if (event.entries !== undefined) this.#snapshot = { from: event.from, entries: event.entries }
        return this.#feed(event.happening, event.isLate ? notStickyMs : 0)
      case 'stores':
        return this.#store(event.count)
      case 'storesThatItCounts':
        this.#disk = { ...this.#disk, voterSince: this.#state.storingVoterSince }
        return this.#feed({ kind: 'voterSinceStored' })
      case 'timesOut':
        return this.#passTimeout()
      case 'ticks':
        return this.#feed({ kind: 'tick' }, 0)
      case 'beats':
        if (this.#state.role.kind === 'leader') this.#state.role.heartbeatDueAt = 0
        return this.#feed({ kind: 'tick' })
      case 'givesTransferUp':
        return this.#feed({ kind: 'tick' }, options.electionTimeoutMaxMs)
      case 'proposes':
        return this.#feed({ kind: 'propose', payload: Uint8Array.of(120), note: null, exempt: false })
      case 'reads':
        return this.#feed({ kind: 'read', id: 1 })
      case 'trims': {
        const upTo = this.#state.appliedIndex
        this.#disk = { ...this.#disk, checkpoint: upTo }
        return this.#feed({ kind: 'trimLog', upTo })
      }
      case 'handsOver':
        return this.#feed({ kind: 'transferLeadership', to: event.to })
      case 'replaces':
        return this.#feed({ kind: 'replaceMember', member: event.member, diskId: event.diskId })
      case 'changes':
        return this.#feed({ kind: 'changeMembers', change: event.change, addresses: new Map() })
      case 'meets':
        if (event.restarted) this.#step({ kind: 'peerGone', peer: event.peer }, 0)
        return this.#feed({ kind: 'peerConnected', peer: event.peer, restarted: event.restarted })
      default:
        return unreachable(event)
    }
  }

  storeAll(): void {
    while (this.#queue.length > 0) this.#store(this.#queue.length)
  }

  /** Feeds an input to the core, followed by the tick that ends the turn. */
  #feed(happening: UntimedInput, now = 0): void {
    if (happening.kind !== 'tick') this.#step(happening, now)
    if (this.#endsTurn) this.#step({ kind: 'tick' }, now)
  }

  /**
   * Advances time past the timeout. Pre-votes are granted immediately instead of being sent, because safety must not
   * depend on them.
   */
  #passTimeout(): void {
    const state = this.#state
    this.#feed({ kind: 'tick' }, state.role.kind === 'leader' ? quorumLostMs : timeoutMs)
    if (state.role.kind !== 'preCandidate') return
    const { preVoteRound } = state.role
    const message = {
      kind: 'preVoteResponse',
      term: asTerm(state.currentTerm + 1),
      preVoteRound,
      granted: true,
    } as const
    for (const { id: from, diskId: disk } of state.configuration)
      this.#feed({ kind: 'message', from, voter: { disk, since: state.log.lastIndex }, message }, timeoutMs)
  }

  #store(count: number): void {
    const done = this.#queue.slice(0, count)
    const writeNumber = done.at(-1)?.writeNumber ?? asWriteNumber(0)
    this.#queue = this.#queue.slice(count)
    for (const write of done) {
      const before = this.#disk
      this.#disk = written(before, write)
      checkStored(before, this.#disk)
      if (write.kind === 'install') this.#endSnapshot(write.from, asIndex(write.entries.length))
    }
    const free = this.#outbox.filter(({ after }) => after <= writeNumber)
    this.#outbox = this.#outbox.filter(({ after }) => after > writeNumber)
    for (const { after: _, ...word } of free) this.#emit(word)
    this.#feed({ kind: 'persisted', writeNumber })
  }

  #step(happening: UntimedInput, now: number): void {
    const state = this.#state
    const before = summarize(state)
    const effects = this.#core(state, { ...happening, now } as Input)
    checkTransition(before, summarize(state))
    checkState(state)
    const loads: LoadEntries[] = []
    for (const effect of effects) this.#carryOut(effect, loads)
    checkMemory(state, this.#disk, this.#log())
    for (const { load, from, to } of loads) {
      // A snapshot may have replaced the entries to be read.
      if (!state.loads.has(load)) continue
      const entries = this.#disk.entries.slice(from - 1, to)
      assert(from > this.#disk.start && entries.length > 0, `entry ${from} is read although it is not on the disk`)
      this.#step({ kind: 'entriesLoaded', load, entries }, now)
    }
  }

  #log(): readonly Entry[] {
    return logOf({ disk: this.#disk, queue: this.#queue })
  }

  #carryOut(effect: Effect, loads: LoadEntries[]): void {
    switch (effect.kind) {
      case 'persist':
        this.#queue = [...this.#queue, effect]
        return
      case 'send':
        return this.#send(effect)
      case 'apply':
        return checkApplied(this.#log(), effect)
      case 'loadEntries':
        loads.push(effect)
        return
      case 'readReady':
        this.#readAt = effect.index
        return
      case 'sendSnapshot':
        return this.#sendSnapshot(effect.to)
      case 'installSnapshot':
        return this.#install(effect)
      case 'ignoreSnapshot':
        assert(this.#snapshot !== null, 'a snapshot has arrived')
        return this.#endSnapshot(this.#snapshot.from, effect.snapshot.index)
      case 'roleChanged':
      case 'rejectProposal':
      case 'rejectRead':
      case 'rejectTransfer':
      case 'rejectReplacement':
      case 'rejectChange':
      // Nothing to do: the core's state already records the pending write.
      case 'storeVoterSince':
        return
      default:
        return unreachable(effect)
    }
  }

  #send({ to, voter, message, after }: Send): void {
    if (message.kind === 'preVote' || message.kind === 'preVoteResponse') return
    const word = { to, happening: { kind: 'message', from: self, voter, message } } as const
    if (after === null) this.#emit(word)
    else this.#outbox = [...this.#outbox, { ...word, after }]
  }

  #emit(word: Envelope): void {
    checkSent(this.#disk, word)
    this.sent.push(word)
  }

  #sendSnapshot(to: NodeId): void {
    const { checkpoint, entries } = this.#disk
    const snapshot = snapshotAt(imageOf(this.#disk), checkpoint, bootstrappedWith(allMembers))
    const senderTerm: Term = this.#state.currentTerm
    this.#emit({
      to,
      happening: { kind: 'snapshotReceived', snapshot, senderTerm },
      entries: entries.slice(0, checkpoint),
    })
  }

  #install({ writeNumber, keepsTail }: InstallSnapshot): void {
    assert(this.#snapshot !== null, 'a snapshot has arrived')
    this.#queue = [...this.#queue, { kind: 'install', writeNumber, keepsTail, ...this.#snapshot }]
  }

  #endSnapshot(to: NodeId, index: Index): void {
    this.sent.push({ to, happening: { kind: 'snapshotEnded', to: self, index } })
  }
}
