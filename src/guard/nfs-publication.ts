// Keeps the guarded file on NFS linked to its latest version, detects a file that was replaced without the guard, and
// removes old versions: step 4 of the protocol in nfs-protocol.ts.
import { basename, dirname, join } from 'node:path'
import { GuardError, isGuardError } from './errors.ts'
import { compareVersions, randomPart } from './fence-entries.ts'
import type { FenceEntries, Version } from './fence-entries.ts'
import { nullOn } from './file-system.ts'
import type { FileStatus } from './file-system.ts'
import { changeDirectory, inCall, listAnew, messageOf, triesMax } from './nfs-call.ts'
import type { Call } from './nfs-call.ts'
import { isRestored, removeOlderLinks, writeReceipt } from './nfs-receipts.ts'

interface PublishedFile {
  readonly status: FileStatus
  /** Null if the file is still the original. */
  readonly version: Version | null
}

interface Progress {
  /** A version that existed before `entries` was listed, or that a later version at its position has overtaken. */
  readonly known: Version
  readonly entries: FenceEntries
}

/** Publishes the latest version unless it is published, and removes the versions before it. */
export async function publish(call: Call, start: Progress): Promise<void> {
  let { known, entries } = start
  for (let tries = 0; tries < triesMax;) {
    const latest = entries.versions.at(-1) ?? known
    const published = await confirmFile(call, { known, entries })
    if (published !== null && compareVersions(published, latest) >= 0) {
      // Only the version that is the file can make others obsolete. After a failed rename, `known` may not exist. A later
      // version is left to its own call, because a slow call might never catch up with a faster one.
      if (published.name === known.name) await removeOlder(call, { known, entries })
      return
    }
    await linkFile(call, latest)
    // Overlapping calls may have published a later version, which this call has just replaced.
    tries = latest.name === known.name ? tries + 1 : 0
    known = latest
    entries = await call.list()
  }
  throw new Error(`the file was still not linked after ${triesMax} tries`)
}

/** Returns the version that the guarded file is, if any, and writes its receipt if that is `known`. Throws on a conflict. */
export async function confirmFile(call: Call, { known, entries }: Progress): Promise<Version | null> {
  await removeOlderLinks(call, known, entries)
  const file = await inspectFile(call, entries)
  if (file?.version?.name === known.name) {
    await writeReceipt(call, { version: known, fingerprint: file.status.fingerprint }, entries)
  }
  return file?.version ?? null
}

/** Handles a failure of `publish`. Only a conflict fails the call, because the latest version is stored in any case. */
export function warnUnpublished(call: Call, error: unknown): void {
  if (!isGuardError(error)) {
    call.warn(`${call.name} may be missing or outdated for readers without the guard (${messageOf(error)})`)
  } else if (error.code !== 'token_stale') {
    throw error
  }
}

async function linkFile(call: Call, version: Version): Promise<void> {
  const { fileSystem, fence, path } = call
  const attempt = call.newAttempt(version)
  let isReplaced: boolean | null
  try {
    const hasChanged = await fileSystem.link({ from: join(fence, version.name), to: attempt })
    const { versions } = await call.list({ hasChanged })
    // A later version may already have its receipt, after which the file must not go back.
    if (versions.some((other) => compareVersions(other, version) > 0)) return
    // These errors mean that the client failed to move the open file aside.
    isReplaced = await fileSystem.rename({ from: attempt, to: path }).catch(nullOn('ETXTBSY', 'EBUSY'))
  } finally {
    // A rename between two links to the same file leaves both in place.
    await fileSystem.remove(attempt)
  }
  if (isReplaced !== true) await repairForSuccessor(call)
}

/**
 * A failed rename may have moved a successor's file aside. A stale token cannot put it back, so this publishes under the
 * highest token, as a read that overlaps the successor's calls would.
 */
async function repairForSuccessor(call: Call): Promise<void> {
  const { highest } = await listAnew(call)
  if (highest === null || highest <= call.token) return
  await inCall({ ...call, token: highest }, async (repair) => {
    const known = (await repair.list()).versions.at(-1)
    if (known !== undefined) await publish(repair, { known, entries: await repair.list() })
  })
}

