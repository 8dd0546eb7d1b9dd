// The lifetime of one guarded call on NFS, from entering the fence directory to leaving it: steps 1 and 5 of the
// protocol in nfs-protocol.ts.
import { join } from 'node:path'
import { staleToken } from './errors.ts'
import type { GuardError } from './errors.ts'
import { listEntries, removeSuperseded } from './fence-directory.ts'
import type { FenceAccess } from './fence-directory.ts'
import { markName, newAttemptName, nfsMarker } from './fence-entries.ts'
import type { FenceEntries, VersionId } from './fence-entries.ts'
import { isFileError } from './file-system.ts'
import type { NfsFileSystem } from './file-system.ts'

export interface FencedFile extends FenceAccess {
  readonly fileSystem: NfsFileSystem
  /** The real path of the guarded file. */
  readonly path: string
  /** The path as the caller gave it, for messages. */
  readonly name: string
  /** Reports a problem that does not change the result of the call. */
  readonly warn: (message: string) => void
}

export interface Call extends FencedFile {
  readonly pinName: string
  /** Returns the path for a new attempt, which pins the same versions as the call's pin. */
  newAttempt(publishes?: VersionId): string
  /**
   * Lists the fence directory anew, and throws if the token is stale. Set `hasChanged` if this call has just created
   * an entry there, which saves two requests.
   */
  list(options?: { readonly hasChanged: boolean }): Promise<FenceEntries>
  staleError(highest: number | null): GuardError
}

/** How often a step is tried that can fail because of a race with another client, or a repeated request. */
export const triesMax = 5

/** Runs `body` while no lower token can act. */
export async function inCall<Result>(file: FencedFile, body: (call: Call) => Promise<Result>): Promise<Result> {
  // This listing may be cached. An old one only pins more versions, and delays the rejection of a stale token.
  const before = await listEntries(file)
  throwIfHigher(file, before)
  const call = createCall(file, before)
  const pin = join(file.fence, call.pinName)
  try {
    await enter(call, before)
    return await body(call)
  } catch (error) {
    // A higher token removes the files of this call, even those that are open.
    if (isFileError(error, 'ENOENT', 'ESTALE', 'EBUSY')) throwIfHigher(file, await listAnew(call))
    throw error
  } finally {
    await file.fileSystem.remove(pin).catch((error: unknown) => file.warn(`cannot remove ${pin} (${messageOf(error)})`))
  }
}

function createCall(file: FencedFile, before: FenceEntries): Call {
  const { fence, name, token } = file
  const latest = before.versions.at(-1)
  const pins = latest?.token === token ? latest.sequence : 0
  const call: Call = {
    ...file,
    pinName: newAttemptName({ token, pins }),
    newAttempt: (publishes) => join(fence, newAttemptName({ token, pins }, publishes)),
    staleError: (highest) => staleToken({ resource: name, token, highest }),
    async list(options) {
      const entries = options?.hasChanged === true ? await listEntries(call) : await listAnew(call)
      throwIfHigher(call, entries)
      if (!entries.attempts.some((attempt) => attempt.name === call.pinName)) throw call.staleError(null)
      return entries
    },
  }
  return call
}

async function enter(call: Call, before: FenceEntries): Promise<void> {
  const { fileSystem, fence, token } = call
  if (!before.usesNfs) await fileSystem.touch(join(fence, nfsMarker))
  if (!before.marks.some((mark) => mark.token === token)) await fileSystem.touch(join(fence, markName(token)))
  // The pin comes last, because only its creation is certain to be this client's own change.
  const hasChanged = await fileSystem.touch(join(fence, call.pinName))
  await fileSystem.sync(fence)
  const entries = await call.list({ hasChanged })
  const local = entries.attempts.filter((attempt) => attempt.token === token && attempt.pins === null)
  for (const { name } of local) await fileSystem.remove(join(fence, name))
  await removeSuperseded(call, entries)
}

/** Lists the fence directory past the client's cache, even if the token is stale. */
export async function listAnew(call: Call): Promise<FenceEntries> {
  await changeDirectory(call.fileSystem, () => call.newAttempt())
  return await listEntries(call)
}

/** Creates and removes an empty file, so that the next listing of its directory is not cached. */
export async function changeDirectory(fileSystem: NfsFileSystem, newPath: () => string): Promise<void> {
  let hasChanged = false
  // If both requests are repeated, the client does not learn that they succeeded.
  while (!hasChanged) {
    const path = newPath()
    const isCreated = await fileSystem.touch(path)
    hasChanged = (await fileSystem.remove(path)) || isCreated
  }
}

function throwIfHigher({ name, token }: FencedFile, { highest }: FenceEntries): void {
  if (highest !== null && highest > token) throw staleToken({ resource: name, token, highest })
}

export function messageOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error)
}
