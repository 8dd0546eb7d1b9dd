// The public keys of one issuer of tokens, from a file or from the issuer. They are fetched again from time to time, and
// when a token names one that is not known. If that fails the old ones stay, so an issuer that is down costs no lock. (The
// remote key set of jose would refuse everybody then.)
import { createPublicKey, hash } from 'node:crypto'
import type { KeyObject } from 'node:crypto'
import { readFile } from 'node:fs/promises'
import { resolve } from 'node:path'
import type * as Jose from 'jose'
import type { JSONWebKeySet, JWK, JWTVerifyGetKey } from 'jose'
import { isSafeUrl } from './access-file.ts'
import type { IssuerEntry } from './access-file.ts'

const fetchMs = 3000
/** `keptMs`: how long keys are used without a new look. `restMs`: the least time between two looks, whoever asks. */
const timesOfFile = { keptMs: 500, restMs: 500 }
const timesOfUrl = { keptMs: 300_000, restMs: 10_000 }

export interface AccessParts {
  /** Where relative names of files begin. */
  readonly folder: string
  /** Milliseconds since 1970. */
  readonly now: () => number
  readonly report: (level: 'info' | 'warn', message: string) => void
}

interface KeySet {
  readonly find: JWTVerifyGetKey
  readonly text: string
  readonly ids: ReadonlySet<unknown>
  readonly fingerprints: ReadonlySet<string>
}

export class IssuerKeys {
  readonly name: string
  readonly entry: IssuerEntry
  readonly #parts: AccessParts
  /** Null if the keys come from the issuer. */
  readonly #file: string | null
  #set: KeySet | null
  #lookedAt = -Infinity
  #looking: Promise<void> | null = null
  #complaint = ''

  /** `former`: the same issuer under its entry until now, whose keys serve until the new ones are read. */
  constructor(name: string, entry: IssuerEntry, parts: AccessParts, former?: IssuerKeys) {
    this.#set = former === undefined ? null : former.#set
    this.name = name
    this.entry = entry
    this.#parts = parts
    this.#file = entry.keys === undefined || entry.keys.includes('://') ? null : resolve(parts.folder, entry.keys)
  }

  /** For jose; null until the keys have been read once. */
  get find(): JWTVerifyGetKey | null {
    return this.#set?.find ?? null
  }

  /** A token need not name its key. */
  has(keyId: string | undefined): boolean {
    return this.#set !== null && (keyId === undefined || this.#set.ids.has(keyId))
  }

  /** Whether this very key is among them. Its name does not tell: another key may take it. */
  trusts(fingerprint: string): boolean {
    return this.#set?.fingerprints.has(fingerprint) === true
  }

  /** Reads the keys again if it is time. Never rejects. */
  async look({ isUrgent }: { readonly isUrgent: boolean }): Promise<void> {
    const { keptMs, restMs } = this.#file === null ? timesOfUrl : timesOfFile
    const nowMs = this.#parts.now()
    // The clock may have been set back.
    const isDue = Math.abs(nowMs - this.#lookedAt) >= (isUrgent || this.#complaint !== '' ? restMs : keptMs)
    if (isDue && this.#looking === null) {
      this.#lookedAt = nowMs
      this.#looking = this.#load().finally(() => (this.#looking = null))
    }
    await this.#looking
  }

  async #load(): Promise<void> {
    try {
      const text = await this.#read()
      if (text !== this.#set?.text) {
        const set: JSONWebKeySet = JSON.parse(text.replace(/^\ufeff/, ''))
        const { createLocalJWKSet } = await loadJose()
        this.#set = {
          find: createLocalJWKSet(set),
          text,
          ids: new Set(set.keys.map(({ kid }) => kid)),
          fingerprints: new Set(set.keys.flatMap(fingerprintsIn)),
        }
      }
      this.#complaint = ''
    } catch (error) {
      const then = this.#set === null ? 'its tokens cannot be checked' : 'the old ones stay in use'
      const complaint = `the keys of the issuer ${this.name} cannot be read, and ${then}: ${whyNot(error)}`
      if (complaint !== this.#complaint) this.#parts.report('warn', complaint)
      this.#complaint = complaint
    }
  }

  async #read(): Promise<string> {
    if (this.#file !== null) return readFile(this.#file, 'utf8')
    const { issuer, keys } = this.entry
    if (keys !== undefined) return download(keys)
    const found: { issuer?: unknown; jwks_uri?: unknown } = JSON.parse(
      await download(`${issuer.replace(/\/$/, '')}/.well-known/openid-configuration`),
    )
    if (found.issuer !== issuer) throw new Error('its discovery document names another issuer')
    if (typeof found.jwks_uri !== 'string' || !isSafeUrl(found.jwks_uri))
      throw new Error('its discovery document names no https URL of keys')
    return download(found.jwks_uri)
  }
}

/** Loaded on demand: most clusters have no token issuer, and Jest cannot require this ES module. */
export function loadJose(): Promise<typeof Jose> {
  return import('jose')
}

export function fingerprintOf(key: KeyObject): string {
  return hash('sha256', key.export({ type: 'spki', format: 'der' }))
}

/** None for a key of a kind that is not known here, which is no reason to refuse the others (RFC 7517, 5). */
function fingerprintsIn(key: JWK): readonly string[] {
  try {
    return [fingerprintOf(createPublicKey({ key: { ...key }, format: 'jwk' }))]
  } catch {
    return []
  }
}

async function download(url: string): Promise<string> {
  const answer = await fetch(url, { redirect: 'error', signal: AbortSignal.timeout(fetchMs) })
  const text = await answer.text()
  if (answer.status !== 200) throw new Error(`${url} answers with status ${answer.status}`)
  return text
}

function whyNot(error: unknown): string {
  // Its message would quote the text, which may be a private key.
  if (error instanceof SyntaxError) return 'they are not JSON'
  if (!(error instanceof Error)) return String(error)
  return error.cause instanceof Error ? `${error.message} (${error.cause.message})` : error.message
}
