// Tells a restored backup from an interrupted write on NFS: a part of step 4 of the protocol in nfs-protocol.ts. Both
// leave the guarded file linked to a version that is not the latest, but only the write may be completed.
//
// A *receipt* records that a version was the guarded file, and with which fingerprint. From then on, the guard never
// makes the file an older version. Lower tokens cannot, because of step 1. A call with the same token lists the
// directory after it has linked its attempt, and gives up if there is a later version. If it linked the attempt before
// that version existed, the author of the receipt sees the attempt, and removes it before it looks the file up.
import { dirname, join } from 'node:path'
import { compareVersions, receiptName } from './fence-entries.ts'
import type { FenceEntries, Receipt, VersionId } from './fence-entries.ts'
import type { Call } from './nfs-call.ts'

/** Keeps overlapping calls from publishing a version before `known`, which existed before `entries` was listed. */
export async function removeOlderLinks(call: Call, known: VersionId, entries: FenceEntries): Promise<void> {
  for (const { name, publishes } of entries.attempts) {
    const isOlder = publishes !== null && publishes !== 'unknown' && compareVersions(publishes, known) < 0
    if (isOlder) await call.fileSystem.remove(join(call.fence, name))
  }
}

/** Records the file that was looked up after `removeOlderLinks`, and removes the receipts that this makes obsolete. */
export async function writeReceipt(
  { fileSystem, fence, path, token }: Call,
  { version, fingerprint }: Omit<Receipt, 'name'>,
  { attempts, receipts }: FenceEntries,
): Promise<void> {
  const isFirst = !receipts.some((receipt) => compareVersions(receipt.version, version) === 0)
  // An overlapping call of release 1.1.0 can still publish an older version. A later call writes the receipt instead.
  if (isFirst && attempts.some((attempt) => attempt.token === token && attempt.publishes === 'unknown')) return
  const name = receiptName(version, fingerprint)
  if (!receipts.some((receipt) => receipt.name === name)) {
    // After a power failure on the server, the guarded file must not be older than the receipt.
    await fileSystem.sync(dirname(path))
    await fileSystem.touch(join(fence, name))
  }
  const obsolete = receipts.filter((receipt) => receipt.name !== name && compareVersions(receipt.version, version) <= 0)
  for (const receipt of obsolete) await fileSystem.remove(join(fence, receipt.name))
}

/** Whether the receipts show that the guard has not left the file in this state. `version` is null for an original. */
export function isRestored(
  { version, fingerprint }: { readonly version: VersionId | null; readonly fingerprint: string },
  { receipts, versions }: FenceEntries,
): boolean {
  // A receipt can outlive its version, as when release 1.0.0 has removed all versions.
  const valid = receipts.filter((receipt) => versions.some((one) => compareVersions(one, receipt.version) === 0))
  if (version === null) return valid.length > 0
  if (valid.some((receipt) => compareVersions(receipt.version, version) > 0)) return true
  // A copy of the latest version loses nothing. A copy of an earlier one would be replaced by an interrupted write.
  const isLatest = versions.every((one) => compareVersions(one, version) <= 0)
  const own = valid.filter((receipt) => compareVersions(receipt.version, version) === 0)
  return !isLatest && own.length > 0 && own.every((receipt) => receipt.fingerprint !== fingerprint)
}
