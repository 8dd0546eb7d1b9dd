// Verifies JWTs from the issuers listed in the access file. Each signature is verified once, and the result is cached
// under the JWT's hash. Verifications run one at a time: they share the thread pool with log writes, which a flood of
// forged JWTs must not delay.
import { hash, KeyObject } from 'node:crypto'
import type * as Jose from 'jose'
import type { ConfigSource } from '../base/config-source.ts'
import type { IssuerEntry } from './access-file.ts'
import { IssuerKeys, tryKeys } from './issuer-keys.ts'
import type { AccessDeps, KeysFailure } from './issuer-keys.ts'
import { loadJose } from './jose.ts'
import { algorithms, fingerprintOf } from './key-set.ts'

/** Allowed clock skew between the issuer and this node, in seconds. */
const clockSkewS = 30
const cachedMax = 20_000
const waitingMax = 1000
/** A larger `exp` is in milliseconds: this is the year 2001 in those, and 33658 in seconds. */
const expiryMaxS = 1e12
/** Issuers sign these types for the same audience and subject, but they report an event and authenticate no caller. */
const eventTypes = /^(?:application\/)?(?:logout|secevent)\+jwt$/i

/** The claims of a verified JWT. Holds nothing from the access file, which may change while a connection is open. */
export interface VerifiedJwt {
  readonly kind: 'token'
  /** The `iss` claim. */
  readonly issuer: string
  readonly audiences: readonly string[]
  /** Fingerprint of the signing key. */
  readonly fingerprint: string
  readonly subject: string
  /** Milliseconds since 1970. */
  readonly expiresAt: number
}

/** `wrong`: the credential is invalid. `unchecked`: this node cannot verify it now, but another node may. */
export interface CredentialFailure {
  readonly kind: 'wrong' | 'unchecked'
  readonly why: string
  /** The policy lacks the key, the subject, the issuer or the audience, and a newer policy may have it. */
  readonly isUnknown?: true
}

type JwtResult = VerifiedJwt | CredentialFailure

const expired = 'the JWT has expired'
const notMeantFor = ({ audience }: IssuerEntry): string => `the JWT is not meant for the audience ${audience}`

export class JwtVerifier {
  readonly #deps: AccessDeps
  /** Keyed by the `iss` claim. */
  #issuers: ReadonlyMap<string, IssuerKeys> = new Map()
  /** Verified JWTs by hash, oldest first. */
  readonly #cache = new Map<string, VerifiedJwt>()
  #lastCheck: Promise<unknown> = Promise.resolve()
  #waiting = 0

  constructor(deps: AccessDeps) {
    this.#deps = deps
  }

