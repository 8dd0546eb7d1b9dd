// Caches the public keys (JWKS) of one JWT issuer, read from a file or a URL. The keys are refreshed periodically, and
// when no known key verifies a JWT. A failed refresh keeps the old keys, so an issuer outage makes no client lose its
// locks. (jose's remote key set would reject every JWT in that case.)
import { hash } from 'node:crypto'
import { readFile } from 'node:fs/promises'
import { resolve } from 'node:path'
import type { JWTVerifyGetKey } from 'jose'
import { ConfigSource } from '../base/config-source.ts'
import { decodeUtf8, notUtf8 } from '../base/utf8.ts'
import { isSafeUrl } from './access-file.ts'
import type { IssuerEntry } from './access-file.ts'
import { describeError, download } from './download.ts'
import { parseKeySet } from './key-set.ts'
import type { KeySet } from './key-set.ts'

/** `maxAgeMs`: how long keys are used before a refresh. `cooldownMs`: the minimum time between two refreshes. */
const fileRefreshTimes = { maxAgeMs: 500, cooldownMs: 500 }
const urlRefreshTimes = { maxAgeMs: 300_000, cooldownMs: 10_000 }

export interface KeysFailure {
  readonly why: string
  /** The issuer has responded, and calls itself by another URL. */
  readonly isMismatch: boolean
}

class IssuerMismatch extends Error {}

export interface AccessDeps {
  /** Base directory for relative file names. */
  readonly directory: string
  /** Milliseconds since 1970. */
  readonly now: () => number
  readonly report: (level: 'info' | 'warn', message: string) => void
}

export class IssuerKeys {
  readonly name: string
  readonly entry: IssuerEntry
  readonly source: ConfigSource
  /** Whether the other nodes lack the keys too, so that this node is ready without them. */
  isOutage = false
  readonly #deps: AccessDeps
  /** Path of the JWKS file; null if the keys are downloaded. */
  readonly #file: string | null
  /** Whether the node has trusted this issuer since it started. */
  readonly #isInitial: boolean
  #set: KeySet | null
  #refreshedAt = -Infinity
  #refreshing: Promise<void> | null = null

  /**
   * `origin` says when the issuer appeared in the access file, or is this issuer before its entry changed. The keys of
   * that entry stay in use until the new ones are loaded.
   */
  constructor(name: string, entry: IssuerEntry, deps: AccessDeps, origin: 'startup' | 'reload' | IssuerKeys) {
    this.#set = origin instanceof IssuerKeys ? origin.#set : null
    this.#isInitial = origin instanceof IssuerKeys ? origin.#isInitial : origin === 'startup'
    this.name = name
    this.entry = entry
    this.source = new ConfigSource(
      `issuer_keys:${name}`,
      (message) => deps.report('warn', message),
      () => this.#obstacle(),
    )
    this.#deps = deps
    this.#file = fileOf(entry, deps.directory)
    // An outage lasts until keys arrive, or a change of the entry would make all nodes unready at once.
    if (origin instanceof IssuerKeys && origin.isMissed && origin.source.error !== null) {
      this.isOutage = origin.isOutage
      this.source.reject(origin.source.error, { isMissing: true })
    }
  }

  /** The key resolver for jose; null until the keys have been loaded once. */
  get find(): JWTVerifyGetKey | null {
    return this.#set?.find ?? null
  }

  /** Whether the node has warned that it cannot use some or all of the keys. */
  get hasProblem(): boolean {
    return this.#set !== null && this.#set.problem !== null
  }

  /** Whether the key set still contains this key. Compares fingerprints, because a new key may reuse a key ID. */
  trusts(fingerprint: string): boolean {
    return this.#set?.fingerprints.has(fingerprint) === true
  }

