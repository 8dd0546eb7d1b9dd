// Which votes and entries are on disk, and which messages must wait for them (DESIGN 3).
//
// Every write that the core asks for has a number, and writes complete in order. For each entry that is not durable yet
// we remember the *last* write that put it into the log. A completed write makes durable only the prefix whose last
// writers have all completed. A tail may be replaced while its write is under way, and restored by a later leader. The
// completion of the older write then does not make it durable (H29).
//
// A node sends no message of a term before that term and its vote are on disk: `send` names the write to wait for, so
// no caller can forget it (B01). The same goes for a new start of the log that may make it a voter: the others count on
// a disk that says so, and it must not have forgotten that after a crash (H28).
import { assert } from '../base/assert.ts'
import { asIndex, asWriteNumber } from '../base/ids.ts'
import type { Index, WriteNumber, NodeId } from '../base/ids.ts'
import type { Effect } from './effect.ts'
import type { Entry, SnapshotMeta } from './entry.ts'
import type { Message } from './message.ts'
import type { RaftState } from './state.ts'

export interface Durability {
  lastWrite: WriteNumber
  doneWrite: WriteNumber
  /** The newest write that messages wait for. */
  awaitedWrite: WriteNumber
  /** Up to here the log on disk equals the log in memory. */
  durableIndex: Index
  /** Last writers of the entries above `durableIndex`, ascending in both fields. */
  readonly unsynced: WrittenSpan[]
  /** Writes that are not complete, oldest first. */
  readonly underWay: { readonly writeNumber: WriteNumber; readonly since: number }[]
}

/** The entries from `firstIndex` up to the next span, or to the end of the log, were last written by `writeNumber`. */
interface WrittenSpan {
  readonly firstIndex: Index
  readonly writeNumber: WriteNumber
}

export function createDurability(durableIndex: Index): Durability {
  return {
    lastWrite: asWriteNumber(0),
    doneWrite: asWriteNumber(0),
    awaitedWrite: asWriteNumber(0),
    durableIndex,
    unsynced: [],
    underWay: [],
  }
}

/** Stores term and vote as they are now. */
export function persistHardState(state: RaftState, effects: Effect[]): WriteNumber {
  const writeNumber = beginWrite(state)
  state.durability.awaitedWrite = writeNumber
  const hardState = { currentTerm: state.currentTerm, votedFor: state.votedFor }
  effects.push({ kind: 'persist', writeNumber, hardState, truncateFrom: null, entries: [], trimTo: null })
  return writeNumber
}

/** Stores `entries`, which were just put at the end of the log. On disk they replace everything from their first index on. */
export function persistEntries(
  state: RaftState,
  effects: Effect[],
  write: { entries: readonly Entry[]; replaced: boolean },
): void {
  const first = write.entries[0]
  assert(first !== undefined, 'a write of entries has entries')
  const { durability } = state
  const writeNumber = beginWrite(state)
  while ((durability.unsynced.at(-1)?.firstIndex ?? -1) >= first.index) durability.unsynced.pop()
  durability.unsynced.push({ firstIndex: first.index, writeNumber })
  // Replaced entries are no longer durable, even though the old ones are still on disk.
  if (first.index <= durability.durableIndex) durability.durableIndex = asIndex(first.index - 1)
  effects.push({
    kind: 'persist',
    writeNumber,
    hardState: null,
    truncateFrom: write.replaced ? first.index : null,
    entries: write.entries,
    trimTo: null,
  })
}

/** Stores that the log now starts after `trimTo`, an entry that is already durable. */
export function persistTrim(state: RaftState, effects: Effect[], trimTo: Index): void {
  const writeNumber = beginWrite(state)
  // The entry that names our disk may be among those that go, before we have stored that it made us a voter.
  if (state.storingVoterSince !== null) state.durability.awaitedWrite = writeNumber
  effects.push({ kind: 'persist', writeNumber, hardState: null, truncateFrom: null, entries: [], trimTo })
}

/** Stores a log that starts at a snapshot. Until this write completes, disk and memory agree only up to `sameUpTo`. */
export function persistSnapshot(
  state: RaftState,
  effects: Effect[],
  install: { snapshot: SnapshotMeta; keepsTail: boolean; sameUpTo: Index },
): void {
  const { durability } = state
  const { snapshot, keepsTail, sameUpTo } = install
  const writeNumber = beginWrite(state)
  durability.awaitedWrite = writeNumber
  durability.durableIndex = asIndex(Math.min(durability.durableIndex, sameUpTo))
  if (durability.durableIndex < snapshot.index) {
    // Every write under way was requested before this one, so when this one completes, all that is left of the log is durable.
    durability.unsynced.splice(0, Infinity, { firstIndex: asIndex(durability.durableIndex + 1), writeNumber })
  }
  effects.push({ kind: 'installSnapshot', writeNumber, snapshot, keepsTail })
}

/** The write `writeNumber`, and every write before it, is durable. */
export function writeCompleted(state: RaftState, writeNumber: WriteNumber): void {
  const { durability } = state
  assert(
    writeNumber > durability.doneWrite && writeNumber <= durability.lastWrite,
    () => `write ${writeNumber} completed after ${durability.doneWrite}`,
  )
  durability.doneWrite = writeNumber
  while ((durability.underWay[0]?.writeNumber ?? Infinity) <= writeNumber) durability.underWay.shift()
  while ((durability.unsynced[0]?.writeNumber ?? Infinity) <= writeNumber) {
    durability.unsynced.shift()
    const next = durability.unsynced[0]
    durability.durableIndex = next === undefined ? state.log.lastIndex : asIndex(next.firstIndex - 1)
  }
}

/** How long the oldest write has been under way, in milliseconds; 0 when there is none. */
export function writeUnderWayMs(state: RaftState): number {
  const oldest = state.durability.underWay[0]
  return oldest === undefined ? 0 : state.now - oldest.since
}

/** Sends `message` in the current term, but not before this term, our vote in it and our being a voter are on disk. */
export function send(state: RaftState, effects: Effect[], to: NodeId, message: Message): void {
  const { awaitedWrite, doneWrite } = state.durability
  // A lost disk took its votes with it, so only a member that knows it is a voter may speak as one (H28).
  effects.push({
    kind: 'send',
    to,
    voter: state.voterProof,
    message,
    after: awaitedWrite > doneWrite ? awaitedWrite : null,
  })
}

function beginWrite(state: RaftState): WriteNumber {
  const { durability } = state
  durability.lastWrite = asWriteNumber(durability.lastWrite + 1)
  durability.underWay.push({ writeNumber: durability.lastWrite, since: state.now })
  return durability.lastWrite
}
