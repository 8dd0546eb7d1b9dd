// Logs at the cluster version that has a journal, and the files that a power cut leaves of a journal.
import { join } from 'node:path'
import type { Test } from 'tap'
import type { ClusterVersion } from '../../../src/base/ids.ts'
import type { Entry } from '../../../src/raft/entry.ts'
import { journalSince, sectorBytes } from '../../../src/storage/journal-format.ts'
import { openLevelLogStore } from '../../../src/storage/level-log-store.ts'
import { LogFiles } from '../../../src/storage/log-files.ts'
import type { LogBatch, LogStore } from '../../../src/storage/log-store.ts'
import { temporaryDirectory } from '../../support/temporary-directory.ts'
import { someEntry, someHardState, someMeta, write } from './builders.ts'

/** The first batch of a log, whose entry 1 upgrades the cluster version. */
export function firstBatch(version: ClusterVersion = journalSince): Partial<LogBatch> {
  const upgrade: Entry = { ...someEntry({ index: 1 }), note: { kind: 'versionRaised', version } }
  return { meta: someMeta, hardState: someHardState(1), entries: [upgrade] }
}

/** Appends one entry at a time. */
export async function append(store: LogStore, range: { from: number; to: number; bytes?: number }): Promise<void> {
  for (let index = range.from; index <= range.to; index++)
    await write(store, { entries: [someEntry({ index, payload: `${index}`.padEnd(range.bytes ?? 100, 'x') })] })
}

/** Opens a new log with `last` entries, of which all but the first went to the journal. */
export async function journaledLog(t: Test, last: number): Promise<{ directory: string; store: LogStore }> {
  const directory = join(temporaryDirectory(t), 'log')
  const store = await openLevelLogStore(directory)
  await write(store, firstBatch())
  await append(store, { from: 2, to: last })
  return { directory, store }
}

/** The offsets of the sectors in which two versions of a file differ. */
export function changedSectors(before: Buffer, after: Buffer): number[] {
  const offsets = Array.from({ length: after.length / sectorBytes }, (_, number) => number * sectorBytes)
  return offsets.filter((at) => before.compare(after, at, at + sectorBytes, at, at + sectorBytes) !== 0)
}

/** The file after a write of which only the sectors at `offsets` have reached the disk. */
export function torn({ before, after }: { before: Buffer; after: Buffer }, offsets: readonly number[]): Buffer {
  const file = Buffer.from(before)
  for (const at of offsets) after.copy(file, at, at, at + sectorBytes)
  return file
}

export function subsetsOf<Item>(items: readonly Item[]): Item[][] {
  return Array.from({ length: 2 ** items.length }, (_, bits) => items.filter((_, bit) => (bits >> bit) & 1))
}

/** Closes a store but leaves its batches in the journal, as a crash and release 0.7.0 do. */
export async function closeWithoutDraining(t: Test, store: LogStore): Promise<void> {
  const { restore } = t.capture(LogFiles.prototype, 'drainJournal', async () => {})
  await store.close()
  restore()
}
