// The state of one model member: the Raft core, its disk, its pending writes, and the messages that wait for those
// writes. Members are immutable plain data, so equal ones can be interned; a turn (turn.ts) works on a copy.
// `normalized` removes irrelevant differences.
import { assert, unreachable } from '../../../src/base/assert.ts'
import { asIndex, asWriteNumber, asTerm } from '../../../src/base/ids.ts'
import type { DiskId, Index, WriteNumber, NodeId, Term } from '../../../src/base/ids.ts'
import type { Persist } from '../../../src/raft/effect.ts'
import type { Entry, HardState } from '../../../src/raft/entry.ts'
import { checkState } from '../../../src/raft/invariants.ts'
import { createRaft } from '../../../src/raft/start.ts'
import { defaultRaftOptions } from '../../../src/raft/options.ts'
import type { RaftState, Role } from '../../../src/raft/state.ts'
import type { RaftOptions } from '../../../src/raft/options.ts'
import { bootstrappedWith } from '../../support/raft/bootstrap.ts'
import { snapshotAt, storedLogOf } from '../../support/raft/log-image.ts'
import type { LogImage } from '../../support/raft/log-image.ts'
import type { UntimedInput } from '../../support/raft/world.ts'
import { allMembers, self } from './symmetry.ts'

export interface Member {
  readonly state: RaftState
  readonly disk: Disk
  /** Its earlier disks, in the order in which they were lost. */
  readonly lost: readonly Disk[]
  /** Writes that are not durable yet, oldest first. */
  readonly queue: readonly Write[]
  /** Messages that wait for a write, in order for each receiver. */
  readonly outbox: readonly HeldEnvelope[]
  /** All terms in which this member was leader, across restarts. */
  readonly led: readonly Term[]
  /** The read index of its confirmed read; null if it has no read or the read is unconfirmed. */
  readonly readAt: Index | null
}

/** The state that survives a crash. */
export interface Disk {
  readonly diskId: DiskId
  /** The log index from which this disk is known to count toward quorums. */
  readonly voterSince: Index | null
  readonly hardState: HardState
  /** The log, including compacted entries, which only the invariant checks may read. */
  readonly entries: readonly Entry[]
  readonly start: Index
  /** The last entry in the checkpoint; 0 if there is none. */
  readonly checkpoint: Index
}

export type Write = Persist | Install

/** A snapshot that replaces the log up to its last entry. */
export interface Install {
  readonly kind: 'install'
  readonly writeNumber: WriteNumber
  readonly from: NodeId
  readonly entries: readonly Entry[]
  readonly keepsTail: boolean
}

/** A message to another member, in the form of the input that the receiver will get. */
export interface Envelope {
  readonly to: NodeId
  readonly happening: UntimedInput
  /** The entries that a snapshot covers. */
  readonly entries?: readonly Entry[]
}

export interface HeldEnvelope extends Envelope {
  readonly after: WriteNumber
}

export const options: RaftOptions = { ...defaultRaftOptions, notifyCommit: 'always' }
/** A constant random source, which puts every timeout in the middle of its range. */
const random = (): number => 0.5
export const drawnTimeoutMs = (options.electionTimeoutMinMs + options.electionTimeoutMaxMs) / 2

export function emptyDisk(diskId: DiskId, voterSince: Index | null): Disk {
  const hardState = { currentTerm: asTerm(0), votedFor: null }
  return { diskId, voterSince, hardState, entries: [], start: asIndex(0), checkpoint: asIndex(0) }
}

/** Returns the member as it is after a restart from its disk. */
export function started({ disk, lost, led }: Pick<Member, 'disk' | 'lost' | 'led'>): Member {
  const image = imageOf(disk)
  const state = createRaft({
    self,
    options,
    random,
    now: 0,
    stored: { ...storedLogOf(image), hardState: disk.hardState },
    applied: disk.checkpoint,
    configuration: snapshotAt(image, disk.checkpoint, bootstrappedWith(allMembers)).configuration,
    diskId: disk.diskId,
    voterSince: disk.voterSince,
    hasState: true,
  })
  checkState(state)
  return normalized({ state, disk, lost, queue: [], outbox: [], led, readAt: null })
}

