import { open, readdir } from 'node:fs/promises'
import { join } from 'node:path'
import { classifyFileError } from './damage.ts'
import { isMissingFile } from './unfinished-write.ts'

const pieceBytes = 1024 * 1024

/**
 * Reads every table file with ordinary I/O before LevelDB maps it into memory, and throws DamagedError on a bad sector.
 * Through a mapping, a bad sector raises SIGBUS and would kill the process without a message at every start. With this
 * check, the next start reports the cause.
 */
export async function checkTablesReadable(directory: string): Promise<void> {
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
