// A single Raft core for unit tests: n1 of a cluster whose other members are played by the test. A test brings it into
// a state by inputs that can really occur, then gives it one input and compares the effects, printed as short lines.
// `checkState` runs after every input.
import { asClusterTime, asDiskId, asIndex, asNodeId, asTerm } from '../../../src/base/ids.ts'
import type { Index, WriteNumber, NodeId } from '../../../src/base/ids.ts'
import type { Effect } from '../../../src/raft/effect.ts'
import type { Configuration, Entry } from '../../../src/raft/entry.ts'
import type { Input } from '../../../src/raft/input.ts'
import { checkState } from '../../../src/raft/invariants.ts'
import type {
  AppendAccepted,
  AppendEntries,
  AppendRejected,
  Message,
  PreVote,
  PreVoteResponse,
  RequestVote,
  RequestVoteResponse,
} from '../../../src/raft/message.ts'
import { createRaft } from '../../../src/raft/start.ts'
import { defaultRaftOptions } from '../../../src/raft/options.ts'
import type { RaftState } from '../../../src/raft/state.ts'
import type { RaftOptions } from '../../../src/raft/options.ts'
import { step } from '../../../src/raft/step.ts'
import { bootstrappedWith } from './bootstrap.ts'
import { printEffect, printMessage } from './print.ts'
import { createImage, storedLogOf } from './log-image.ts'
import type { UntimedInput } from './world.ts'

export interface Core {
  readonly state: RaftState
  now: number
  /** The newest requested write. */
  lastWrite: WriteNumber | null
}

export interface Start {
  readonly members?: number
  readonly term?: number
  readonly votedFor?: string
  /** Terms of the entries on its disk, after `start` if that is given. */
  readonly log?: readonly number[]
  /** Index and term at which its log and its checkpoint start. */
  readonly start?: readonly [index: number, term: number]
  /** The entry that made its disk a voter, as stored there; null if it is none. */
  readonly voterSince?: Index | null
  readonly hasState?: boolean
  /** The core's own disk, and any members' current disks that differ from their initial ones. */
  readonly disk?: string
  readonly currentDisk?: Readonly<Record<string, string>>
  readonly options?: Partial<RaftOptions>
  readonly random?: () => number
}

/** Starts n1 with the given disk contents. Its election timeout is 500 ms unless `random` changes that. */
export function startCore({
  members = 3,
  term = 0,
  votedFor,
  log = [],
  start = [0, 0],
  voterSince = asIndex(0),
  hasState = true,
  disk = 'n1.1',
  currentDisk = {},
  options = {},
  random = () => 0,
}: Start = {}): Core {
  const hardState = { currentTerm: asTerm(term), votedFor: votedFor === undefined ? null : asNodeId(votedFor) }
  const ids = Array.from({ length: members }, (_, position) => asNodeId(`n${position + 1}`))
  const trimmed = Array.from({ length: start[0] }, () => start[1])
  const image = createImage(new Map(), entriesFrom(1, [...trimmed, ...log]))
  image.start = asIndex(start[0])
  const stored = { ...storedLogOf(image), hardState }
  const setup = {
    self: asNodeId('n1'),
    options: { ...defaultRaftOptions, notifyCommit: 'always' as const, ...options },
    random,
    now: 0,
    stored,
    applied: image.start,
    diskId: asDiskId(disk),
    configuration: bootstrappedWith(ids, currentDisk),
    voterSince,
    hasState,
  }
  return { state: createRaft(setup), now: 0, lastWrite: null }
}

/** Entries with the given terms, starting at `index`. */
export function entriesFrom(index: number, terms: readonly number[], payload = ''): Entry[] {
  return terms.map((term, position) => {
    const bytes = new Uint8Array(Buffer.from(payload, 'latin1'))
    return { index: asIndex(index + position), term: asTerm(term), time: asClusterTime(0), payload: bytes }
  })
}

/** One input at the core's current time. */
export function give(core: Core, happening: UntimedInput): readonly Effect[] {
  const effects = step(core.state, { ...happening, now: core.now } as Input)
  checkState(core.state)
  for (const effect of effects) if ('writeNumber' in effect) core.lastWrite = effect.writeNumber
  return effects
}

/** Delivers a message from the initial disk of `from`, from another disk (`voter`), or from a non-voter (null). */
export function receive(
  core: Core,
  from: string,
  message: Message,
  voter: string | null = `${from}.1`,
  since = core.state.log.lastIndex,
): readonly Effect[] {
  const voterProof = voter === null ? null : { disk: asDiskId(voter), since }
  return give(core, { kind: 'message', from: asNodeId(from), voter: voterProof, message })
}

/** Ends the turn `ms` later. */
export function tickAfter(core: Core, ms: number): readonly Effect[] {
  core.now += ms
  return give(core, { kind: 'tick' })
}

/** Delivers a snapshot that ends at the given entry, with the given configuration or current disks. */
export function receiveSnapshot(
  core: Core,
  [index, term]: readonly [index: number, term: number],
  given: { senderTerm?: number; configuration?: Configuration; currentDisk?: Readonly<Record<string, string>> } = {},
): readonly Effect[] {
  const { currentDisk = {}, senderTerm = core.state.currentTerm } = given
  const { configuration = bootstrappedWith(core.state.members, currentDisk) } = given
  const snapshot = { index: asIndex(index), term: asTerm(term), time: asClusterTime(0), configuration }
  return give(core, { kind: 'snapshotReceived', snapshot, senderTerm: asTerm(senderTerm) })
}

