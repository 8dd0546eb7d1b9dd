// Repairs LevelDB's write-ahead log after another program has emptied it. The file is named `*.log`, so housekeeping
// scripts take it for a text log. LevelDB does not notice, and would find the damage only at the next start, perhaps on
// all nodes at once. Until then it has the log's whole content in memory, and can write that to a table.
import { statSync } from 'node:fs'
import { open } from 'node:fs/promises'
import { type Database, flushMemtable } from './level-directory.ts'

/** Each record begins with a checksum, a length and a type, which is never zero. */
const headerBytes = 7

export class LogRepair {
  readonly #database: Database
  /** The current log, and the largest size that it has had. */
  #log: { readonly path: string; readonly bytes: number } | null = null

  constructor(database: Database) {
    this.#database = database
  }

  /** Call this after each write to the database and each listing, with the log that LevelDB appends to. */
  recordSize(path: string): void {
    const bytes = statSync(path, { throwIfNoEntry: false })?.size ?? 0
    if (this.#log?.path !== path || bytes > this.#log.bytes) this.#log = { path, bytes }
  }

  /** Resolves with the path of the log if it was emptied, and otherwise with null. */
  async repairIfEmptied(): Promise<string | null> {
    const log = this.#log
    if (log === null || !(await wasEmptied(log.path, log.bytes))) return null
    await flushMemtable(this.#database)
    return log.path
  }
}

async function wasEmptied(path: string, knownBytes: number): Promise<boolean> {
  await using file = await open(path, 'r')
  if ((await file.stat()).size < knownBytes) return true
  // LevelDB continues at its old offset. Its next write therefore restores the size, and leaves zeros before it.
  const { buffer, bytesRead } = await file.read(Buffer.alloc(headerBytes), 0, headerBytes, 0)
  return bytesRead === headerBytes && buffer.every((byte) => byte === 0)
}
