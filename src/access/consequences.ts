// Describes a change of the identities by its effect on callers, so that an administrator can review it. It compares what
// the documents mean and not their text: a scope that another one covers changes nothing, and a new URL of an issuer
// changes every identity with a subject of that issuer.
import { defaultQuota } from './access-file.ts'
import type { AccessFile, IdentityEntry, IssuerEntry, KeyEntry } from './access-file.ts'
import { expiryOf, identityIn, isValidAt } from './edits.ts'
import { permissionNames } from './permissions.ts'
import type { Permission, Permissions, ScopeDifference } from './permissions.ts'
import { changesBetween, permissionsOf } from './policy.ts'

export type ChangeKind = 'added' | 'changed' | 'deleted'

export interface Consequences {
  readonly identities: readonly IdentityChange[]
  readonly issuers: readonly IssuerChange[]
}

export interface IdentityChange {
  readonly name: string
  readonly action: ChangeKind
  /** A permission that another one includes is listed too. */
  readonly permissions: Difference<ScopeDifference & { readonly permission: Permission }>
  readonly subjects: Difference<Subject>
  readonly keys: readonly KeyChange[]
  /** Null if the limit stays the same. An identity that does not exist counts as having the default. */
  readonly limit: { readonly before: number; readonly after: number } | null
}

export interface Difference<Item> {
  readonly gained: readonly Item[]
  readonly lost: readonly Item[]
}

/** The claims `iss`, `aud` and `sub` of the JWTs that authenticate as an identity. */
export interface Subject {
  readonly issuer: string
  readonly audience: string
  readonly subject: string
}

/** Null if the key does not exist. */
export type KeyState = 'valid' | 'expired' | 'revoked' | null

export interface KeyChange {
  readonly id: string
  readonly before: KeyState
  readonly after: KeyState
  /** The expiry after the change, or null for none. */
  readonly expires: string | null
}

export interface IssuerChange {
  readonly name: string
  readonly action: ChangeKind
  readonly before: IssuerEntry | null
  readonly after: IssuerEntry | null
}

export interface Documents {
  readonly before: AccessFile
  readonly after: AccessFile
}

/** `now` is in milliseconds since 1970. */
export function consequencesOf(documents: Documents, now: number): Consequences {
  const { before, after } = documents
  const changed = changesBetween(before, after)
  const usingIssuers = Object.entries(after.identities)
    .filter(([, { subjects = {} }]) => changed.issuers.some((alias) => Object.hasOwn(subjects, alias)))
    .map(([name]) => name)
  const edited = new Set(changed.identities)
  const identities = [...new Set([...edited, ...usingIssuers])]
    .map((name) => identityChange(name, documents, now))
    .filter(({ name, subjects }) => edited.has(name) || subjects.gained.length + subjects.lost.length > 0)
  const issuers = changed.issuers.map((name) => {
    const entries = { before: issuerIn(before, name), after: issuerIn(after, name) }
    return { name, action: kindOf(entries), ...entries }
  })
  return { identities, issuers }
}

function identityChange(name: string, documents: Documents, now: number): IdentityChange {
  const before = identityIn(documents.before, name) ?? null
  const after = identityIn(documents.after, name) ?? null
  const had = permissionsOf(before ?? {})
  const has = permissionsOf(after ?? {})
  const oldSubjects = subjectsOf(documents.before, before)
  const newSubjects = subjectsOf(documents.after, after)
  const limit = { before: before?.limit ?? defaultQuota, after: after?.limit ?? defaultQuota }
  return {
    name,
    action: kindOf({ before, after }),
    permissions: { gained: permissionsBeyond(has, had), lost: permissionsBeyond(had, has) },
    subjects: { gained: valuesBeyond(newSubjects, oldSubjects), lost: valuesBeyond(oldSubjects, newSubjects) },
    keys: keyChanges({ before: keysOf(before), after: keysOf(after) }, now),
    limit: limit.before === limit.after ? null : limit,
  }
}

function kindOf({ before, after }: { readonly before: object | null; readonly after: object | null }): ChangeKind {
  return before === null ? 'added' : after === null ? 'deleted' : 'changed'
}

function issuerIn({ issuers = {} }: AccessFile, alias: string): IssuerEntry | null {
  return Object.hasOwn(issuers, alias) ? (issuers[alias] ?? null) : null
}

function permissionsBeyond(own: Permissions, other: Permissions): IdentityChange['permissions']['gained'] {
  return permissionNames.flatMap((permission) => own.beyond(other, permission).map((each) => ({ permission, ...each })))
}

function subjectsOf(file: AccessFile, entry: IdentityEntry | null): ReadonlyMap<string, Subject> {
  const subjects = Object.entries(entry?.subjects ?? {}).flatMap(([alias, list]) => {
    const trusted = issuerIn(file, alias)
    return trusted === null
      ? []
      : list.map((subject) => ({ issuer: trusted.issuer, audience: trusted.audience, subject }))
  })
  return new Map(subjects.map((each) => [JSON.stringify(each), each]))
}

function valuesBeyond<Value>(own: ReadonlyMap<string, Value>, other: ReadonlyMap<string, Value>): readonly Value[] {
  return [...own].flatMap(([key, value]) => (other.has(key) ? [] : [value]))
}

/** An entry with another hash is another key, even if it has the same id. */
function keysOf(entry: IdentityEntry | null): ReadonlyMap<string, KeyEntry> {
  return new Map(entry?.keys?.map((key) => [`${key.id} ${key.sha256}`, key]))
}

function keyChanges(
  keys: Record<'before' | 'after', ReadonlyMap<string, KeyEntry>>,
  now: number,
): readonly KeyChange[] {
  const stateOf = (key: KeyEntry | undefined): KeyState =>
    key === undefined ? null : key.revoked === true ? 'revoked' : isValidAt(key, now) ? 'valid' : 'expired'
  return [...new Map([...keys.before, ...keys.after])].flatMap(([name, latest]) => {
    const before = keys.before.get(name)
    const after = keys.after.get(name)
    const isSame = stateOf(before) === stateOf(after) && expiryOf(before ?? latest) === expiryOf(latest)
    return isSame
      ? []
      : [{ id: latest.id, before: stateOf(before), after: stateOf(after), expires: after?.expires ?? null }]
  })
}
