// The file system operations of the file guard, each of which is atomic in POSIX. They sit behind an interface so that
// tests can check the protocol in fence-directory.ts by interleaving many processes with crashes and power failures.
import { mkdir, open, readdir, rename, rm, stat } from 'node:fs/promises'
import type { FileHandle } from 'node:fs/promises'
import { dirname } from 'node:path'

/** A file's owner, group and permissions. */
export interface FilePermissions {
  readonly uid: number
  readonly gid: number
  /** The permission bits. */
  readonly mode: number
}

export interface FileSystem {
  /** Lists a directory. Only entries that are created or removed during the listing may be missing. */
  list(directory: string): Promise<readonly string[]>
  /** Creates an empty file unless the file exists. */
  touch(path: string): Promise<void>
  /** Creates a file with this content and these permissions. Syncs the content, but not the directory entry. */
  create(path: string, content: string | Uint8Array, access: FilePermissions | null): Promise<void>
  /** Returns false if the file did not exist. */
  remove(path: string): Promise<boolean>
  /** Replaces `to`. Returns false if `from` does not exist. */
  rename(names: { readonly from: string; readonly to: string }): Promise<boolean>
  /** Makes the directory's entries durable. */
  sync(directory: string): Promise<void>
}

export const realFileSystem: FileSystem = {
  list: (directory) => readdir(directory),
  async touch(path) {
    // Do not open an existing file: it may belong to another user and deny us access.
    const file = await open(path, 'wx').catch(nullOn('EEXIST'))
    await file?.close()
  },
  async create(path, content, access) {
    const file = await open(path, 'wx', access === null ? 0o666 : 0o600)
    try {
      if (access !== null) await applyPermissions(file, access)
      await file.writeFile(content)
      await file.sync()
    } finally {
      await file.close()
    }
  },
  remove: (path) => succeedsUnlessMissing(rm(path)),
  rename: ({ from, to }) => succeedsUnlessMissing(rename(from, to)),
  async sync(directory) {
    const handle = await open(directory, 'r')
    try {
      await handle.sync()
    } finally {
      await handle.close()
    }
  },
}

/**
 * Creates a directory unless it exists. It gets the owner and permissions of its parent, so that all users who can
 * write to the parent can use it, no matter which of them created it. Parents with the sticky bit, such as /tmp, are
 * excepted.
 */
export async function makeDirectory(path: string): Promise<void> {
  const isNew = await mkdir(path).then(() => true, nullOn('EEXIST'))
  const parent = isNew === null ? null : await permissionsOf(dirname(path))
  if (parent === null || (parent.mode & stickyBit) !== 0) return
  const directory = await open(path, 'r')
  try {
    await applyPermissions(directory, parent)
  } finally {
    await directory.close()
  }
}

const stickyBit = 0o1000

/** Returns null if the file does not exist. */
export async function permissionsOf(path: string): Promise<FilePermissions | null> {
  const found = await stat(path).catch(nullOn('ENOENT'))
  return found === null ? null : { uid: found.uid, gid: found.gid, mode: found.mode & 0o7777 }
}

/**
 * Sets a new file's owner, group and mode as far as this process is allowed: only root can change the owner, and other
 * users can only pick one of their own groups. If the group cannot be set, the actual group gets no more permissions
 * than other users.
 */
async function applyPermissions(file: FileHandle, { uid, gid, mode }: FilePermissions): Promise<void> {
  const own = await file.stat()
  const hasGroup = own.gid === gid || (await isAllowed(file.chown(-1, gid)))
  await file.chmod(hasGroup ? mode : mode & (~0o2070 | ((mode & 0o7) << 3)))
  // Change the owner last, because we may lose access to the file afterwards. The kernel clears the set-user-ID bit.
  if (own.uid !== uid) await isAllowed(file.chown(uid, -1))
}

/** Whether a `chown` succeeded. It fails with EINVAL in a container for a user or group that has no mapped id. */
async function isAllowed(step: Promise<void>): Promise<boolean> {
  return (await step.then(() => true, nullOn('EPERM', 'EINVAL'))) ?? false
}

type FileErrorCode = 'ENOENT' | 'EEXIST' | 'EPERM' | 'EINVAL'

export function isFileError(error: unknown, ...codes: FileErrorCode[]): boolean {
  return error instanceof Error && 'code' in error && codes.some((code) => code === error.code)
}

/** Returns a `catch` handler that maps these error codes to null and rethrows all other errors. */
function nullOn(...codes: FileErrorCode[]): (error: unknown) => null {
  return (error) => {
    if (isFileError(error, ...codes)) return null
    throw error
  }
}

async function succeedsUnlessMissing(step: Promise<void>): Promise<boolean> {
  return (await step.then(() => true, nullOn('ENOENT'))) ?? false
}
