// The fencing guard for files. It replaces a file atomically and rejects writes from former holders, across all
// processes of one machine, or all Linux clients of an NFS server. The highest token is stored in a directory next to
// the file: `config.json.fence` for `config.json`. Deleting that directory lets former holders write again.
//
// This file validates the arguments, and fenced-file.ts chooses the protocol. File system errors pass
// through unchanged.
import { createHash } from 'node:crypto'
import { realpath } from 'node:fs/promises'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { checkFenceOptions, checkOptions, invalidOption } from './arguments.ts'
import { checkFence, checkToken } from './fence.ts'
import type { HighestTokens, Verdict } from './fence.ts'
import { admitToken, readWhole, writeFenced } from './fenced-file.ts'
import { locateFence, locateFile } from './file-location.ts'
import type { FileRequest } from './file-location.ts'

export interface GuardedFile {
  readonly path: string
  readonly token: number
  /**
   * Accepts a file system or mount on which the guard can lose data, such as SMB, FUSE or a `soft` NFS mount. Otherwise
   * calls there reject with `unsafe_file_system`. SMB and FUSE can lose writes between machines. Default: false.
   */
  readonly allowUnsafeFileSystem?: boolean | undefined
}

/**
 * Atomically replaces the file's content, which is durable once this resolves. Rejects with `token_stale` if a higher
 * token was seen. The new file keeps the permissions of the old one, and also its owner and group if this process may
 * set them. Symbolic links are followed. On NFS, it can also reject with `file_conflict` or `outcome_unknown`.
 */
export async function guardedReplace(file: GuardedFile, content: string | Uint8Array): Promise<void> {
  const request = checkedRequest(file)
  if (typeof content !== 'string' && !ArrayBuffer.isView(content)) {
    throw invalidOption('content', 'must be a string or bytes', content)
  }
  await writeFenced(await locateFile(request), content)
}

/**
 * Reads a file for a read-modify-write, or returns null if it does not exist. Once this resolves, no lower token can
 * write the file. On a local disk, readers that do not write need no guard. On NFS, only a guarded read is certain to
 * return the latest content, and it can also reject with `file_conflict`.
 */
export async function guardedRead(file: GuardedFile): Promise<Buffer | null> {
  return await readWhole(await locateFile(checkedRequest(file)))
}

/**
 * Returns a store that keeps the highest tokens in files, for `fastifyFencing` and `expressFencing`. It is durable and
 * shared by all processes of this machine.
 */
export function fileTokens(options: {
  readonly folder: string
  readonly allowUnsafeFileSystem?: boolean | undefined
}): HighestTokens {
  checkOptions(options, ['folder', 'allowUnsafeFileSystem'])
  const folder = pathFrom('folder', options.folder)
  const allowUnsafeFileSystem = checkedOptOut(options.allowUnsafeFileSystem)
  return {
    admit: async (fence): Promise<Verdict> => {
      checkFence(fence)
      // Hash the resource name, because names may be too long for a file name or differ only in case.
      const name = createHash('sha256').update(fence.resource).digest('hex')
      const path = join(await realpath(folder), name)
      const file = { path, name: fence.resource, token: fence.token, warn: emitWarning, allowUnsafeFileSystem }
      return await admitToken(await locateFence(file))
    },
  }
}

function emitWarning(message: string): void {
  process.emitWarning(message, 'HoldfastWarning')
}

/** Throws `invalid_token` or `invalid_option`. */
function checkedRequest(file: GuardedFile): FileRequest {
  checkFenceOptions(file, ['path', 'allowUnsafeFileSystem'])
  checkToken(file.token)
  return {
    path: pathFrom('path', file.path),
    token: file.token,
    warn: emitWarning,
    allowUnsafeFileSystem: checkedOptOut(file.allowUnsafeFileSystem),
  }
}

function checkedOptOut(value: unknown = false): boolean {
  if (typeof value === 'boolean') return value
  throw invalidOption('allowUnsafeFileSystem', 'must be true or false', value)
}

function pathFrom(name: string, path: unknown): string {
  if (path instanceof URL) return fileURLToPath(path)
  if (typeof path === 'string' && path !== '') return path
  throw invalidOption(name, 'must be a path', path)
}
