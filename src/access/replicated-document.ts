// The rules for a document that the cluster replicates, beyond those of an access file. It takes effect on all nodes at
// once and cannot be corrected with an editor, so a change must leave an administrator who can make the next one.
import { isAbsolute, normalize, sep } from 'node:path'
import { AccessFileError, checkAccessFile } from './access-file.ts'
import type { AccessFile } from './access-file.ts'
import type { Credential } from './access.ts'
import { expiryOf } from './edits.ts'
import { Policy } from './policy.ts'
import type { Identity } from './policy.ts'

/** The document fits into one log entry and one request. This is enough for about 1000 identities with a key each. */
export const documentBytesMax = 250_000
/** `HoldfastKeyExpiring` fires this long before a key expires. */
const expiryNoticeMs = 7 * 86_400_000

/** The part of an access file that is replicated. */
export function replicatedPart({ identities, issuers = {} }: AccessFile): AccessFile {
  return { identities, issuers }
}

/** Validates the document and returns its text. Throws AccessFileError. */
export function serializeDocument(document: AccessFile): string {
  const { issuers = {} } = checkAccessFile(document)
  for (const [name, { keys = '' }] of Object.entries(issuers)) {
    // An administrator of the cluster need not have access to its hosts, and must not make nodes read any file.
    if (!keys.includes('://') && (isAbsolute(keys) || normalize(keys).split(sep).includes('..')))
      throw new AccessFileError(
        `issuers.${name}.keys must be an https URL, or a relative path inside the directory of the access file`,
      )
  }
  const text = JSON.stringify(replicatedPart(document))
  if (/hf_[0-9a-f]{12}_[0-9a-f]{64}/.test(text))
    throw new AccessFileError('a note or another field contains a whole access key. Refer to a key by its id')
  const bytes = documentBytes(text)
  if (bytes <= documentBytesMax) return text
  throw new AccessFileError(
    `the identities would take ${bytes} bytes, and the limit is ${documentBytesMax}. Remove keys that are no longer used`,
  )
}

/**
 * The size that counts toward the limit. Each key counts as if it were revoked already, so that a revocation never fails
 * for lack of room.
 */
export function documentBytes(text: string): number {
  const countOf = (member: RegExp): number => text.match(member)?.length ?? 0
  const unmarked = countOf(/[{,]"sha256":"/g) - countOf(/[{,]"revoked":(?:true|false)/g)
  return Buffer.byteLength(text) + unmarked * ',"revoked":true'.length
}

interface Change {
  /** Null for the first document. */
  readonly before: AccessFile | null
  readonly after: AccessFile
  /** The credential of the administrator who makes the change; null for a node. */
  readonly caller: Credential | null
  readonly now: number
}

/**
 * Throws AccessFileError if the change may lock the administrators out. That some administrator has a key does not prove
 * that anyone still knows it, so the caller's own credential must stay valid too.
 */
export function checkNoLockout({ before, after, caller, now }: Change): void {
  const until = administeredUntil(after)
  if (until <= now) throw new AccessFileError('no administrator would have a valid key or a JWT subject')
  if (before === null) return
  if (until < Math.min(administeredUntil(before), now + expiryNoticeMs))
    throw new AccessFileError(
      `the last key of an administrator would expire at ${new Date(until).toISOString()}. First add one that lasts longer than a week`,
    )
  if (caller === null) return
  const advice = 'Make this change with another key of an administrator'
  if (administersUntil(after, caller) < Math.min(administersUntil(before, caller), now + expiryNoticeMs))
    throw new AccessFileError(
      `the key or JWT of this request would stop administering, now or within a week. ${advice}`,
    )
  if (caller.kind === 'token' && keySourceOf(before, caller.issuer) !== keySourceOf(after, caller.issuer))
    throw new AccessFileError(`other signing keys may not verify the JWT of this request. ${advice}`)
}

function keySourceOf({ issuers = {} }: AccessFile, iss: string): string | undefined {
  return Object.values(issuers).find(({ issuer }) => issuer === iss)?.keys
}

/** When the last credential of an administrator expires. */
function administeredUntil({ identities }: AccessFile): number {
  let until = -Infinity
  for (const { administer, keys = [], subjects = {} } of Object.values(identities)) {
    if (administer !== true) continue
    if (Object.values(subjects).some((list) => list.length > 0)) return Infinity
    for (const key of keys) if (key.revoked !== true) until = Math.max(until, expiryOf(key))
  }
  return until
}

/** -Infinity if the credential is not that of an administrator. A JWT counts as lasting, because its issuer renews it. */
function administersUntil(document: AccessFile, credential: Credential): number {
  const policy = new Policy(document)
  const administers = (identity: Identity | null): boolean => identity?.permissions.onAll('administer') === true
  if (credential.kind === 'key') {
    const known = policy.findByKey(credential)
    return known !== null && known.entry.revoked !== true && administers(known.identity) ? known.expiresAt : -Infinity
  }
  if (credential.kind !== 'token') return -Infinity
  const isAdministrator = Object.entries(document.issuers ?? {}).some(
    ([alias, { issuer, audience }]) =>
      issuer === credential.issuer &&
      credential.audiences.includes(audience) &&
      administers(policy.findBySubject(alias, credential.subject)),
  )
  return isAdministrator ? Infinity : -Infinity
}