async function removeOlder(call: Call, { known, entries }: Progress): Promise<void> {
  const { fileSystem, fence, token, path } = call
  const others = entries.attempts.filter((attempt) => attempt.token === token && attempt.name !== call.pinName)
  const pinned = Math.min(...others.map(({ pins }) => pins ?? 0))
  if (pinned === 0) return
  const older = entries.versions.filter(
    (version) => compareVersions(version, known) < 0 && (version.token < token || version.sequence < pinned),
  )
  const obsolete = [...entries.originals, ...older]
  // After a power failure on the server, the guarded file must not be a version that has been removed.
  if (obsolete.length > 0) await fileSystem.sync(dirname(path))
  for (const { name } of obsolete) await fileSystem.remove(join(fence, name))
}

/** Returns what the guarded file is, or null if it is missing. Throws `file_conflict` if the guard did not put it there. */
export async function inspectFile(call: Call, entries: FenceEntries): Promise<PublishedFile | null> {
  let status = await lookUpFile(call)
  while (status !== null) {
    const listed = await findAmong(call, status, entries)
    if (isPublishedByGuard(listed, entries)) return listed
    const current = await call.list()
    const file = await findAmong(call, status, current)
    if (isPublishedByGuard(file, current)) return file
    // Another call may have published a later version, and removed this one.
    const again = await lookUpFile(call)
    if (again?.fingerprint === status.fingerprint) throw fileConflict(call)
    // The version looked restored only because of that call's receipt. A slow call might be overtaken at every try.
    if (file !== null && again !== null && again.inode !== status.inode) return file
    status = again
  }
  return null
}

/** Whether the guard has put the file there, and no restore has. */
function isPublishedByGuard(file: PublishedFile | null, entries: FenceEntries): boolean {
  return file !== null && !isRestored({ version: file.version, fingerprint: file.status.fingerprint }, entries)
}

async function findAmong(call: Call, status: FileStatus, entries: FenceEntries): Promise<PublishedFile | null> {
  for (const version of entries.versions.toReversed()) {
    const candidate = await call.fileSystem.stat(join(call.fence, version.name))
    if (candidate?.inode === status.inode) return { status, version }
  }
  const isOriginal = entries.originals.some(({ fingerprint }) => fingerprint === status.fingerprint)
  return isOriginal ? { status, version: null } : null
}

/** Looks the guarded file up past the client's cache. Returns null if it does not exist. */
export async function lookUpFile(call: Call): Promise<FileStatus | null> {
  const { fileSystem, path } = call
  for (let tries = 0; tries < triesMax; tries++) {
    await fileSystem.revalidate(path)
    const status = await fileSystem.stat(path)
    if (status !== null || !(await isListed(call))) return status
  }
  const message = `${call.name} exists, but this NFS client has cached that it does not. Try again in a minute`
  throw Object.assign(new Error(message), { code: 'ESTALE' })
}

/** Only a listing of the parent directory can disprove a cached absence. */
async function isListed({ fileSystem, fence, path }: Call): Promise<boolean> {
  const parent = dirname(path)
  const prefix = `${basename(fence).slice(0, probePrefixLengthMax)}-probe-`
  await changeDirectory(fileSystem, () => join(parent, prefix + randomPart()))
  const names = await fileSystem.list(parent)
  const abandoned = names.filter((name) => name.startsWith(prefix) && /-probe-[0-9a-f]{16}$/.test(name))
  for (const name of abandoned) await fileSystem.remove(join(parent, name))
  return names.includes(basename(path))
}

/** Keeps the name of a probe within 255 bytes of UTF-8. */
const probePrefixLengthMax = 64

function fileConflict({ name, token, fence }: Call): GuardError {
  const message =
    `${name} was replaced without the guard or restored from a backup, and is not its latest version in ${fence}. ` +
    `Stop all writers. To keep the file, delete ${join(fence, 'write-*')}. ` +
    'To return to the latest version, delete the file'
  return new GuardError('file_conflict', message, { details: { resource: name, token } })
}
