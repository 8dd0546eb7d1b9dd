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
import { randomBytes } from 'node:crypto'
import { dirname, join } from 'node:path'
import type { FilePermissions, FileSystem } from './file-system.ts'

export interface WriteAttempt {
  readonly fileSystem: FileSystem
  /**
   * The directory that holds the marks and attempts. It must exist. Its own entry is durable once it contains a mark.
   */
  readonly fence: string
  readonly token: number
  readonly content: string | Uint8Array
  /** The owner and permissions for the new file, or null for the defaults. */
  readonly access: FilePermissions | null
}

export type WriteOutcome =
  | { readonly kind: 'acted' }
  /** `highest` is null if another process was raising the highest token at the same moment. */
  | { readonly kind: 'stale'; readonly highest: number | null }

/** Runs the four steps of the protocol. `act` consumes the attempt file and returns whether that file still existed. */
async function attempt(
  { fileSystem, fence, token, content, access }: WriteAttempt,
  act: (attemptPath: string) => Promise<boolean>,
): Promise<WriteOutcome> {
  // Check first, so that an already stale token creates no files.
  const before = highestMark(await fileSystem.list(fence))
  if (before !== null && before > token) return { kind: 'stale', highest: before }
  const own = join(fence, `write-${digits(token)}-${randomBytes(8).toString('hex')}`)
  let isConsumed = false
  try {
    await fileSystem.create(own, content, access)
    await fileSystem.touch(join(fence, `token-${digits(token)}`))
    await fileSystem.sync(fence)
    const names = await fileSystem.list(fence)
    const highest = highestMark(names)
    if (highest !== null && highest > token) return { kind: 'stale', highest }
    await removeLower({ fileSystem, fence, token }, names)
    isConsumed = await act(own)
  } finally {
    if (!isConsumed) await fileSystem.remove(own)
  }
  return isConsumed ? { kind: 'acted' } : { kind: 'stale', highest: highestMark(await fileSystem.list(fence)) }
}

/** Durably replaces the file at `path` with the content, unless the token is stale. */
export async function replace(write: WriteAttempt, path: string): Promise<WriteOutcome> {
  const outcome = await attempt(write, (own) => write.fileSystem.rename({ from: own, to: path }))
  if (outcome.kind === 'acted') await write.fileSystem.sync(dirname(path))
  return outcome
}

/** Records the token as seen without writing any content. The action of step 4 only removes the attempt file. */
export function recordToken({
  fileSystem,
  fence,
  token,
}: Pick<WriteAttempt, 'fileSystem' | 'fence' | 'token'>): Promise<WriteOutcome> {
  return attempt({ fileSystem, fence, token, content: '', access: null }, (own) => fileSystem.remove(own))
}

/** Returns the highest token that has a mark among these file names, or null if there is no mark. */
export function highestMark(names: readonly string[]): number | null {
  const tokens = names.map(parseName).flatMap((name) => (name?.kind === 'token' ? [name.token] : []))
  return tokens.length === 0 ? null : Math.max(...tokens)
}

/** Removes the attempt files of lower tokens, then their mark files. A process that can still act must see the marks. */
async function removeLower(
  { fileSystem, fence, token }: Pick<WriteAttempt, 'fileSystem' | 'fence' | 'token'>,
  names: readonly string[],
): Promise<void> {
  for (const kind of ['write', 'token']) {
    for (const name of names) {
      const parsed = parseName(name)
      if (parsed?.kind === kind && parsed.token < token) await fileSystem.remove(join(fence, name))
    }
  }
}

function digits(token: number): string {
  return String(token).padStart(16, '0')
}

/** Parses the name of a mark or attempt file. Returns null for any other file. */
function parseName(name: string): { readonly kind: string; readonly token: number } | null {
  const [, kind, token] = /^(token(?=-[0-9]+$)|write)-([0-9]{16})(?:-|$)/.exec(name) ?? []
  return kind === undefined ? null : { kind, token: Number(token) }
}
