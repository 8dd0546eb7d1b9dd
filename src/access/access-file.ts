// Parses and validates the access file: identities with their permissions, hashed keys and JWT subjects, and the JWT
// issuers. Operators edit this JSON by hand, so validation is strict and every error names the JSON path and line: a
// misspelled `revoked` must not leave a key active. Errors never quote a value, which could be a misplaced secret.
import { decodeUtf8, notUtf8 } from '../base/utf8.ts'
import { withoutSecrets } from './access-keys.ts'
import type { HashedKey } from './access-keys.ts'
import { JsonSyntaxError, outlineJson } from './json-outline.ts'
import type { JsonOutline } from './json-outline.ts'

export interface AccessFile {
  readonly identities: Readonly<Record<string, IdentityEntry>>
  /** Trusted JWT issuers, keyed by an alias that is local to this file. */
  readonly issuers?: Readonly<Record<string, IssuerEntry>>
  /** An administrator's key that expires. It is never replicated, and works whatever the cluster's identities are. */
  readonly emergencyKey?: KeyEntry
}

export interface IdentityEntry {
  readonly read?: readonly string[]
  readonly hold?: readonly string[]
  readonly operate?: readonly string[]
  readonly administer?: boolean
  /** Quota for the identity's sessions, locks and waiting requests combined. */
  readonly limit?: number
  readonly keys?: readonly KeyEntry[]
  /** The JWT `sub` claims that authenticate as this identity, keyed by issuer alias. */
  readonly subjects?: Readonly<Record<string, readonly string[]>>
}

export interface KeyEntry extends HashedKey {
  readonly created?: string
  readonly revoked?: boolean
  /** From this time on the key counts as revoked. See `parseExpiry`. */
  readonly expires?: string
  /** Free text, such as who has the key. */
  readonly note?: string
}

export interface IssuerEntry {
  /** The `iss` and `aud` claims that the issuer's JWTs must have. */
  readonly issuer: string
  readonly audience: string
  /** File or https URL of the issuer's public keys (JWKS). If absent, OpenID Connect Discovery finds them. */
  readonly keys?: string
}

export const scopedPermissions = ['read', 'hold', 'operate'] as const

export const expiryForms = 'a date such as 2030-01-31, or a time with its zone such as 2030-01-31T12:00:00Z'

/** Returns milliseconds since 1970, or null if the text is invalid. A date means the start of that day in UTC. */
export function parseExpiry(text: string): number | null {
  const [, day, time = '00:00', hours = '+00', minutes = '00'] =
    /^(\d{4}-\d\d-\d\d)(?:[T ](\d\d:\d\d(?::\d\d(?:\.\d+)?)?) ?(?:Z|([+-]\d\d)(?::?(\d\d))?))?$/.exec(text) ?? []
  const ms = Date.parse(`${day}T${time}${hours}:${minutes}`)
  // `Date.parse` moves February 30 into March.
  return day === undefined || Number.isNaN(ms) || !new Date(day).toISOString().startsWith(day) ? null : ms
}

/** Default quota per identity: a tenth of the cluster's capacity for sessions, or for locks without a session. */
export const defaultQuota = 100_000

/** The longest lifetime of an emergency key. */
export const emergencyMaxMs = 86_400_000

export class AccessFileError extends Error {
  override readonly name = 'AccessFileError'
  /** The JSON path of the invalid value, if there is one. */
  readonly path: string

  constructor(message: string, path = '') {
    super(message)
    this.path = path
  }
}

/** Throws AccessFileError. */
export function parseAccessFile(json: string): AccessFile {
  const { lines, duplicate } = outline(json)
  if (duplicate !== null) {
    const message = `${describePath(duplicate.path)} appears twice (lines ${duplicate.firstLine} and ${duplicate.line})`
    throw new AccessFileError(message)
  }
  try {
    return checkAccessFile(JSON.parse(json))
  } catch (error) {
    if (!(error instanceof AccessFileError)) throw error
    // A missing field has no line of its own, so the line of its object is used.
    const line = lines.get(error.path) ?? lines.get(error.path.replace(/\.\w+$/, ''))
    throw new AccessFileError(`${error.message} (line ${line})`, error.path)
  }
}

/** Throws AccessFileError. */
export function decodeAccessFile(bytes: Uint8Array): string {
  const text = decodeUtf8(bytes)
  if (text === null) throw new AccessFileError(`it ${notUtf8}`)
  return text
}

function outline(json: string): JsonOutline {
  if (json.trim() === '') throw new AccessFileError('it is empty')
  try {
    return outlineJson(json)
  } catch (error) {
    if (!(error instanceof JsonSyntaxError)) throw error
    throw new AccessFileError(`it is not JSON (${error.message})`)
  }
}

/** Throws AccessFileError. */
export function checkAccessFile(value: unknown): AccessFile {
  wholeFile(value, '')
  const file = value as AccessFile
  checkReferences(file)
  return file
}

/** Validates the value at a JSON path. Throws AccessFileError if it is invalid. */
type Validator = (value: unknown, path: string) => void

function fail(path: string, rule: string): never {
  throw new AccessFileError(`${describePath(path)} ${rule}`, path)
}

export function describePath(path: string): string {
  return withoutSecrets(path.slice(1)) || 'it'
}

