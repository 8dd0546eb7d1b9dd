// The file system operations of the file guard, each of which is atomic in POSIX. They sit behind an interface so that
// tests can check the protocols by interleaving many processes with crashes, power failures and the caches of NFS.
import type { BigIntStats } from 'node:fs'
import { link, mkdir, open, readdir, rename, stat, unlink } from 'node:fs/promises'
import type { FileHandle } from 'node:fs/promises'
import { constants } from 'node:os'
import { dirname } from 'node:path'

/** A file's owner, group and permissions. */
export interface FilePermissions {
  readonly uid: number
  readonly gid: number
  /** The permission bits. */
  readonly mode: number
}

export interface FileStatus {
  readonly inode: bigint
  /** Changes when the file is modified or replaced, even if its inode number is reused. */
  readonly fingerprint: string
  readonly isDirectory: boolean
  readonly permissions: FilePermissions
}

/** A stream is consumed once. If it throws, nothing is stored. */
export type Content = string | Uint8Array | AsyncIterable<Uint8Array>

export function isStream(content: Content): content is AsyncIterable<Uint8Array> {
  return typeof content !== 'string' && !ArrayBuffer.isView(content)
}

export interface OpenFile {
  readonly fd: number
  readFile(): Promise<Buffer>
  close(): Promise<void>
}

/** The operations that a local disk needs. */
export interface FileSystem {
  /** Lists a directory. Only entries that are created or removed during the listing may be missing. */
  list(directory: string): Promise<readonly string[]>
  /** Creates an empty file unless the file exists. Returns whether it created one. */
  touch(path: string): Promise<boolean>
  /** Creates a file with this content and these permissions. Syncs the content, but not the directory entry. */
  create(path: string, content: Content, access: FilePermissions | null): Promise<void>
  /** Returns false if the file did not exist. */
  remove(path: string): Promise<boolean>
  /** Replaces `to`. Returns false if `from` does not exist. */
  rename(names: { readonly from: string; readonly to: string }): Promise<boolean>
  /** Makes the directory's entries durable. */
  sync(directory: string): Promise<void>
}

/** Adds the operations that NFS needs. A file that another client has removed counts as missing. */
export interface NfsFileSystem extends FileSystem {
  /** Creates a hard link. Returns false if `from` does not exist or `to` does. */
  link(names: { readonly from: string; readonly to: string }): Promise<boolean>
  /** Returns null if the file does not exist. */
  stat(path: string): Promise<FileStatus | null>
  /** Opens a file for reading. Returns null if it does not exist. */
  open(path: string): Promise<OpenFile | null>
  /** Makes the client ask the server which file has this name, unless it has cached that there is none. */
  revalidate(path: string): Promise<void>
}

export const realFileSystem: NfsFileSystem = {
  list: (directory) => readdir(directory),
  async touch(path) {
    // Do not open an existing file: it may belong to another user and deny us access.
    const file = await open(path, 'wx').catch(nullOn('EEXIST'))
    await file?.close()
    return file !== null
  },
  async create(path, content, access) {
    const file = await open(path, 'wx', access === null ? 0o666 : 0o600)
    try {
      if (access !== null) await applyPermissions(file, access)
      for await (const chunk of isStream(content) ? content : [content]) await file.writeFile(chunk)
      await file.sync()
    } finally {
      await file.close()
    }
  },
  // ESTALE does not prove that the name is gone, because a server also gives it while its export is withdrawn.
  remove: async (path) => (await unlink(path).then(() => true, nullOn('ENOENT'))) ?? false,
  rename: ({ from, to }) => succeedsUnlessMissing(rename(from, to)),
  async sync(directory) {
    const handle = await open(directory, 'r')
    try {
      await handle.sync()
    } finally {
      await handle.close()
    }
  },
  link: async (names) => (await succeedsUnlessMissing(link(names.from, names.to)).catch(nullOn('EEXIST'))) ?? false,
  async stat(path) {
    const found = await stat(path, { bigint: true }).catch(nullIfMissing)
    if (found === null) return null
    return {
      inode: found.ino,
      fingerprint: fingerprintOf(found),
      isDirectory: found.isDirectory(),
      permissions: { uid: Number(found.uid), gid: Number(found.gid), mode: Number(found.mode) & 0o7777 },
    }
  },
  open: (path) => open(path, 'r').catch(nullIfMissing),
  async revalidate(path) {
    // Linux bypasses its cache to look up a name that is about to be created. Linking a directory always fails.
    await link(dirname(path), path).catch(nullOn('EEXIST', 'EPERM', 'EACCES', 'ENOENT', 'ESTALE', 'EXDEV'))
  },
}

export function fingerprintOf({ ino, size, mtimeNs }: BigIntStats): string {
  return [ino, size, mtimeNs].join('_')
}

/**
 * Creates a directory unless it exists. It gets the owner and permissions of its parent, so that all users who can
 * write to the parent can use it, no matter which of them created it. Parents with the sticky bit, such as /tmp, are
 * excepted.
 */
export async function makeDirectory(path: string): Promise<void> {
  const isNew = await mkdir(path).then(() => true, nullOn('EEXIST'))
  const parent = isNew === null ? null : await realFileSystem.stat(dirname(path))
  if (parent === null || (parent.permissions.mode & stickyBit) !== 0) return
  const directory = await open(path, 'r')
  try {
    await applyPermissions(directory, parent.permissions)
  } finally {
    await directory.close()
  }
}

const stickyBit = 0o1000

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

type FileErrorCode = keyof typeof constants.errno

export function isFileError(error: unknown, ...codes: FileErrorCode[]): boolean {
  if (!(error instanceof Error && 'code' in error)) return false
  // Node.js has no name for some errors, such as ESTALE.
  const errno = 'errno' in error ? error.errno : null
  return codes.some((code) => code === error.code || -constants.errno[code] === errno)
}

/** Returns a `catch` handler that maps these error codes to null and rethrows all other errors. */
export function nullOn(...codes: FileErrorCode[]): (error: unknown) => null {
  return (error) => {
    if (isFileError(error, ...codes)) return null
    throw error
  }
}

export const nullIfMissing = nullOn('ENOENT', 'ESTALE')

async function succeedsUnlessMissing(step: Promise<void>): Promise<boolean> {
  return (await step.then(() => true, nullIfMissing)) ?? false
}
