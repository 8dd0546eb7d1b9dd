// Detects data loss when a LevelDB database is opened. LevelDB's recovery skips unreadable data, so a database can open
// without an error yet lack synced batches. Only its text file `LOG` reports the loss.
//
// Every attempt to open starts a new `LOG`, even one that fails on the file lock. The previous file becomes `LOG.old`,
// and older ones are lost. So we also read both files before opening: a node that stopped as damaged must still be
// damaged after a restart, although the second recovery has nothing left to drop.
import { open, readdir, readFile } from 'node:fs/promises'
import { classifyFileError, damaged, LockedError } from './damage.ts'
import { findTornWrites, isMissingFile } from './torn-write.ts'
import { join } from 'node:path'

const droppedSomething = /Corruption|dropping|ignoring error/i
/** Matches `LOG` lines that quote keys. Keys contain request IDs, which a client could name `dropping`. */
const quotesKeys = /^\S+ \S+ Manual compaction at level-/
/** Matches a `LOG` line about bytes dropped from a write-ahead log, and captures the file name. */
const droppedOfLog = /(\d+\.log): dropping \d+ bytes;/
const recoveredSomething = /Recovering log #/

/** The findings of `checkBeforeOpening`. */
export interface PreOpenFindings {
  /** The content of `LOG` from the previous open. */
  readonly report: string
  /** Write-ahead logs that end in a torn write, which recovery may drop (torn-write.ts). */
  readonly unfinished: readonly string[]
}

/** Call this before every open. Throws if database files are missing, or an earlier open found damage. */
export async function checkBeforeOpening(directory: string): Promise<PreOpenFindings> {
  const names = await readdir(directory)
  // An intact database has at least one file of each type, because recovery creates a new file before deleting the old.
  for (const [name, isThere] of [
    ['CURRENT', names.includes('CURRENT')],
    ['MANIFEST', names.some((name) => name.startsWith('MANIFEST-'))],
    ['.log', names.some((name) => name.endsWith('.log'))],
  ] as const) {
    if (!isThere) throw damaged(directory, `the database's ${name} file is missing`)
  }
  await checkTablesReadable(directory)
  const unfinished = await findTornWrites(directory)
  const report = await readReport(directory, 'LOG')
  checkLines(directory, report, unfinished)
  checkLines(directory, await readReport(directory, 'LOG.old'), unfinished)
  return { report, unfinished }
}

/** Call this after opening. Throws if LevelDB's recovery reported dropped data. */
export async function checkAfterOpening(
  directory: string,
  { report: last, unfinished }: PreOpenFindings,
): Promise<void> {
  const newest = await readReport(directory, 'LOG')
  const older = await readReport(directory, 'LOG.old')
  checkLines(directory, newest, unfinished)
  checkLines(directory, older, unfinished)
  // Our `LOG` has a line for each recovered log file. If the newest `LOG` has none, another process tried to open the
  // directory meanwhile and rotated ours to `LOG.old`, unless `LOG.old` is still the one from before our open.
  if (recoveredSomething.test(newest) || (older !== last && recoveredSomething.test(older))) return
  throw new LockedError(
    `${directory}: the report of the database's recovery is missing. Either another process is opening this ` +
      'directory at the same time, or its file LOG cannot be written. Rule out both, then start the node again',
  )
}

function checkLines(directory: string, report: string, unfinished: readonly string[]): void {
  const isHarmless = (line: string): boolean =>
    quotesKeys.test(line) || unfinished.includes(droppedOfLog.exec(line)?.[1] ?? '')
  const line = report.split('\n').find((line) => droppedSomething.test(line) && !isHarmless(line))
  if (line !== undefined) throw damaged(directory, `the database's recovery reported: ${line.trim()}`)
}

async function readReport(directory: string, name: string): Promise<string> {
  try {
    return await readFile(join(directory, name), 'latin1')
  } catch (error) {
    if (error instanceof Error && 'code' in error && error.code === 'ENOENT') return ''
    throw error
  }
}

const pieceBytes = 1024 * 1024

/**
 * Reads every table file with ordinary I/O before LevelDB maps it into memory, and throws DamagedError on a bad sector.
 * Through a mapping, a bad sector raises SIGBUS and would kill the process without a message at every start. With this
 * check, the next start reports the cause.
 */
async function checkTablesReadable(directory: string): Promise<void> {
  const piece = Buffer.allocUnsafe(pieceBytes)
  for (const name of await readdir(directory)) {
    if (!/\.(ldb|sst)$/.test(name)) continue
    const path = join(directory, name)
    try {
      await readWhole(path, piece)
    } catch (error) {
      if (!isMissingFile(error)) throw classifyFileError(path, error)
    }
  }
}

async function readWhole(path: string, piece: Buffer): Promise<void> {
  await using file = await open(path)
  while ((await file.read(piece)).bytesRead > 0);
}
