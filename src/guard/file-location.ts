// Finds a guarded file's real path and its fence directory, and whether it needs the protocol for NFS.
import { readlink, realpath } from 'node:fs/promises'
import { basename, dirname, join, resolve } from 'node:path'
import { GuardError } from './errors.ts'
import { listEntries } from './fence-directory.ts'
import type { LocatedFile } from './fenced-file.ts'
import { isFileError, makeDirectory, nullIfMissing, realFileSystem as fileSystem } from './file-system.ts'
import { inspectMount } from './file-system-types.ts'

export interface FileRequest extends Pick<LocatedFile, 'path' | 'token' | 'warn'> {
  readonly allowUnsafeFileSystem: boolean
}

/** Resolves the path, and creates the fence directory if needed. Throws `unsafe_file_system`. */
export async function locateFile(file: FileRequest): Promise<LocatedFile> {
  return await locateFence({ ...file, path: await resolveRealPath(file.path), name: file.path })
}

/**
 * Creates the fence directory of a real path if needed. The directory's entry must be durable before it gets a mark; if
 * it already has one, the process that created the mark has synced the entry.
 */
export async function locateFence({
  allowUnsafeFileSystem,
  ...file
}: FileRequest & Pick<LocatedFile, 'name'>): Promise<LocatedFile> {
  const fence = `${file.path}.fence`
  const entries = await listEntries({ fileSystem, fence }).catch(nullIfMissing)
  const { isNfs, hazard } = await inspectMount(entries === null ? dirname(fence) : fence)
  if (hazard !== null && !allowUnsafeFileSystem) {
    const optOut = 'To accept the risk, set allowUnsafeFileSystem, or pass --allow-unsafe-file-system to holdfast file'
    const details = { resource: file.name, token: file.token }
    throw new GuardError('unsafe_file_system', `${dirname(fence)} is on ${hazard}. ${optOut}`, { details })
  }
  if (entries === null) await makeDirectory(fence)
  if (entries === null || entries.highest === null) await fileSystem.sync(dirname(fence))
  return { fileSystem, fence, usesNfs: isNfs || entries?.usesNfs === true, ...file }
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
