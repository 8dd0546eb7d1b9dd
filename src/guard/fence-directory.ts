// The protocol by which processes that share only a directory agree on the highest fencing token. It uses no lock that
// a crash could leave behind, and a process paused at any point cannot act after a higher token has been seen.
//
// A *mark* file `token-34` records that token 34 was seen. An *attempt* file `write-34-..` permits one action: the
// process acts by renaming or removing that file, which succeeds at most once, and only while the file exists. A
// process
//
//   1. creates its attempt,
//   2. creates the mark for its token and syncs it,
//   3. lists the directory: if there is a higher mark, its token is stale; otherwise it removes all attempts of lower
//      tokens, and then all lower marks,
//   4. acts, if its attempt still exists; otherwise a process with a higher token has removed it, and the token is
//      stale.
//
// A lower token cannot act after a higher one has completed step 3. If the lower attempt existed when the higher
// process listed the directory, that process removed it. If it was created later, the lower process listed the
// directory after the higher mark was created, and sees that mark. A listing may miss a mark that is removed while the
// directory is read. But a process that removes a mark has created a higher one and has first removed the attempts it
// saw; so either it saw the lower attempt, or it created its own mark before this listing began. The argument repeats
// for ever higher tokens, and the highest mark is never removed.
//
// This is all that a local disk needs. nfs-protocol.ts extends it for NFS, and leaves a marker in the directory. A
// process on the NFS server's own disk that lists this marker gives up before step 4, and uses that protocol too.
import { dirname, join } from 'node:path'
import { markName, newAttemptName, parseEntries } from './fence-entries.ts'
import type { Attempt, FenceEntries } from './fence-entries.ts'
import type { Content, FilePermissions, FileSystem } from './file-system.ts'
import { hasExited } from './process-identity.ts'

export interface FenceAccess {
  readonly fileSystem: FileSystem
  /**
   * The directory that holds the marks and attempts. It must exist. Its own entry is durable once it contains a mark.
   */
  readonly fence: string
  readonly token: number
}

export interface WriteAttempt extends FenceAccess {
  readonly content: Content
  /** The owner and permissions for the new file, or null for the defaults. */
  readonly access: FilePermissions | null
}

export type WriteOutcome =
  | { readonly kind: 'acted' }
  /** `highest` is null if another process was raising the highest token at the same moment. */
  | { readonly kind: 'stale'; readonly highest: number | null }
  /** The directory has the NFS marker, and the process did not act. */
  | { readonly kind: 'uses_nfs' }

/** Runs the four steps of the protocol. `act` consumes the attempt file and returns whether that file still existed. */
async function attempt(write: WriteAttempt, act: (attemptPath: string) => Promise<boolean>): Promise<WriteOutcome> {
  const { fileSystem, fence, token, content, access } = write
  // Check first, so that an already stale token creates no files.
  const early = obstacleIn(await listEntries(write), token)
  if (early !== null) return early
  const own = join(fence, newAttemptName({ token, pins: null }))
  let isConsumed = false
  try {
    await fileSystem.create(own, content, access)
    await fileSystem.touch(join(fence, markName(token)))
    await fileSystem.sync(fence)
    const entries = await listEntries(write)
    const obstacle = obstacleIn(entries, token)
    if (obstacle !== null) return obstacle
    await removeSuperseded(write, entries)
    isConsumed = await act(own)
  } finally {
    if (!isConsumed) await fileSystem.remove(own)
  }
  if (isConsumed) return { kind: 'acted' }
  const entries = await listEntries(write)
  return obstacleIn(entries, token) ?? { kind: 'stale', highest: entries.highest }
}

/** Durably replaces the file at `path` with the content, unless the token is stale. */
export async function replace(write: WriteAttempt, path: string): Promise<WriteOutcome> {
  const outcome = await attempt(write, (own) => write.fileSystem.rename({ from: own, to: path }))
  if (outcome.kind === 'acted') await write.fileSystem.sync(dirname(path))
  return outcome
}

/** Records the token as seen without writing any content. The action of step 4 only removes the attempt file. */
export function recordToken({ fileSystem, fence, token }: FenceAccess): Promise<WriteOutcome> {
  return attempt({ fileSystem, fence, token, content: '', access: null }, (own) => fileSystem.remove(own))
}

export async function listEntries({ fileSystem, fence }: Omit<FenceAccess, 'token'>): Promise<FenceEntries> {
  return parseEntries(await fileSystem.list(fence))
}

/**
 * Removes the attempts and turns of lower tokens and of exited processes, and then the lower marks. The order matters,
 * because a process that can still act must see the marks.
 */
export async function removeSuperseded(
  { fileSystem, fence, token }: FenceAccess,
  { attempts, turns, marks }: FenceEntries,
): Promise<void> {
  const superseded = [
    ...[...attempts, ...turns].filter((one) => one.token < token || (one.token === token && isAbandoned(one))),
    ...marks.filter((mark) => mark.token < token),
  ]
  for (const { name } of superseded) await fileSystem.remove(join(fence, name))
}

function isAbandoned({ process }: Pick<Attempt, 'process'>): boolean {
  return process !== null && hasExited(process)
}

function obstacleIn({ highest, usesNfs }: FenceEntries, token: number): WriteOutcome | null {
  if (highest !== null && highest > token) return { kind: 'stale', highest }
  return usesNfs ? { kind: 'uses_nfs' } : null
}
