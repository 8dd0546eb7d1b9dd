// The fencing guard for files. It replaces a file atomically and rejects writes from former holders, across all
// processes of one machine. The highest token is stored in a directory next to the file: `config.json.fence` for
// `config.json` (fence-directory.ts). Deleting that directory lets former holders write again.
//
// The guard requires a local POSIX file system. It is not safe on a network file system that shows new files late on
// other machines, or where directories cannot be synced. File system errors pass through unchanged.
import { createHash } from 'node:crypto'
import { readFile, readlink, realpath } from 'node:fs/promises'
import { basename, dirname, join, resolve } from 'node:path'
import { fileURLToPath } from 'node:url'
import { checkFenceOptions, checkOptions, invalidOption } from './arguments.ts'
import { staleToken } from './errors.ts'
import { checkFence, checkToken } from './fence.ts'
import type { HighestTokens, Verdict } from './fence.ts'
import { highestMark, replace, recordToken } from './fence-directory.ts'
import type { WriteOutcome } from './fence-directory.ts'
import { permissionsOf, isFileError, makeDirectory, realFileSystem } from './file-system.ts'

export interface GuardedFile {
  readonly path: string
  readonly token: number
}

/**
 * Atomically replaces the file's content, which is durable once this resolves. Rejects with `token_stale` if a higher
 * token was seen. The new file keeps the permissions of the old one, and also its owner and group if this process may
 * set them. Symbolic links are followed.
 */
export async function guardedReplace(file: GuardedFile, content: string | Uint8Array): Promise<void> {
  const given = checkedPath(file)
  if (typeof content !== 'string' && !ArrayBuffer.isView(content)) {
    throw invalidOption('content', 'must be a string or bytes', content)
  }
  const path = await resolveRealPath(given)
  const fence = await ensureFenceDirectory(path)
  const write = { fileSystem: realFileSystem, fence, token: file.token, content, access: await permissionsOf(path) }
  throwIfStale(await replace(write, path), file)
}

/**
 * Reads a file for a read-modify-write, or returns null if it does not exist. Once this resolves, no lower token can
 * write the file. Readers that do not write need no guard.
 */
export async function guardedRead(file: GuardedFile): Promise<Buffer | null> {
  const path = await resolveRealPath(checkedPath(file))
  throwIfStale(
    await recordToken({ fileSystem: realFileSystem, fence: await ensureFenceDirectory(path), token: file.token }),
    file,
  )
  return await readFile(path).catch((error: unknown) => {
    if (isFileError(error, 'ENOENT')) return null
    throw error
  })
}

/**
 * Returns a store that keeps the highest tokens in files, for `fastifyFencing` and `expressFencing`. It is durable and
 * shared by all processes of this machine.
 */
export function fileTokens(options: { readonly folder: string }): HighestTokens {
  checkOptions(options, ['folder'])
  const folder = pathFrom('folder', options.folder)
  return {
    admit: async (fence): Promise<Verdict> => {
      checkFence(fence)
      // Hash the resource name, because names may be too long for a file name or differ only in case.
      const name = createHash('sha256').update(fence.resource).digest('hex')
      const fenceDirectory = await ensureFenceDirectory(join(await realpath(folder), name))
      const outcome = await recordToken({ fileSystem: realFileSystem, fence: fenceDirectory, token: fence.token })
      return outcome.kind === 'acted' ? { kind: 'admitted' } : outcome
    },
  }
}

/** Validates the options and returns the path. Throws `invalid_token` or `invalid_option`. */
function checkedPath(file: GuardedFile): string {
  checkFenceOptions(file, ['path'])
  checkToken(file.token)
  return pathFrom('path', file.path)
}

function pathFrom(name: string, path: unknown): string {
  if (path instanceof URL) return fileURLToPath(path)
  if (typeof path === 'string' && path !== '') return path
  throw invalidOption(name, 'must be a path', path)
}

/** Resolves symbolic links, so that all names of a file share one fence directory next to its real path. */
async function resolveRealPath(path: string): Promise<string> {
  try {
    return await realpath(path)
  } catch (error) {
    if (!isFileError(error, 'ENOENT')) throw error
    const folder = await realpath(dirname(path))
    // For a dangling symbolic link, the file is created at the link's target.
    const target = await readlink(path).catch(() => null)
    return target === null ? join(folder, basename(path)) : resolveRealPath(resolve(folder, target))
  }
}

/**
 * Creates the file's fence directory if needed and returns its path. The directory's entry must be durable before it
 * gets a mark; if it already has one, the process that created the mark has synced the entry.
 */
async function ensureFenceDirectory(path: string): Promise<string> {
  const fence = `${path}.fence`
  await makeDirectory(fence)
  if (highestMark(await realFileSystem.list(fence)) === null) await realFileSystem.sync(dirname(fence))
  return fence
}

function throwIfStale(outcome: WriteOutcome, { path, token }: GuardedFile): void {
  if (outcome.kind === 'acted') return
  throw staleToken({ resource: path, token, highest: outcome.highest })
}
