// The file `log/journal` (journal-format.ts). It is fully written in advance, so a write changes neither its size nor
// its blocks, and its sync needs no commit of the file system's own journal.
import { constants, type Stats, writeSync } from 'node:fs'
import { type FileHandle, open, readFile, rename } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import type { DiskId } from '../base/ids.ts'
import { classifyFileError, damaged } from './damage.ts'
import { syncDirectory } from './durable-file.ts'
import { blockBytes, emptyJournal, JournalRing, type JournalWrite, readRecords } from './journal-format.ts'

const fileBytes = 256 * blockBytes

export function journalPath(directory: string): string {
  return join(directory, 'journal')
}

/** Returns the values of each complete batch after the first `stored` ones. Throws DamagedError. */
export async function readJournal(path: string, diskId: DiskId, stored: number): Promise<Buffer[][]> {
  const file = await readFile(path).catch((error: unknown) => Promise.reject(classifyFileError(path, error)))
  if (file.length !== fileBytes) throw damaged(path, `it has ${file.length} bytes instead of ${fileBytes}`)
  return readRecords(path, file, diskId, stored)
}

export class JournalFile {
  readonly ring: JournalRing
  readonly #path: string
  readonly #file: FileHandle

  private constructor(path: string, diskId: DiskId, file: FileHandle) {
    this.ring = new JournalRing(fileBytes, diskId)
    this.#path = path
    this.#file = file
  }

  /**
   * Creates the journal or replaces it atomically, so LevelDB must have synced all its batches. The old file is never
   * overwritten, because a copy of the directory that was made with hard links shares it, and needs its batches.
   */
  static async openEmpty(path: string, diskId: DiskId): Promise<JournalFile> {
    await writeEmpty(`${path}.new`, diskId)
    await rename(`${path}.new`, path)
    await syncDirectory(dirname(path))
    return new JournalFile(path, diskId, await open(path, constants.O_WRONLY | constants.O_DSYNC))
  }

  /** Resolves when the bytes are durable. */
  async write({ offset, bytes }: JournalWrite): Promise<void> {
    const { bytesWritten } = await this.#file.write(bytes, 0, bytes.length, offset)
    checkWritten(this.#path, { bytesWritten, length: bytes.length })
  }

  stat(): Promise<Stats> {
    return this.#file.stat()
  }

  close(): Promise<void> {
    return this.#file.close()
  }
}

async function writeEmpty(path: string, diskId: DiskId): Promise<void> {
  const bytes = emptyJournal(fileBytes, diskId)
  await using file = await open(path, 'w')
  // After one large write, Linux would cache the file in large folios, which make each later write slower.
  for (let at = 0; at < fileBytes; at += blockBytes)
    checkWritten(path, { bytesWritten: writeSync(file.fd, bytes, at, blockBytes, at), length: blockBytes })
  await file.sync()
}

function checkWritten(path: string, { bytesWritten, length }: { bytesWritten: number; length: number }): void {
  if (bytesWritten < length) throw new Error(`IO error: ${path}: only ${bytesWritten} of ${length} bytes were written`)
}
