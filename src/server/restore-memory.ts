// Rejects a restore that does not fit into the memory of this process, before anything is written. V8 aborts a process
// whose heap is full, and a node would repeat that at every start once it had stored the restored log.
//
// A restore has two peaks. It first loads the whole lock table of the old cluster, and later stores all its job runs in
// the new one. An estimate must be generous, so it cannot be the reason to reject a backup. It only tells when the
// peaks must be measured: the first in a child process, which may run out of memory, and the second from the runs.
import { spawn } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { packageFile } from '../base/package-files.ts'
import { isReleaseBlock } from '../codec/record.ts'
import type { RecordBytes } from '../codec/record.ts'
import { releasesPerBlock } from '../lockfsm/dedup/release-blocks.ts'
import { heapBytesMax, liveHeapBytes } from '../node/host/process-memory.ts'
import type { Restorable, RestorePolicy } from '../node/membership/restore.ts'
import { BackupError } from '../storage/backup-format.ts'
import type { BackupPart } from '../storage/backup-format.ts'
import { hashBackup, readBackup } from '../storage/backup-reader.ts'
import { limitHeapGrowth } from './garbage-collection.ts'
import { readRestorable } from './restore-file.ts'

const mebibyte = 2 ** 20
/** The heap of a node with an empty lock table. */
const emptyNodeBytes = 32 * mebibyte
/** What the indexes of a lock table add to each run. */
const runIndexBytes = 200
/** The garbage collector needs free space in proportion to the live objects. */
const headroom = 1.25
/** Fewer runs matter less than the error in `emptyNodeBytes`, so they are never the reason for a rejection. */
const runBytesMin = 16 * mebibyte
/** The first argument of a node that only loads a backup. Users have no use for it, so the help omits it. */
const trialFlag = '--trial-restore'

/** Like `readRestorable`, but also throws BackupError if the restore would run out of memory. */
export async function readWithinMemory(path: string, policy: RestorePolicy): Promise<Restorable> {
  const estimatedBytes = await estimateHeapBytes(path)
  if (estimatedBytes <= heapBytesMax()) return readRestorable(path, policy)
  if (await runsOutOfMemory(path, policy)) throw tooLarge(path, estimatedBytes)
  const bytesBefore = liveHeapBytes()
  const restored = await readRestorable(path, policy)
  const runBytes = liveHeapBytes() - bytesBefore
  const neededBytes = emptyNodeBytes + headroom * runBytes + runIndexBytes * restored.runs.length
  if (runBytes >= runBytesMin && neededBytes > heapBytesMax()) throw tooLarge(path, neededBytes)
  return restored
}

/** An upper bound for both peaks, from the size of the backup's parts. */
async function estimateHeapBytes(path: string): Promise<number> {
  await hashBackup(path)
  let tableBytes = 0
  for await (const part of readBackup(path)) tableBytes += loadedBytesOf(part)
  return emptyNodeBytes + headroom * tableBytes
}

/** A short command can create a record. */
function loadedBytesOf(part: BackupPart): number {
  if (part.kind === 'records') return part.records.reduce((sum, record) => sum + loadedRecordBytes(record), 0)
  if (part.kind === 'entries') return part.entries.reduce((sum, { payload }) => sum + 8 * payload.length, 0)
  return 0
}

/** A record becomes objects and strings of up to two bytes per character. A block of releases becomes many objects. */
function loadedRecordBytes(record: RecordBytes): number {
  const objectBytes = isReleaseBlock(record) ? 200 * releasesPerBlock : 700
  return objectBytes + 2 * record.value.length
}

/** After any other failure of the child process, this process finds the cause by reading the backup itself. */
function runsOutOfMemory(path: string, { keepsRuns }: RestorePolicy): Promise<boolean> {
  const main = fileURLToPath(packageFile('build/src/main.js'))
  const args = [...process.execArgv, main, trialFlag, path, String(keepsRuns)]
  return new Promise((resolve) => {
    const trial = spawn(process.execPath, args, { stdio: 'ignore' })
    trial.on('error', () => resolve(false))
    // V8 aborts or traps at its heap limit, and the kernel kills at that of the container.
    trial.on('exit', (_code, signal) => resolve(signal === 'SIGABRT' || signal === 'SIGTRAP' || signal === 'SIGKILL'))
  })
}

export function isTrialRestore(args: readonly string[]): boolean {
  return args[0] === trialFlag
}

/** The child process of `runsOutOfMemory`. */
export async function runTrialRestore([, path = '', keepsRuns]: readonly string[]): Promise<void> {
  limitHeapGrowth()
  // A module that NODE_OPTIONS preloads could keep this process running, or handle its error.
  await readRestorable(path, { keepsRuns: keepsRuns === 'true', quarantine: 0 }).finally(() => process.exit())
}

function tooLarge(path: string, neededBytes: number): BackupError {
  const step = 64
  const heapMiB = step * Math.ceil(neededBytes / mebibyte / step)
  return new BackupError(
    path,
    `it needs a heap of up to ${heapMiB} MiB, and this process has ${Math.floor(heapBytesMax() / mebibyte)} MiB. ` +
      `Give every node ${2 * heapMiB} MiB of memory, and set NODE_OPTIONS=--max-old-space-size=${heapMiB}`,
  )
}
