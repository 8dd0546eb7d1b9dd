// An immutable index of one version of the identities, which maps access keys and JWT subjects to them. Every change
// creates a new policy.
import { hash, timingSafeEqual } from 'node:crypto'
import { isDeepStrictEqual } from 'node:util'
import { defaultQuota } from './access-file.ts'
import type { AccessFile, IdentityEntry, KeyEntry } from './access-file.ts'
import type { HashedKey } from './access-keys.ts'
import { expiryOf } from './edits.ts'
import { allLocks, Permissions } from './permissions.ts'

export interface Identity {
  readonly name: string
  readonly permissions: Permissions
  readonly limit: number
}

export interface KnownKey {
  readonly identity: Identity
  readonly entry: KeyEntry
  readonly sha256: Buffer
  /** Milliseconds since 1970; Infinity if the key never expires. */
  readonly expiresAt: number
}

export interface ChangedNames {
  readonly identities: readonly string[]
  readonly issuers: readonly string[]
}

/** No other identity can have this name. */
export const emergency: Identity = { name: '(emergency)', permissions: Permissions.all, limit: defaultQuota }

export class Policy {
  /** Hash of the access file, ignoring white space. */
  readonly digest: string
  readonly file: AccessFile
  readonly #identities = new Map<string, Identity>()
  readonly #keys = new Map<string, KnownKey>()
  readonly #subjects = new Map<string, Identity>()

  /** The keys with the ids in `alsoRevoked` count as revoked, although `file` does not say so. */
  constructor(file: AccessFile, alsoRevoked: ReadonlySet<string> = new Set()) {
    this.file = structuredClone(file)
    this.digest = hash('sha256', JSON.stringify(file)).slice(0, 12)
    // The emergency key comes first, so that it cannot take the place of a revoked key with the same id.
    if (file.emergencyKey !== undefined) this.#addKey(emergency, file.emergencyKey)
    for (const [name, given] of Object.entries(file.identities)) {
      const identity: Identity = { name, permissions: permissionsOf(given), limit: given.limit ?? defaultQuota }
      this.#identities.set(name, identity)
      for (const entry of given.keys ?? [])
        this.#addKey(identity, alsoRevoked.has(entry.id) ? { ...entry, revoked: true } : entry)
      for (const [issuer, subjects] of Object.entries(given.subjects ?? {}))
        for (const subject of subjects) this.#subjects.set(`${issuer} ${subject}`, identity)
    }
  }

  #addKey(identity: Identity, entry: KeyEntry): void {
    this.#keys.set(entry.id, { identity, entry, sha256: Buffer.from(entry.sha256), expiresAt: expiryOf(entry) })
  }

  /** Null if there is no key with this id and this hash. */
  findByKey({ id, sha256 }: HashedKey): KnownKey | null {
    const known = this.#keys.get(id)
    return known !== undefined && timingSafeEqual(known.sha256, Buffer.from(sha256)) ? known : null
  }

  findByName(name: string): Identity | null {
    return this.#identities.get(name) ?? null
  }

  findBySubject(issuerName: string, subject: string): Identity | null {
    return this.#subjects.get(`${issuerName} ${subject}`) ?? null
  }

  /** The earliest expiry, past or future, of a key that is not revoked; Infinity if there is none. */
  get earliestKeyExpiry(): number {
    let earliest = Infinity
    for (const { identity, entry, expiresAt } of this.#keys.values())
      if (entry.revoked !== true && identity !== emergency) earliest = Math.min(earliest, expiresAt)
    return earliest
  }

  /** The identities that lose a key, a JWT subject or the permission to hold some lock under the policy `next`. */
  identitiesReducedBy(next: Policy): ReadonlySet<string> {
    const names = new Set<string>()
    for (const { identity, entry } of this.#keys.values()) {
      const now = next.findByKey(entry)
      const isKept = now?.identity.name === identity.name && now.entry.revoked !== true
      if (entry.revoked !== true && !isKept) names.add(identity.name)
    }
    for (const [subject, { name }] of this.#subjects) if (next.#subjects.get(subject)?.name !== name) names.add(name)
    for (const { name, permissions } of this.#identities.values()) {
      const now = next.#identities.get(name)?.permissions ?? Permissions.none
      if (!now.includes(permissions, 'hold')) names.add(name)
    }
    return names
  }
}

/** The names of the identities and issuers that `after` adds, changes or removes. */
export function changesBetween(before: AccessFile, after: AccessFile): ChangedNames {
  return {
    identities: changedNames(before.identities, after.identities),
    issuers: changedNames(before.issuers, after.issuers),
  }
}

function changedNames(before: Readonly<Record<string, object>> = {}, after: typeof before = {}): readonly string[] {
  return Object.keys({ ...before, ...after }).filter((name) => !isDeepStrictEqual(before[name], after[name]))
}

export function permissionsOf({ read = [], hold = [], operate = [], administer }: IdentityEntry): Permissions {
  return new Permissions({ read, hold, operate, administer: administer === true ? [allLocks] : [] })
}