/** All writes requested so far become durable. */
export function persistAll(core: Core): readonly Effect[] {
  const { lastWrite } = core
  return lastWrite === null || lastWrite === core.state.durability.doneWrite
    ? []
    : give(core, { kind: 'persisted', writeNumber: lastWrite })
}

export function propose(core: Core, payload: string, exempt = false): readonly Effect[] {
  return give(core, { kind: 'propose', payload: new Uint8Array(Buffer.from(payload, 'latin1')), note: null, exempt })
}

// ---- reaching a role in the regular way

export function becomeFollowerOf(core: Core, leader: string, term: number): void {
  receive(core, leader, append({ term, round: 1 }))
  persistAll(core)
}

export function becomePreCandidate(core: Core): void {
  tickAfter(core, 1000)
}

export function becomeCandidate(core: Core): void {
  becomePreCandidate(core)
  const term = core.state.currentTerm + 1
  for (const peer of majorityOfPeers(core)) {
    receive(core, peer, preVoteResponse({ term, preVoteRound: core.state.preVoteRound, granted: true }))
  }
}

/**
 * Makes n1 the leader of the next term. Its own writes are durable, and its first round is sent but not acknowledged.
 */
export function becomeLeader(core: Core): readonly Effect[] {
  becomeCandidate(core)
  persistAll(core)
  for (const peer of majorityOfPeers(core)) {
    receive(core, peer, requestVoteResponse({ term: core.state.currentTerm, granted: true }))
  }
  persistAll(core)
  return tickAfter(core, 0)
}

/** Just enough peers for a majority together with n1. */
export function majorityOfPeers({ state }: Core): NodeId[] {
  return state.members.slice(1, Math.floor(state.members.length / 2) + 1)
}

/** The role, narrowed to `kind`. Throws if n1 has another one. */
export function roleOf<Kind extends RaftState['role']['kind']>(
  { state }: Core,
  kind: Kind,
): Extract<RaftState['role'], { kind: Kind }> {
  if (state.role.kind !== kind) throw new Error(`n1 is ${state.role.kind}, not ${kind}`)
  return state.role as Extract<RaftState['role'], { kind: Kind }>
}

// ---- messages

export function append(given: {
  term: number
  round?: number
  after?: readonly [index: number, term: number]
  entries?: readonly Entry[]
  commit?: number
}): AppendEntries {
  const [prevLogIndex, prevLogTerm] = given.after ?? [0, 0]
  return {
    kind: 'appendEntries',
    term: asTerm(given.term),
    prevLogIndex: asIndex(prevLogIndex),
    prevLogTerm: asTerm(prevLogTerm),
    entries: given.entries ?? [],
    leaderCommit: asIndex(given.commit ?? 0),
    round: given.round ?? 1,
  }
}

export function accepted(given: { term: number; match: number; round?: number }): AppendAccepted {
  return { kind: 'appendAccepted', term: asTerm(given.term), round: given.round ?? 1, matchIndex: asIndex(given.match) }
}

export function rejected(given: {
  term: number
  at: number
  hint: readonly [number, number]
  round?: number
}): AppendRejected {
  const [hintIndex, hintTerm] = given.hint
  return {
    kind: 'appendRejected',
    term: asTerm(given.term),
    round: given.round ?? 1,
    rejectedIndex: asIndex(given.at),
    hintIndex: asIndex(hintIndex),
    hintTerm: asTerm(hintTerm),
  }
}

export function preVote(given: { term: number; last?: readonly [number, number]; preVoteRound?: number }): PreVote {
  const [lastLogIndex, lastLogTerm] = given.last ?? [0, 0]
  const last = { lastLogIndex: asIndex(lastLogIndex), lastLogTerm: asTerm(lastLogTerm) }
  return { kind: 'preVote', term: asTerm(given.term), preVoteRound: given.preVoteRound ?? 1, ...last }
}

export function preVoteResponse(given: { term: number; preVoteRound: number; granted: boolean }): PreVoteResponse {
  return { kind: 'preVoteResponse', ...given, term: asTerm(given.term) }
}

export function requestVote(given: {
  term: number
  last?: readonly [number, number]
  transfer?: boolean
}): RequestVote {
  const [lastLogIndex, lastLogTerm] = given.last ?? [0, 0]
  const last = { lastLogIndex: asIndex(lastLogIndex), lastLogTerm: asTerm(lastLogTerm) }
  return { kind: 'requestVote', term: asTerm(given.term), ...last, transfer: given.transfer ?? false }
}

export function requestVoteResponse(given: { term: number; granted: boolean }): RequestVoteResponse {
  return { kind: 'requestVoteResponse', ...given, term: asTerm(given.term) }
}

// ---- effects as lines

/**
 * `-> n2 requestVote ...` for a message, `... (after write 3)` for one that waits for a write, and the wording of the
 * golden scripts for everything else.
 */
export function lines(effects: readonly Effect[]): string[] {
  return effects.map((effect) => {
    if (effect.kind !== 'send') return printEffect(effect)?.text ?? effect.kind
    return `-> ${effect.to} ${printMessage(effect.message)}${effect.after === null ? '' : ` (after write ${effect.after})`}`
  })
}

/** Only the messages. */
export function sent(effects: readonly Effect[]): string[] {
  return lines(effects.filter(({ kind }) => kind === 'send'))
}
