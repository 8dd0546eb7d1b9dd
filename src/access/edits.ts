// The changes that an administrator makes to identities. Each function returns a new document, whether that is then
// written to an access file or replicated. The caller validates the result. A change that makes no sense throws an
// AccessFileError.
import { AccessFileError, parseExpiry, scopedPermissions } from './access-file.ts'
import type { AccessFile, IdentityEntry, KeyEntry } from './access-file.ts'

/** The fields of an identity that say what it may do. */
export type PermissionFields = Omit<IdentityEntry, 'keys' | 'subjects'>

export interface Credentials {
  readonly keys: readonly { readonly identity: string; readonly id: string }[]
  readonly subjects: readonly { readonly identity: string; readonly issuer: string; readonly subject: string }[]
}

export function identityIn({ identities }: AccessFile, name: string): IdentityEntry | undefined {
  return Object.hasOwn(identities, name) ? identities[name] : undefined
}

export function hasPermission(entry: PermissionFields): boolean {
  return entry.administer === true || scopedPermissions.some((permission) => (entry[permission] ?? []).length > 0)
}

export function isValidAt(key: KeyEntry, now: number): boolean {
  return key.revoked !== true && now < expiryOf(key)
}

/** Milliseconds since 1970; Infinity if the key never expires. */
export function expiryOf({ expires = '' }: KeyEntry): number {
  return parseExpiry(expires) ?? Infinity
}

/** Replaces the given fields of an identity, and creates it if necessary. */
export function withFields(file: AccessFile, name: string, fields: IdentityEntry): AccessFile {
  const entry = { ...identityIn(file, name), ...fields }
  return { ...file, identities: { ...file.identities, [name]: entry } }
}

/** Adds a key. The scopes in `permissions` are added to those that the identity has. */
export function withKey(file: AccessFile, name: string, key: KeyEntry, permissions: PermissionFields = {}): AccessFile {
  const before = identityIn(file, name) ?? {}
  const fields = { ...permissions, keys: [...(before.keys ?? []), key] }
  for (const permission of scopedPermissions)
    if (permissions[permission])
      fields[permission] = [...new Set([...(before[permission] ?? []), ...permissions[permission]])]
  return withFields(file, name, fields)
}

/** Makes the identity's keys expire at this time, unless they end earlier anyway. */
export function withKeysExpiring(file: AccessFile, name: string, at: number): AccessFile {
  const expires = new Date(at).toISOString()
  const keys = (identityIn(file, name)?.keys ?? []).map((key) => (isValidAt(key, at) ? { ...key, expires } : key))
  return withFields(file, name, { keys })
}

/** The time from the creation of the identity's newest key to its expiry; null if either is unknown. */
export function lifetimeOfNewestKey(file: AccessFile, name: string): number | null {
  const key = identityIn(file, name)?.keys?.at(-1)
  const lifetimeMs = key === undefined ? NaN : expiryOf(key) - Date.parse(key.created ?? '')
  return lifetimeMs > 0 && lifetimeMs < Infinity ? lifetimeMs : null
}

/** A warning if the identity's newest key in `file` expires and the key that follows it does not. Null otherwise. */
export function permanentKeyWarning(file: AccessFile, name: string, added: KeyEntry): string | null {
  const previous = identityIn(file, name)?.keys?.at(-1)
  if (added.expires !== undefined || previous?.expires === undefined) return null
  return `the new key never expires, although the previous key ${previous.id} has an expiry. If that is a mistake, remove key ${added.id} and use --expires`
}

/**
 * Revokes or removes one key, one JWT subject, or all of those of an identity. A subject cannot be marked as revoked, so
 * it is always removed.
 */
export function withoutCredentials(
  file: AccessFile,
  target: string,
  how: 'revoke' | 'remove',
): Credentials & { readonly file: AccessFile } {
  const keys: Credentials['keys'][number][] = []
  const subjects: Credentials['subjects'][number][] = []
  // A subject that has the name of an identity may belong to another identity.
  const isIdentity = identityIn(file, target) !== undefined
  const identities = Object.entries(file.identities).map(([identity, entry]) => {
    const isSelected = (name: string): boolean => (isIdentity ? identity : name) === target
    const keptKeys = entry.keys?.flatMap((key) => {
      if (!isSelected(key.id)) return [key]
      keys.push({ identity, id: key.id })
      return how === 'revoke' ? [{ ...key, revoked: true }] : []
    })
    const keptSubjects = Object.entries(entry.subjects ?? {}).map(([issuer, all]) => {
      subjects.push(...all.filter(isSelected).map((subject) => ({ identity, issuer, subject })))
      return [issuer, all.filter((subject) => !isSelected(subject))] as const
    })
    const kept = {
      ...(keptKeys && { keys: keptKeys }),
      ...(entry.subjects && { subjects: Object.fromEntries(keptSubjects) }),
    }
    return [identity, { ...entry, ...kept }] as const
  })
  return { file: { ...file, identities: Object.fromEntries(identities) }, keys, subjects }
}

export function allKeys({ identities }: AccessFile): readonly KeyEntry[] {
  return Object.values(identities).flatMap(({ keys = [] }) => keys)
}

export function revokedKeyIds(file: AccessFile): ReadonlySet<string> {
  return new Set(allKeys(file).flatMap((key) => (key.revoked === true ? [key.id] : [])))
}

export function withoutIdentity(file: AccessFile, name: string): AccessFile {
  return { ...file, identities: Object.fromEntries(Object.entries(file.identities).filter(([each]) => each !== name)) }
}

/** The document without its keys. Such a policy can be kept in version control, where it cannot revive a revoked key. */
export function withoutKeys(file: AccessFile): AccessFile {
  const identities = Object.entries(file.identities).map(([name, entry]) => {
    const { keys: _, ...rest } = entry
    return [name, rest] as const
  })
  return { ...file, identities: Object.fromEntries(identities) }
}

/** Replaces the document with `policy`. An identity that lists no `keys` there keeps its current ones. */
export function withPolicy(file: AccessFile, policy: AccessFile, { prune }: { readonly prune: boolean }): AccessFile {
  const missing = Object.keys(file.identities).filter((name) => identityIn(policy, name) === undefined)
  if (missing.length > 0 && !prune)
    throw new AccessFileError(
      `the policy lacks ${missing.join(', ')}. To delete these identities with their keys, use the option prune`,
    )
  const identities = Object.entries(policy.identities).map(([name, entry]) => {
    const keys = entry.keys ?? identityIn(file, name)?.keys
    return [name, { ...entry, ...(keys && { keys }) }] as const
  })
  return { ...policy, identities: Object.fromEntries(identities) }
}
