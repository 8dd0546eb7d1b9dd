// Reads and writes a guarded file with the protocol that its file system needs: that of fence-directory.ts on a local
// disk, and that of nfs-protocol.ts on NFS or in a directory that NFS clients use.
import { GuardError, isGuardError, staleToken } from './errors.ts'
import type { Verdict } from './fence.ts'
import { listEntries, recordToken, replace } from './fence-directory.ts'
import type { WriteOutcome } from './fence-directory.ts'
import { isFileError, isStream } from './file-system.ts'
import type { Content } from './file-system.ts'
import { inCall } from './nfs-call.ts'
import type { FencedFile } from './nfs-call.ts'
import { readOnNfs, writeOnNfs } from './nfs-protocol.ts'
import type { Reader } from './nfs-protocol.ts'

export interface LocatedFile extends FencedFile {
  /** Whether the file is on an NFS mount, or its fence directory was seen to have the NFS marker. */
  readonly usesNfs: boolean
}

export async function readFenced<Result>(file: LocatedFile, reader: Reader<Result>): Promise<Result> {
  if (file.usesNfs || !hasActed(await recordToken(file), file)) return await readOnNfs(file, reader)
  const opened = await file.fileSystem.open(file.path)
  // The first NFS client may have arrived since, and moved the file aside.
  if (opened === null && (await listEntries(file)).usesNfs) return await readOnNfs(file, reader)
  try {
    return await reader(opened)
  } finally {
    await opened?.close()
  }
}

/** Returns the content, or null if the file does not exist. */
export async function readWhole(file: LocatedFile): Promise<Buffer | null> {
  const read = (): Promise<Buffer | null> => readFenced(file, async (opened) => (await opened?.readFile()) ?? null)
  // On NFS, no pin protects the original file from an overlapping first write. The second read finds a version.
  return await read().catch((error: unknown) => {
    if (!isFileError(error, 'ESTALE')) throw error
    return read()
  })
}

export async function writeFenced(file: LocatedFile, content: Content): Promise<void> {
  if (file.usesNfs) return await writeOnNfs(file, content)
  const access = (await file.fileSystem.stat(file.path))?.permissions ?? null
  if (hasActed(await replace({ content, access, ...file }, file.path), file)) return
  if (!isStream(content)) return await writeOnNfs(file, content)
  const message = `an NFS client began to use ${file.name} during this write. Nothing was written; try again`
  throw new GuardError('file_conflict', message, { details: { resource: file.name, token: file.token } })
}

/** Records the token, and leaves the file alone. */
export async function admitToken(file: LocatedFile): Promise<Verdict> {
  try {
    if (file.usesNfs || !hasActed(await recordToken(file), file)) await inCall(file, () => Promise.resolve())
    return { kind: 'admitted' }
  } catch (error) {
    if (!isGuardError(error) || error.code !== 'token_stale') throw error
    return { kind: 'stale', highest: error.details.highest ?? null }
  }
}

/** Returns false if the call must be repeated with the NFS protocol. Throws `token_stale`. */
function hasActed(outcome: WriteOutcome, { name, token }: FencedFile): boolean {
  if (outcome.kind === 'stale') throw staleToken({ resource: name, token, highest: outcome.highest })
  return outcome.kind === 'acted'
}
