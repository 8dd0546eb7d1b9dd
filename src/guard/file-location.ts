// Finds a guarded file's real path and its fence directory, and whether it needs the protocol for NFS.
import { readlink, realpath } from 'node:fs/promises'
import { basename, dirname, join, resolve } from 'node:path'
import { listEntries } from './fence-directory.ts'
import type { LocatedFile } from './fenced-file.ts'
import { isFileError, makeDirectory, nullIfMissing, realFileSystem as fileSystem } from './file-system.ts'
import { checkFileSystem } from './file-system-types.ts'

/** Resolves the path, and creates the fence directory if needed. */
export async function locateFile(
  { path, token }: Pick<LocatedFile, 'path' | 'token'>,
  warn: LocatedFile['warn'],
): Promise<LocatedFile> {
  return await locateFence({ path: await resolveRealPath(path), name: path, token, warn })
}

/**
 * Creates the fence directory of a real path if needed. The directory's entry must be durable before it gets a mark; if
 * it already has one, the process that created the mark has synced the entry.
 */
export async function locateFence(file: Pick<LocatedFile, 'path' | 'name' | 'token' | 'warn'>): Promise<LocatedFile> {
  const fence = `${file.path}.fence`
  const entries = await listEntries({ fileSystem, fence }).catch(nullIfMissing)
  if (entries === null) await makeDirectory(fence)
  if (entries === null || entries.highest === null) await fileSystem.sync(dirname(fence))
  const isOnNfs = await checkFileSystem(fence, file.warn)
  return { fileSystem, fence, usesNfs: isOnNfs || entries?.usesNfs === true, ...file }
}

/** Resolves symbolic links, so that all names of a file share one fence directory next to its real path. */
async function resolveRealPath(path: string): Promise<string> {
  try {
    return await realpath(path)
  } catch (error) {
    if (!isFileError(error, 'ENOENT', 'ESTALE')) throw error
    const folder = await realpath(dirname(path))
    // For a dangling symbolic link, the file is created at the link's target.
    const target = await readlink(path).catch(() => null)
    return target === null ? join(folder, basename(path)) : resolveRealPath(resolve(folder, target))
  }
}
