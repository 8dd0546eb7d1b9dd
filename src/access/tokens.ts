// Verifies JWTs from the issuers listed in the access file. Each signature is verified once, and the result is cached
// under the JWT's hash. Verifications run one at a time: they share the thread pool with log writes, which a flood of
// forged JWTs must not delay.
import { hash, KeyObject } from 'node:crypto'
import type * as Jose from 'jose'
import type { IssuerEntry } from './access-file.ts'
import { fingerprintOf, IssuerKeys, loadJose } from './issuer-keys.ts'
import type { AccessParts } from './issuer-keys.ts'

/** Only asymmetric signature algorithms are accepted. */
const algorithms = ['RS256', 'RS384', 'RS512', 'PS256', 'PS384', 'PS512', 'ES256', 'ES384', 'ES512', 'EdDSA', 'Ed25519']
/** Allowed clock skew between the issuer and this node, in seconds. */
const toleranceS = 30
const rememberedMax = 20_000
const waitingMax = 1000

/** The claims of a verified JWT. Holds nothing from the access file, which may change while a connection is open. */
export interface SignedToken {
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
export interface Unproven {
  readonly kind: 'wrong' | 'unchecked'
  readonly why: string
}

type Examined = SignedToken | Unproven

const expired = 'the token has expired'
const notMeantFor = ({ audience }: IssuerEntry): string => `the token is not meant for the audience ${audience}`

export class Tokens {
  readonly #parts: AccessParts
  /** Keyed by the `iss` claim. */
  #issuers: ReadonlyMap<string, IssuerKeys> = new Map()
  /** Verified JWTs by hash, oldest first. */
  readonly #remembered = new Map<string, SignedToken>()
  #lastCheck: Promise<unknown> = Promise.resolve()
  #waiting = 0

  constructor(parts: AccessParts) {
    this.#parts = parts
  }

  /** Sets the trusted issuers. The keys of an issuer whose entry changed are reloaded. */
  trust(issuers: Readonly<Record<string, IssuerEntry>>): void {
    const next = Object.entries(issuers).map(([name, entry]) => {
      const known = this.#issuers.get(entry.issuer)
      const isSame = known?.name === name && known.entry.audience === entry.audience && known.entry.keys === entry.keys
      return [entry.issuer, isSame ? known : new IssuerKeys(name, entry, this.#parts, known)] as const
    })
    this.#issuers = new Map(next)
  }

  /** Reloads the keys of every issuer whose refresh is due. Never rejects. */
  async look(): Promise<void> {
    await Promise.all([...this.#issuers.values()].map((issuer) => issuer.look({ isUrgent: false })))
  }

  /** Returns the issuer of a previously verified JWT, or the reason why the JWT is no longer valid. */
  issuerOf({ issuer: iss, audiences, fingerprint, expiresAt }: SignedToken): IssuerKeys | string {
    if (this.#parts.now() >= expiresAt) return expired
    const issuer = this.#issuers.get(iss)
    if (issuer?.trusts(fingerprint) !== true)
      return 'the issuer of the token, or the key that signed it, is no longer trusted'
    return audiences.includes(issuer.entry.audience) ? issuer : notMeantFor(issuer.entry)
  }

  /** Verifies a JWT, synchronously if it is cached or clearly invalid. Never rejects. */
  examine(token: string): Examined | Promise<Examined> {
    const digest = hash('sha256', token)
    const known = this.#remembered.get(digest)
    if (known !== undefined && this.issuerOf(known) instanceof IssuerKeys) return known
    const claimed = claimedIn(token)
    if (claimed === null)
      return { kind: 'wrong', why: 'what was sent is neither an access key (hf_..) nor a signed token' }
    const issuer = this.#issuers.get(claimed.issuer)
    if (issuer === undefined) return { kind: 'wrong', why: 'the issuer of the token is not in the access file' }
    if (this.#waiting >= waitingMax) return { kind: 'unchecked', why: 'too many tokens are waiting to be checked' }
    return this.#checkInTurn(token, { digest, issuer, keyId: claimed.keyId })
  }

  async #checkInTurn(token: string, { digest, issuer, keyId }: Signer & { digest: string }): Promise<Examined> {
    this.#waiting++
    if (!issuer.has(keyId)) await issuer.look({ isUrgent: true })
    const check = this.#lastCheck.then(() => verify(token, issuer, this.#parts.now()))
    this.#lastCheck = check
    const examined = await check
    this.#waiting--
    if (examined.kind === 'token') this.#remembered.set(digest, examined)
    const [oldest] = this.#remembered.keys()
    if (oldest !== undefined && this.#remembered.size > rememberedMax) this.#remembered.delete(oldest)
    return examined
  }
}

interface Signer {
  readonly issuer: IssuerKeys
  readonly keyId: string | undefined
}

/** Reads the issuer and key ID without verifying the signature. Returns null if the text is not a JWT. */
function claimedIn(token: string): { issuer: string; keyId: string | undefined } | null {
  const parts = token.split('.')
  if (parts.length !== 3) return null
  try {
    const [{ kid }, { iss }] = parts.slice(0, 2).map((part) => JSON.parse(Buffer.from(part, 'base64url').toString()))
    return { issuer: typeof iss === 'string' ? iss : '', keyId: typeof kid === 'string' ? kid : undefined }
  } catch {
    return null
  }
}

async function verify(token: string, issuer: IssuerKeys, nowMs: number): Promise<Examined> {
  const { find, entry, name } = issuer
  if (find === null) return { kind: 'unchecked', why: `this node could not read the keys of the issuer ${name}` }
  const { jwtVerify, errors } = await loadJose()
  try {
    const { payload, key } = await jwtVerify(token, find, {
      algorithms,
      issuer: entry.issuer,
      audience: entry.audience,
      requiredClaims: ['exp', 'sub'],
      clockTolerance: toleranceS,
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
      expiresAt: (exp + toleranceS) * 1000,
    }
  } catch (error) {
    return { kind: 'wrong', why: whyWrong(error, issuer, errors) }
  }
}

function whyWrong(error: unknown, { name, entry }: IssuerKeys, errors: typeof Jose.errors): string {
  if (error instanceof errors.JWTExpired) return expired
  if (!(error instanceof errors.JWTClaimValidationFailed))
    return `the token is not signed by a key of the issuer ${name}`
  if (error.claim === 'aud') return notMeantFor(entry)
  return error.claim === 'nbf' ? 'the token is not valid yet' : `the token has no valid claim "${error.claim}"`
}
