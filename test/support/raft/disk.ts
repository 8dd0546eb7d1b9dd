// A member's disk in the world of Raft cores: a queue of writes that complete in order, and what survives a crash. As
// in the real shell, a write includes everything queued by then, and becomes durable as a whole.
import { asDiskId, asIndex, asTerm } from '../../../src/base/ids.ts'
import type { DiskId, Index, WriteNumber, NodeId, Term } from '../../../src/base/ids.ts'
import type { InstallSnapshot, Persist } from '../../../src/raft/effect.ts'
import type { Configuration, Entry, HardState } from '../../../src/raft/entry.ts'
import type { RaftOptions } from '../../../src/raft/options.ts'
import { createRaft } from '../../../src/raft/start.ts'
import type { RaftState } from '../../../src/raft/state.ts'
import { createImage, installedImage, snapshotAt, storedLogOf, writeImage } from './log-image.ts'
import type { LogImage, PrefixNames } from './log-image.ts'
import { precondition } from '../harness-error.ts'

/** The contents of a disk. */
interface Contents {
  readonly diskId: DiskId
  readonly voterSince: Index | null
  readonly checkpoint: Index | null
  readonly hardState: HardState
  readonly log: LogImage
  readonly everDurable: ReadonlySet<number>
}

export interface Disk {
  diskId: DiskId
  /** The contents of the member's earlier disks, in the order in which they were removed. */
  readonly lost: Contents[]
  /** The stored index of the entry that made this disk a voter; null if it is not one. */
  voterSince: Index | null
  /** Index of the checkpoint; 0 if there is none yet, null if it was lost. */
  checkpoint: Index | null
  hardState: HardState
  log: LogImage
  /** Names of all prefixes that were ever durable here. */
  readonly everDurable: Set<number>
  /** Requested writes that are not durable yet, oldest first. */
  readonly queue: Write[]
  /** How many writes of the queue are in progress, and when they complete; null if none are. */
  writing: { readonly count: number; readonly dueAt: number } | null
  /** How long a write takes; null means that it hangs until a test completes it. */
  latencyMs: number | null
}

/** A snapshot install takes its entries from the committed log. */
export type Write = Persist | { readonly install: InstallSnapshot; readonly committed: LogImage }

export interface InitialContents {
  readonly term: Term
  readonly votedFor: NodeId | null
  readonly entries: readonly Entry[]
}

export function createDisk(
  names: PrefixNames,
  diskId: DiskId,
  stored: InitialContents,
  latencyMs: number | null,
): Disk {
  const log = createImage(names, stored.entries)
  return {
    diskId,
    lost: [],
    voterSince: asIndex(0),
    checkpoint: asIndex(0),
    hardState: { currentTerm: stored.term, votedFor: stored.votedFor },
    log,
    everDurable: new Set(log.prefixes),
    queue: [],
    writing: null,
    latencyMs,
  }
}

/** Starts a write of everything queued, unless one is in progress or the disk hangs. */
export function startWriting(disk: Disk, now: number): void {
  if (disk.writing !== null || disk.queue.length === 0 || disk.latencyMs === null) return
  disk.writing = { count: disk.queue.length, dueAt: now + disk.latencyMs }
}

/** Makes the `count` oldest writes durable. Returns the number of the last one; null if nothing was written. */
export function completeWrites(disk: Disk, names: PrefixNames, count: number): WriteNumber | null {
  precondition(count <= disk.queue.length, 'only requested writes complete')
  disk.writing = null
  let writeNumber: WriteNumber | null = null
  for (const write of disk.queue.splice(0, count)) {
    if ('install' in write) {
      const { install, committed } = write
      const { index } = install.snapshot
      disk.log = installedImage(disk.log, committed, { index, keepsTail: install.keepsTail })
      disk.checkpoint = index
      for (const prefix of disk.log.prefixes) disk.everDurable.add(prefix)
      writeNumber = install.writeNumber
    } else {
      if (write.hardState !== null) disk.hardState = write.hardState
      writeImage(disk.log, names, write)
      for (const entry of write.entries) disk.everDurable.add(disk.log.prefixes[entry.index - 1] ?? 0)
      writeNumber = write.writeNumber
    }
  }
  return writeNumber
}

/** Replaces the disk by an empty one, which is not a voter yet. */
export function wipeDisk(disk: Disk, node: NodeId): void {
  mount(disk, {
    diskId: asDiskId(`${node}.${disk.lost.length + 2}`),
    voterSince: null,
    checkpoint: asIndex(0),
    hardState: { currentTerm: asTerm(0), votedFor: null },
    log: createImage(new Map(), []),
    everDurable: new Set(),
  })
}

/** Puts back the disk that was removed first, as it was. The present one is kept in its place. */
export function remountDisk(disk: Disk): void {
  const former = disk.lost.shift()
  precondition(former !== undefined, 'it has had another disk')
  mount(disk, former)
}

function mount(disk: Disk, { everDurable, ...contents }: Contents): void {
  const { diskId, voterSince, checkpoint, hardState, log } = disk
  disk.lost.push({ diskId, voterSince, checkpoint, hardState, log, everDurable: new Set(disk.everDurable) })
  Object.assign(disk, contents)
  disk.everDurable.clear()
  for (const prefix of everDurable) disk.everDurable.add(prefix)
}

/** The core of a process that starts with this disk. */
export function loadCore(
  { id, random, disk }: { id: NodeId; random: () => number; disk: Disk },
  { initialMembers, options, now }: { initialMembers: Configuration; options: RaftOptions; now: number },
): RaftState {
  const { diskId, voterSince, checkpoint, log, hardState } = disk
  const stored = { hardState, ...storedLogOf(log) }
  // Lost records can be rebuilt as long as the log starts at its first entry.
  const hasState = checkpoint !== null || log.start === 0
  const applied = checkpoint ?? log.start
  const { configuration } = snapshotAt(log, applied, initialMembers)
  return createRaft({ self: id, options, now, random, stored, diskId, voterSince, applied, configuration, hasState })
}