  /** Sets the trusted issuers. The keys of an issuer whose entry changed are reloaded. */
  trust(issuers: Readonly<Record<string, IssuerEntry>>, origin: 'startup' | 'reload' = 'reload'): void {
    const next = Object.entries(issuers).map(([name, entry]) => {
      const known = this.#issuers.get(entry.issuer)
      const isSame = known?.name === name && known.entry.audience === entry.audience && known.entry.keys === entry.keys
      return [entry.issuer, isSame ? known : new IssuerKeys(name, entry, this.#deps, known ?? origin)] as const
    })
    this.#issuers = new Map(next)
  }

  /** Forgets the keys of every issuer for which `issuers` names another source. `trust` would keep them meanwhile. */
  forgetOtherKeys(issuers: Readonly<Record<string, IssuerEntry>>): void {
    const entries = Object.values(issuers)
    const kept = [...this.#issuers].filter(([iss, { entry }]) =>
      entries.some(({ issuer, keys }) => issuer === iss && keys === entry.keys),
    )
    this.#issuers = new Map(kept)
  }

  get issuers(): readonly IssuerKeys[] {
    return [...this.#issuers.values()]
  }

  get sources(): readonly ConfigSource[] {
    return this.issuers.map(({ source }) => source)
  }

  /** Resolves to null if this node could use the keys of such an issuer. Never rejects. */
  tryKeys(entry: IssuerEntry): Promise<KeysFailure | null> {
    return tryKeys(entry, this.#deps.directory)
  }

  /** Reloads the keys of every issuer whose refresh is due. Never rejects. */
  async refreshKeys(): Promise<void> {
    await Promise.all([...this.#issuers.values()].map((issuer) => issuer.refresh({ isUrgent: false })))
  }

  /** Returns the issuer of a previously verified JWT, or the reason why the JWT is no longer valid. */
  issuerOf({ issuer: iss, audiences, fingerprint, expiresAt }: VerifiedJwt): IssuerKeys | string {
    if (this.#deps.now() >= expiresAt) return expired
    const issuer = this.#issuers.get(iss)
    if (issuer?.trusts(fingerprint) !== true)
      return 'the issuer of the JWT, or the key that signed it, is no longer trusted'
    return audiences.includes(issuer.entry.audience) ? issuer : notMeantFor(issuer.entry)
  }

  /** Verifies a JWT, synchronously if it is cached or clearly invalid. Never rejects. */
  verifyCached(token: string): JwtResult | Promise<JwtResult> {
    const digest = hash('sha256', token)
    const known = this.#cache.get(digest)
    if (known !== undefined && this.issuerOf(known) instanceof IssuerKeys) return known
    const claimed = peekIssuer(token)
    if (claimed === null) return { kind: 'wrong', why: 'the credential is neither an access key (hf_..) nor a JWT' }
    const issuer = this.#issuers.get(claimed)
    if (issuer === undefined)
      return { kind: 'wrong', why: 'the claim "iss" of the JWT equals none of the trusted issuers', isUnknown: true }
    if (this.#waiting >= waitingMax) return { kind: 'unchecked', why: 'too many JWTs are waiting to be checked' }
    return this.#verifyAndCache(token, digest, issuer)
  }

  async #verifyAndCache(token: string, digest: string, issuer: IssuerKeys): Promise<JwtResult> {
    this.#waiting++
    const result = await this.#verifyWithCurrentKeys(token, issuer)
    this.#waiting--
    if (result.kind !== 'token') return result
    this.#cache.set(digest, result)
    const [oldest] = this.#cache.keys()
    if (oldest !== undefined && this.#cache.size > cachedMax) this.#cache.delete(oldest)
    return result
  }

  /** A JWT that no known key verifies is rejected for good only if the issuer's keys are known to be current. */
  async #verifyWithCurrentKeys(token: string, issuer: IssuerKeys): Promise<JwtResult> {
    const { name, find: before } = issuer
    const known = await this.#verifySerially(token, issuer)
    if (known !== null) return known
    const isCurrent = await issuer.refresh({ isUrgent: true })
    if (issuer.find === null)
      return { kind: 'unchecked', why: `this node could not read the keys of the issuer ${name}` }
    const result = issuer.find === before ? null : await this.#verifySerially(token, issuer)
    if (result !== null) return result
    if (isCurrent) return notSignedBy(issuer)
    return {
      kind: 'unchecked',
      why: `the JWT is not signed by a known key of the issuer ${name}, which may have newer keys`,
    }
  }

  #verifySerially(token: string, issuer: IssuerKeys): Promise<JwtResult | null> {
    const check = this.#lastCheck.then(() => verify(token, issuer, this.#deps.now()))
    this.#lastCheck = check
    return check
  }
}

/** Reads the `iss` claim without verifying the signature. Returns null if the text is not a JWT. */
function peekIssuer(token: string): string | null {
  const [, claims, signature, ...more] = token.split('.')
  if (claims === undefined || signature === undefined || more.length > 0) return null
  try {
    const { iss } = JSON.parse(Buffer.from(claims, 'base64url').toString())
    return typeof iss === 'string' ? iss : ''
  } catch {
    return null
  }
}

/** Resolves to null if none of the known keys made the signature. */
async function verify(token: string, issuer: IssuerKeys, nowMs: number): Promise<JwtResult | null> {
  const { find, entry } = issuer
  if (find === null) return null
  const { jwtVerify, errors } = await loadJose()
  const verifyWith = async (getKey: Jose.JWTVerifyGetKey): Promise<JwtResult | null> => {
    try {
      const verified = await jwtVerify(token, getKey, {
        algorithms,
        issuer: entry.issuer,
        audience: entry.audience,
        requiredClaims: ['exp', 'sub'],
        clockTolerance: clockSkewS,
        currentDate: new Date(nowMs),
      })
      return credentialOf(verified, entry)
    } catch (error) {
      if (!(error instanceof errors.JWKSMultipleMatchingKeys)) return describeFailure(error, issuer, errors)
      // A JWT without a key ID matches every key of its type, and an issuer has two during a rotation.
      for await (const key of error) {
        const result = await verifyWith(() => key)
        if (result !== null) return result
      }
      return null
    }
  }
  return verifyWith(find)
}

function credentialOf(
  { payload, protectedHeader: { typ }, key }: Jose.JWTVerifyResult & Jose.ResolvedKey,
  { issuer }: IssuerEntry,
): JwtResult {
  const { sub: subject, aud = [], exp = 0 } = payload
  if (typeof subject !== 'string') return { kind: 'wrong', why: 'the JWT has no valid claim "sub"' }
  if (exp > expiryMaxS) return { kind: 'wrong', why: 'the claim "exp" of the JWT must be in seconds, not milliseconds' }
  if (key instanceof Uint8Array) return { kind: 'wrong', why: 'the JWT is signed with a shared secret' }
  if (eventTypes.test(typ ?? '')) return { kind: 'wrong', why: `a JWT of the type ${typ} is not a credential` }
  return {
    kind: 'token',
    issuer,
    audiences: [aud].flat(),
    fingerprint: fingerprintOf(KeyObject.from(key)),
    subject,
    expiresAt: (exp + clockSkewS) * 1000,
  }
}

function describeFailure(error: unknown, issuer: IssuerKeys, errors: typeof Jose.errors): CredentialFailure | null {
  if (error instanceof errors.JWKSNoMatchingKey || error instanceof errors.JWSSignatureVerificationFailed) return null
  if (error instanceof errors.JWTExpired) return { kind: 'wrong', why: expired }
  if (!(error instanceof errors.JWTClaimValidationFailed)) return notSignedBy(issuer)
  if (error.claim === 'aud') return { kind: 'wrong', why: notMeantFor(issuer.entry), isUnknown: true }
  const why = error.claim === 'nbf' ? 'the JWT is not valid yet' : `the JWT has no valid claim "${error.claim}"`
  return { kind: 'wrong', why }
}

/** Only the log has the reason for an ignored key, because the caller is anonymous. */
function notSignedBy({ name, hasProblem }: IssuerKeys): CredentialFailure {
  const why = hasProblem
    ? `the JWT is not signed by a usable key of the issuer ${name}: see the warning about its keys in the node's log`
    : `the JWT is not signed by a key of the issuer ${name}`
  return { kind: 'wrong', why }
}