export function imageOf({ entries, start }: Disk): LogImage {
  return { entries: [...entries], prefixes: [], start }
}

/** The member's whole log, as the disk will hold it after all writes. */
export function logOf({ disk, queue }: Pick<Member, 'disk' | 'queue'>): readonly Entry[] {
  return queue.reduce(written, disk).entries
}

/** The disk after a write. */
export function written(disk: Disk, write: Write): Disk {
  if (write.kind === 'install') {
    const { entries, keepsTail } = write
    const tail = keepsTail ? disk.entries.slice(entries.length) : []
    const start = asIndex(entries.length)
    return { ...disk, entries: [...entries, ...tail], start, checkpoint: start }
  }
  const { hardState, truncateFrom, entries, trimTo } = write
  const kept = truncateFrom === null ? disk.entries : disk.entries.slice(0, truncateFrom - 1)
  assert((entries[0]?.index ?? kept.length + 1) === kept.length + 1, 'entries are appended without a gap')
  return {
    ...disk,
    hardState: hardState ?? disk.hardState,
    entries: entries.length === 0 ? kept : [...kept, ...entries],
    start: trimTo ?? disk.start,
  }
}

/**
 * Normalizes a member so that equivalent states compare equal. Timeouts are explicit transitions, so all clocks are
 * reset to 0 with every deadline in the future. Writes are renumbered from the last completed one, and unordered
 * collections are sorted.
 */
export function normalized({ state, queue, outbox, ...rest }: Member): Member {
  const { durability } = state
  const { doneWrite } = durability
  const since = (writeNumber: WriteNumber): WriteNumber => asWriteNumber(Math.max(0, writeNumber - doneWrite))
  return {
    ...rest,
    state: {
      ...state,
      members: state.members.toSorted(),
      voters: state.voters.toSorted(),
      now: 0,
      preVoteRound: 0,
      nextLoad: 1,
      durability: {
        lastWrite: since(durability.lastWrite),
        doneWrite: asWriteNumber(0),
        awaitedWrite: since(durability.awaitedWrite),
        durableIndex: durability.durableIndex,
        unsynced: durability.unsynced.map(({ firstIndex, writeNumber }) => ({
          firstIndex,
          writeNumber: since(writeNumber),
        })),
        inFlight: durability.inFlight.map(({ writeNumber }) => ({ writeNumber: since(writeNumber), since: 0 })),
      },
      role: timeless(state.role, since),
    },
    queue: queue.map((write) => ({ ...write, writeNumber: since(write.writeNumber) })),
    outbox: outbox
      .map((word) => ({ ...word, after: since(word.after) }))
      .sort((a, b) => allMembers.indexOf(a.to) - allMembers.indexOf(b.to)),
  }
}

function timeless(role: Role, since: (writeNumber: WriteNumber) => WriteNumber): Role {
  const electionDeadline = drawnTimeoutMs
  const retryFastUntil = -Infinity
  switch (role.kind) {
    case 'follower':
      return { ...role, leaderHeardAt: role.leader === null ? -Infinity : 0, electionDeadline, retryFastUntil }
    case 'preCandidate':
      return { ...role, preVoteRound: 0, electionDeadline, retryFastUntil }
    case 'candidate': {
      const grantedBy = new Set([...role.grantedBy].sort())
      return { ...role, grantedBy, voteWrite: since(role.voteWrite), electionDeadline, retryFastUntil }
    }
    case 'leader': {
      const { progress, rounds, transfer } = role
      return {
        ...role,
        progress: new Map([...progress].map(([id, each]) => [id, { ...each, contactAt: 0 }])),
        clock: { time: 0, steppedAt: 0, limit: 0 },
        rounds: { current: rounds.current, startedAt: Array.from({ length: rounds.current }, () => 0) },
        transfer: transfer === null ? null : { ...transfer, deadline: options.electionTimeoutMaxMs },
        heartbeatDueAt: Infinity,
        nextOfferAt: -Infinity,
      }
    }
    default:
      return unreachable(role)
  }
}
