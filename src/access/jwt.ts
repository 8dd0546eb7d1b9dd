// Verifies JWTs from the issuers listed in the access file. Each signature is verified once, and the result is cached
// under the JWT's hash. Verifications run one at a time: they share the thread pool with log writes, which a flood of
// forged JWTs must not delay.
import { hash, KeyObject } from 'node:crypto'
import type * as Jose from 'jose'
import type { ConfigSource } from '../base/config-source.ts'
import type { IssuerEntry } from './access-file.ts'
import { fingerprintOf, IssuerKeys, loadJose } from './issuer-keys.ts'
import type { AccessDeps } from './issuer-keys.ts'

/** Only asymmetric signature algorithms are accepted. */
const algorithms = ['RS256', 'RS384', 'RS512', 'PS256', 'PS384', 'PS512', 'ES256', 'ES384', 'ES512', 'EdDSA', 'Ed25519']
/** Allowed clock skew between the issuer and this node, in seconds. */
const clockSkewS = 30
const cachedMax = 20_000
const waitingMax = 1000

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
}

type JwtResult = VerifiedJwt | CredentialFailure

const expired = 'the token has expired'
const notMeantFor = ({ audience }: IssuerEntry): string => `the token is not meant for the audience ${audience}`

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
  trust(issuers: Readonly<Record<string, IssuerEntry>>): void {
    const next = Object.entries(issuers).map(([name, entry]) => {
      const known = this.#issuers.get(entry.issuer)
      const isSame = known?.name === name && known.entry.audience === entry.audience && known.entry.keys === entry.keys
      return [entry.issuer, isSame ? known : new IssuerKeys(name, entry, this.#deps, known)] as const
    })
    this.#issuers = new Map(next)
  }

  get sources(): readonly ConfigSource[] {
    return [...this.#issuers.values()].map(({ source }) => source)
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
      return 'the issuer of the token, or the key that signed it, is no longer trusted'
    return audiences.includes(issuer.entry.audience) ? issuer : notMeantFor(issuer.entry)
  }

  /** Verifies a JWT, synchronously if it is cached or clearly invalid. Never rejects. */
  verifyCached(token: string): JwtResult | Promise<JwtResult> {
    const digest = hash('sha256', token)
    const known = this.#cache.get(digest)
    if (known !== undefined && this.issuerOf(known) instanceof IssuerKeys) return known
    const claimed = peekSigner(token)
    if (claimed === null)
      return { kind: 'wrong', why: 'the credential is neither an access key (hf_..) nor a signed token' }
    const issuer = this.#issuers.get(claimed.issuer)
    if (issuer === undefined) return { kind: 'wrong', why: 'the issuer of the token is not in the access file' }
    if (this.#waiting >= waitingMax) return { kind: 'unchecked', why: 'too many tokens are waiting to be checked' }
    return this.#verifySerially(token, { digest, issuer, keyId: claimed.keyId })
  }

  async #verifySerially(token: string, { digest, issuer, keyId }: Signer & { digest: string }): Promise<JwtResult> {
    this.#waiting++
    if (!issuer.has(keyId)) await issuer.refresh({ isUrgent: true })
    const check = this.#lastCheck.then(() => verify(token, issuer, this.#deps.now()))
    this.#lastCheck = check
    const result = await check
    this.#waiting--
    if (result.kind === 'token') this.#cache.set(digest, result)
    const [oldest] = this.#cache.keys()
    if (oldest !== undefined && this.#cache.size > cachedMax) this.#cache.delete(oldest)
    return result
  }
}

interface Signer {
  readonly issuer: IssuerKeys
  readonly keyId: string | undefined
}

/** Reads the issuer and key ID without verifying the signature. Returns null if the text is not a JWT. */
function peekSigner(token: string): { issuer: string; keyId: string | undefined } | null {
  const parts = token.split('.')
  if (parts.length !== 3) return null
  try {
    const [{ kid }, { iss }] = parts.slice(0, 2).map((part) => JSON.parse(Buffer.from(part, 'base64url').toString()))
    return { issuer: typeof iss === 'string' ? iss : '', keyId: typeof kid === 'string' ? kid : undefined }
  } catch {
    return null
  }
}

async function verify(token: string, issuer: IssuerKeys, nowMs: number): Promise<JwtResult> {
  const { find, entry, name } = issuer
  if (find === null) return { kind: 'unchecked', why: `this node could not read the keys of the issuer ${name}` }
  const { jwtVerify, errors } = await loadJose()
  try {
    const { payload, key } = await jwtVerify(token, find, {
      algorithms,
      issuer: entry.issuer,
      audience: entry.audience,
      requiredClaims: ['exp', 'sub'],
      clockTolerance: clockSkewS,
      currentDate: new Date(nowMs),
    })
    const { sub: subject, aud = [], exp = 0 } = payload
    if (typeof subject !== 'string') return { kind: 'wrong', why: 'the token has no valid claim "sub"' }
    if (key instanceof Uint8Array) return { kind: 'wrong', why: 'the token is signed with a shared secret' }
    return {
      kind: 'token',
      issuer: entry.issuer,
      audiences: [aud].flat(),
      fingerprint: fingerprintOf(KeyObject.from(key)),
      subject,
      expiresAt: (exp + clockSkewS) * 1000,
    }
  } catch (error) {
    return { kind: 'wrong', why: describeFailure(error, issuer, errors) }
  }
}

function describeFailure(error: unknown, { name, entry }: IssuerKeys, errors: typeof Jose.errors): string {
  if (error instanceof errors.JWTExpired) return expired
  if (!(error instanceof errors.JWTClaimValidationFailed))
    return `the token is not signed by a key of the issuer ${name}`
  if (error.claim === 'aud') return notMeantFor(entry)
  return error.claim === 'nbf' ? 'the token is not valid yet' : `the token has no valid claim "${error.claim}"`
}
