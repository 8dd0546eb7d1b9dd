// The file guard's protocol on NFS, which extends that of fence-directory.ts. The guarded file's own name cannot be
// trusted there. A client caches what a name refers to. And before it renames over a file that is open on its machine,
// it moves that file aside in a separate request, which no token guards.
//
// The content therefore lives in the fence directory, as *versions* whose names are never reused. The guarded file is
// a hard link to the latest version, for readers without a guard.
//
// Assumptions
//
//   A1. The server executes each create, link, rename and remove atomically, and makes it durable before it replies.
//   A2. A request may be delayed for any time, and may be repeated, so that it reports a failure although it succeeded.
//       It is not executed after the client has received its reply.
//   A3. A listing that follows the client's own change of that directory is not cached. It may miss the entries that
//       are created or removed meanwhile. All listings below are of this kind.
//   A4. A client looks a name up again if it is asked to create it, or has listed it. Only the guarded file's name
//       needs this: for conflicts, for repairs, and for its content as long as there is no version.
//
// Protocol (nfs-call.ts has steps 1 and 5, and nfs-publication.ts and nfs-receipts.ts have step 4)
//
//   1. Enter. A call creates the NFS marker, its mark, and an empty attempt called its *pin*. It lists the directory
//      and removes the attempts and marks of lower tokens. From now on, no lower token can commit or publish. If any
//      listing shows a mark, version or pin of a higher token, or lacks the call's own pin, the token is stale.
//   2. Read. The call opens the latest version of a listing, or the guarded file if there is none. A second listing
//      confirms that the pin, and so the result, was still valid.
//   3. Commit. The call writes an attempt, lists the directory, and renames the attempt to the next version. This is
//      the moment at which a write takes effect. The first write also records the fingerprint of the guarded file, in
//      an empty file called an *original*.
//   4. Publish. Unless the guarded file is the latest version, the call links that version to an attempt, lists the
//      directory, and renames the attempt to the guarded file. Then it records that in an empty file called a
//      *receipt*, and removes the older versions, oldest first. The guarded file is thus always a listed version, an
//      original, or missing. Any other file is a conflict, and so is one that a receipt shows to be a restored backup.
//   5. Leave. The call removes its pin.
//
// Calls with the same token may overlap, and behave as if they had run one after the other. The name of each attempt
// says which version its call saw before it entered. That version and all later ones are not removed while the attempt
// exists, so no listing of that call can miss the latest version, and the version that it reads stays readable.
//
// If the rename of step 3 fails, the writer must find out whether an earlier copy of the request succeeded (A2). Its
// version may be gone by then, so the name of each version carries a *history*: the last write of each recent token.
// The outcome is unknown only if that history no longer reaches the writer's token, or the server cannot be asked.
//
// A process on the server's own disk follows this protocol once it sees the NFS marker. Before that, it writes the
// guarded file directly, and step 1 removes its attempts even if they have the same token.
import { constants } from 'node:os'
import { join } from 'node:path'
import { GuardError } from './errors.ts'
import { comparePositions, newOriginalName, newVersion } from './fence-entries.ts'
import type { Version } from './fence-entries.ts'
import type { Content, FilePermissions, FileStatus, OpenFile } from './file-system.ts'
import { inCall, listAnew, messageOf, triesMax } from './nfs-call.ts'
import type { Call, FencedFile } from './nfs-call.ts'
import { confirmFile, inspectFile, lookUpFile, publish, warnUnpublished } from './nfs-publication.ts'

/** Receives the open file, or null if it does not exist. The file is closed afterwards. */
export type Reader<Result> = (file: OpenFile | null) => Promise<Result>

export function readOnNfs<Result>(file: FencedFile, reader: Reader<Result>): Promise<Result> {
  return inCall(file, async (call) => {
    const opened = await openLatest(call)
    try {
      return await reader(opened)
    } finally {
      await opened?.close()
    }
  })
}

export function writeOnNfs(file: FencedFile, content: Content): Promise<void> {
  return inCall(file, async (call) => {
    const version = await commit(call, content)
    try {
      await publish(call, { known: version, entries: await call.list() })
    } catch (error) {
      warnUnpublished(call, error)
    }
  })
}

/** Step 2, followed by step 4, so that a read repairs the guarded file and reports a conflict. */
async function openLatest(call: Call): Promise<OpenFile | null> {
  const latest = (await call.list()).versions.at(-1)
  if (latest === undefined) return await openUnversioned(call)
  const opened = await call.fileSystem.open(join(call.fence, latest.name))
  try {
    const entries = await call.list()
    if (opened === null) throw versionMissing(call, latest)
    await publish(call, { known: latest, entries }).catch((error: unknown) => warnUnpublished(call, error))
    return opened
  } catch (error) {
    await opened?.close()
    throw error
  }
}

async function openUnversioned(call: Call): Promise<OpenFile | null> {
  const opened = await openIfFound(call)
  let isConfirmed = false
  try {
    isConfirmed = (await call.list()).versions.length === 0
  } finally {
    if (!isConfirmed) await opened?.close()
  }
  // If an overlapping call has committed the first version meanwhile, it may have moved the file aside.
  return isConfirmed ? opened : await openLatest(call)
}