const must =
  (be: string, isMet: (value: unknown) => boolean): Validator =>
  (value, path) => {
    if (!isMet(value)) fail(path, value === undefined ? 'is missing' : `must be ${be}`)
  }
const matching = (be: string, pattern: RegExp): Validator =>
  must(be, (value) => typeof value === 'string' && pattern.test(value))
const optional =
  (check: Validator): Validator =>
  (value, path) => {
    if (value !== undefined) check(value, path)
  }
const listOf =
  (check: Validator): Validator =>
  (value, path) => {
    if (!Array.isArray(value)) fail(path, 'must be a list')
    for (const [at, each] of value.entries()) check(each, `${path}[${at}]`)
  }
const byName =
  (check: Validator): Validator =>
  (value, path) => {
    for (const [name, each] of fieldsOf(value, path)) {
      if (!/^[A-Za-z0-9][\w.@:-]{0,63}$/.test(name))
        fail(`${path}.${name}`, 'is not a valid name: use a letter or digit, then up to 63 of A-Z a-z 0-9 . _ @ : -')
      check(each, `${path}.${name}`)
    }
  }
const record =
  <Of>(checks: Readonly<Record<keyof Of, Validator>>): Validator =>
  (value, path) => {
    const fields = fieldsOf(value, path)
    for (const name of fields.keys())
      if (!Object.hasOwn(checks, name))
        fail(`${path}.${name}`, `is unknown; the valid fields are ${Object.keys(checks).join(', ')}`)
    for (const [name, check] of Object.entries<Validator>(checks)) check(fields.get(name), `${path}.${name}`)
  }

function fieldsOf(value: unknown, path: string): ReadonlyMap<string, unknown> {
  if (value === undefined) fail(path, 'is missing')
  if (typeof value !== 'object' || value === null || Array.isArray(value)) fail(path, 'must be an object')
  return new Map(Object.entries(value))
}

const text = matching('a string of 1 to 512 characters without control characters', /^\P{Cc}{1,512}$/u)
const flag = must('true or false', (value) => typeof value === 'boolean')
const scopes = optional(
  listOf((value, path) => {
    text(value, path)
    if (/\*.|\p{Cs}/su.test(String(value)))
      fail(path, 'is not a valid pattern: use a lock name, or a prefix that ends in "/" or "*"')
  }),
)
const key = record<KeyEntry>({
  id: matching('12 hexadecimal digits', /^[0-9a-f]{12}$/),
  sha256: matching('64 hexadecimal digits: the hash of the key, never the key', /^[0-9a-f]{64}$/),
  created: optional(text),
  revoked: optional(flag),
  expires: optional(must(expiryForms, (value) => typeof value === 'string' && parseExpiry(value) !== null)),
  note: optional(text),
})
const identity = record<IdentityEntry>({
  read: scopes,
  hold: scopes,
  operate: scopes,
  administer: optional(flag),
  limit: optional(must('a non-negative integer', (value) => Number.isSafeInteger(value) && Number(value) >= 0)),
  keys: optional(listOf(key)),
  subjects: optional(byName(listOf(text))),
})
const wholeFile = record<AccessFile>({
  identities: byName(identity),
  issuers: optional(byName(record<IssuerEntry>({ issuer: text, audience: text, keys: optional(text) }))),
  emergencyKey: optional((value, path) => {
    key(value, path)
    if (!fieldsOf(value, path).has('expires')) fail(`${path}.expires`, 'is missing')
  }),
})

/** Checks that every key and JWT subject maps to exactly one identity, and that every issuer has a safe key source. */
function checkReferences({ identities, issuers = {} }: AccessFile): void {
  const paths = new Map<string, string>()
  const once = (what: string, path: string): void => {
    const first = paths.get(what)
    if (first !== undefined) fail(path, `is the same as ${first.slice(1)}`)
    paths.set(what, path)
  }
  for (const [name, { issuer, keys }] of Object.entries(issuers)) {
    once(`issuer ${issuer}`, `.issuers.${name}.issuer`)
    if (keys === undefined ? !isSafeUrl(issuer) : keys.includes('://') && !isSafeUrl(keys))
      fail(`.issuers.${name}.keys`, 'must name a file or an https URL')
  }
  for (const [name, { keys = [], subjects = {} }] of Object.entries(identities)) {
    for (const [at, { id }] of keys.entries()) once(`key ${id}`, `.identities.${name}.keys[${at}].id`)
    for (const [issuer, list] of Object.entries(subjects)) {
      const path = `.identities.${name}.subjects.${issuer}`
      if (!Object.hasOwn(issuers, issuer)) fail(path, 'is not among the issuers')
      for (const [at, subject] of list.entries()) once(`subject ${issuer} ${subject}`, `${path}[${at}]`)
    }
  }
}

/** Whether a download from this URL cannot be tampered with in transit: https, or http on loopback. */
export function isSafeUrl(url: string): boolean {
  if (!URL.canParse(url)) return false
  const { protocol, hostname, username, password } = new URL(url)
  if (username !== '' || password !== '') return false
  return protocol === 'https:' || (protocol === 'http:' && ['127.0.0.1', '[::1]'].includes(hostname))
}
