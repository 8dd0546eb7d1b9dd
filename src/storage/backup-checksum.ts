// Verifies the SHA-256 at the end of a backup. It depends on nothing else of the format, so that the CLI can check a
// backup for completeness where only the client is installed.
import { createHash } from 'node:crypto'
import type { FileHandle } from 'node:fs/promises'

export const backupHashBytes = 32

/** The first bytes of a compressed file in hexadecimal, by format. */
const compressionMarks = {
  gzip: '1f8b',
  bzip2: '425a68',
  xz: 'fd377a58',
  zstd: '28b52ffd',
  lz4: '04224d18',
  zip: '504b0304',
}

/** Says what to do with a compressed file. Returns null for any other file. */
export async function describeCompression(file: FileHandle): Promise<string | null> {
  // A pipe cannot be read at a position.
  if (!(await file.stat()).isFile()) return null
  const { buffer } = await file.read(Buffer.alloc(4), 0, 4, 0)
  const start = buffer.toString('hex')
  const [format] = Object.entries(compressionMarks).find(([, mark]) => start.startsWith(mark)) ?? []
  return format === undefined ? null : `it is compressed with ${format}; decompress it first`
}

/** Returns the hexadecimal SHA-256 of the content; null if it does not match the stored checksum. */
export async function verifiedChecksum(file: FileHandle): Promise<string | null> {
  const end = (await file.stat()).size - backupHashBytes
  if (end <= 0) return null
  const hash = createHash('sha256')
  const buffer = Buffer.allocUnsafe(256 * 1024)
  for (let at = 0; at < end;) {
    const { bytesRead } = await file.read(buffer, 0, Math.min(buffer.length, end - at), at)
    if (bytesRead === 0) return null
    hash.update(buffer.subarray(0, bytesRead))
    at += bytesRead
  }
  const { bytesRead } = await file.read(buffer, 0, backupHashBytes, end)
  const found = hash.digest()
  return found.equals(buffer.subarray(0, bytesRead)) ? found.toString('hex') : null
}