  /**
   * Reloads the keys if a refresh is due. Resolves to false if the issuer may have newer keys, because the download was
   * not due or failed. Never rejects.
   */
  async refresh({ isUrgent }: { readonly isUrgent: boolean }): Promise<boolean> {
    const { maxAgeMs, cooldownMs } = this.#file === null ? urlRefreshTimes : fileRefreshTimes
    const nowMs = this.#deps.now()
    // The clock may have been set back.
    const isDue =
      Math.abs(nowMs - this.#refreshedAt) >= (isUrgent || this.source.error !== null ? cooldownMs : maxAgeMs)
    if (isDue && this.#refreshing === null) {
      this.#refreshedAt = nowMs
      this.#refreshing = this.#load().finally(() => (this.#refreshing = null))
    }
    const isLoading = this.#refreshing !== null
    await this.#refreshing
    return this.#file !== null || (isLoading && this.source.error === null)
  }

  /**
   * A node that restarts without the keys fails clients that it served before. An issuer that is added later has no
   * clients yet, and a mistake in its entry must not take all nodes out of the load balancer at once.
   */
  get isMissed(): boolean {
    return this.#isInitial && this.#set === null
  }

  #obstacle(): string | null {
    if (!this.isMissed || this.isOutage) return null
    return `this node has not been able to read the keys of the issuer ${this.name}, so it cannot check its JWTs`
  }

  /** Downloaded keys are not compared: they differ after every rotation, until each node has refreshed them. */
  #publishDigest(): void {
    if (this.#file === null || this.#set === null) return
    const value = hash('sha256', [...this.#set.fingerprints].sort().join()).slice(0, 12)
    this.source.sharedSettings = [{ setting: this.source.name, value }]
  }

  /** A set without a usable key replaces the old one too, because the issuer has withdrawn those keys. */
  #use(set: KeySet): void {
    if (set.problem !== null && set.problem !== this.#set?.problem)
      this.#deps.report('warn', `the keys of the issuer ${this.name} need a correction: ${set.problem}`)
    this.#set = set
  }

  async #load(): Promise<void> {
    try {
      const text = await readKeys(this.entry, this.#file)
      if (text !== this.#set?.text) this.#use(await parseKeySet(text))
      this.source.accept()
      this.#publishDigest()
    } catch (error) {
      const isMissing = this.#set === null
      const then = isMissing ? 'its JWTs cannot be checked' : 'the old ones stay in use'
      const message = `the keys of the issuer ${this.name} cannot be read, and ${then}: ${describeError(error)}`
      this.source.reject(message, { isMissing })
    }
  }
}

/** Reads the keys of an issuer without trusting them. Resolves to null if they are usable. Never rejects. */
export async function tryKeys(entry: IssuerEntry, directory: string): Promise<KeysFailure | null> {
  try {
    const { hasUsableKey, problem } = await parseKeySet(await readKeys(entry, fileOf(entry, directory)))
    return hasUsableKey || problem === null ? null : { why: problem, isMismatch: false }
  } catch (error) {
    return { why: describeError(error), isMismatch: error instanceof IssuerMismatch }
  }
}

function fileOf({ keys }: IssuerEntry, directory: string): string | null {
  return keys === undefined || keys.includes('://') ? null : resolve(directory, keys)
}

async function readKeys({ issuer, keys }: IssuerEntry, file: string | null): Promise<string> {
  if (file !== null) return readKeysFile(file)
  if (keys !== undefined) return download(keys)
  const found: { issuer?: unknown; jwks_uri?: unknown } = JSON.parse(
    await download(`${issuer.replace(/\/$/, '')}/.well-known/openid-configuration`),
  )
  if (typeof found.issuer !== 'string') throw new Error('its discovery document names no issuer')
  if (found.issuer !== issuer) {
    const named = JSON.stringify(found.issuer.slice(0, 200))
    throw new IssuerMismatch(
      `its discovery document names another issuer, ${named}, which \`issuer\` must equal exactly`,
    )
  }
  if (typeof found.jwks_uri !== 'string' || !isSafeUrl(found.jwks_uri))
    throw new Error('its discovery document has no https URL for the keys')
  return download(found.jwks_uri)
}

async function readKeysFile(file: string): Promise<string> {
  const text = decodeUtf8(await readFile(file))
  if (text === null) throw new Error(`${file} ${notUtf8}`)
  return text
}