/** Only a lookup can show that the file is missing. Opening it also fails with ESTALE while the export is withdrawn. */
async function openIfFound(call: Call): Promise<OpenFile | null> {
  for (let tries = 0; tries < triesMax; tries++) {
    if ((await lookUpFile(call)) === null) return null
    const opened = await call.fileSystem.open(call.path)
    if (opened !== null) return opened
  }
  const message = `${call.name} exists, but cannot be opened. Check that the NFS server exports it, and try again`
  throw Object.assign(new Error(message), { code: 'ESTALE' })
}

/** Step 3. Returns the stored version, or throws. That version may not exist, if it counts as overwritten. */
async function commit(call: Call, content: Content): Promise<Version> {
  const { fileSystem, token } = call
  const before = await call.list()
  const known = before.versions.at(-1)
  const present = known === undefined ? await lookUpFile(call) : (await inspectFile(call, before))?.status
  if (present?.isDirectory === true) throw isDirectoryError(call)
  const attempt = call.newAttempt()
  let base: string
  let version: Version
  try {
    await fileSystem.create(attempt, content, present?.permissions ?? (await permissionsOfLatest(call)))
    const entries = await call.list({ hasChanged: true })
    const latest = entries.versions.at(-1)
    // A stream can take long, so check again for a conflict. The file's receipt must also be current before the commit.
    if (known !== undefined) await confirmFile(call, { known, entries })
    else if (latest !== undefined) await inspectFile(call, entries)
    base = latest?.name ?? (await recordOriginal(call, present ?? null))
    version = newVersion(token, latest)
  } catch (error) {
    await fileSystem.remove(attempt)
    throw error
  }
  await renameToVersion(call, { attempt, base, version })
  return version
}

/** Lists again, because an overlapping call may have committed the first version and moved the file aside. */
async function permissionsOfLatest(call: Call): Promise<FilePermissions | null> {
  const latest = (await call.list()).versions.at(-1)
  const status = latest === undefined ? null : await call.fileSystem.stat(join(call.fence, latest.name))
  return status?.permissions ?? null
}

async function recordOriginal({ fileSystem, fence, token }: Call, original: FileStatus | null): Promise<string> {
  const name = newOriginalName(token, original?.fingerprint ?? 'missing')
  await fileSystem.touch(join(fence, name))
  return name
}

interface Commit {
  readonly attempt: string
  /** The name of the version or original that the new version follows. */
  readonly base: string
  readonly version: Version
}

async function renameToVersion(call: Call, { attempt, base, version }: Commit): Promise<void> {
  const { fileSystem, fence } = call
  let failure: unknown = null
  const isRenamed = await fileSystem
    .rename({ from: attempt, to: join(fence, version.name) })
    .catch((error: unknown) => {
      failure = error
      return false
    })
  let isStored: boolean | null
  try {
    // A request that has timed out on a `soft` mount can still be executed, until the attempt is gone.
    if (!isRenamed) await fileSystem.remove(attempt)
    isStored = isRenamed || (await wasStored(call, { base, version }))
    if (isStored === true) await fileSystem.sync(fence)
  } catch (cause) {
    throw outcomeUnknown(call, messageOf(cause), cause)
  }
  if (isStored === true) return
  if (isStored === null) throw outcomeUnknown(call, 'later holders have replaced the file many times since')
  await call.list()
  throw failure ?? call.staleError(null)
}

/** Decides whether a rename that reported a failure has taken effect. Returns null if that cannot be known. */
async function wasStored(call: Call, { base, version }: Omit<Commit, 'attempt'>): Promise<boolean | null> {
  for (let tries = 0; tries < triesMax; tries++) {
    const { versions, originals } = await listAnew(call)
    const latest = versions.at(-1)
    if (latest !== undefined && comparePositions(latest, version) >= 0) {
      // If an overlapping call with the same token wrote this position, our write counts as overwritten by it.
      const lastOfToken = [latest, ...latest.history].find(({ token }) => token <= version.token)
      return lastOfToken === undefined ? null : comparePositions(lastOfToken, version) >= 0
    }
    // The base is removed before our version. If it still exists, the previous listing cannot have missed that version.
    if (tries > 0 && [...versions, ...originals].some(({ name }) => name === base)) return false
  }
  return null
}

function outcomeUnknown({ name, token }: Call, reason: string, cause?: unknown): GuardError {
  const message = `the write of ${name} with token ${token} may or may not have been stored: ${reason}. Read the file before you repeat the change`
  return new GuardError('outcome_unknown', message, { details: { resource: name, token }, cause })
}

function versionMissing({ name, token, fence }: Call, version: Version): GuardError {
  const message = `the latest version of ${name} was removed without the guard: ${join(fence, version.name)}`
  return new GuardError('file_conflict', message, { details: { resource: name, token } })
}

/** The error that the rename would give on a local disk. Here it must come before the commit. */
function isDirectoryError({ path }: Call): Error {
  const error = new Error(`EISDIR: illegal operation on a directory, rename '${path}'`)
  return Object.assign(error, { code: 'EISDIR', errno: -constants.errno.EISDIR, syscall: 'rename', path })
}
