// Authenticates callers in two steps, because the identities can change while a connection is open. The Authorization
// header is parsed once into a `Credential`, which holds no secret. Every request then checks that credential against
// the current policy.
//
// The policy comes from the access file until the cluster replicates its identities. From then on the cluster's document
// replaces the file's identities and issuers, so no old copy of the file can revive a key. The file can still revoke
// one at this node.
import { emergencyMaxMs } from './access-file.ts'
import type { AccessFile } from './access-file.ts'
import { revokedKeyIds } from './edits.ts'
import type { AccessMode } from './flags.ts'
import type { AccessDeps } from './issuer-keys.ts'
import { hashKey, keyPrefix } from './access-keys.ts'
import type { HashedKey } from './access-keys.ts'
import { emergency, Policy } from './policy.ts'
import type { Identity, KnownKey } from './policy.ts'
import { JwtVerifier } from './jwt.ts'
import type { VerifiedJwt, CredentialFailure } from './jwt.ts'

export type Credential = { readonly kind: 'none' } | KeyCredential | VerifiedJwt | CredentialFailure

interface KeyCredential extends HashedKey {
  readonly kind: 'key'
  /** Cached result, so that requests on one multiplexed connection compare the hash once per policy. */
  cached: { readonly policy: Policy; readonly result: AuthnResult; readonly validUntil: number } | null
}

/** The result of checking a credential against the current policy. */
export type AuthnResult =
  | { readonly kind: 'proven'; readonly identity: Identity }
  | { readonly kind: 'revoked'; readonly identity: Identity; readonly why: string }
  | ((typeof noCredential | CredentialFailure) & { readonly identity?: undefined })

export const noCredential = {
  kind: 'none',
  why: 'this cluster needs a key: send "Authorization: Bearer <key>"',
} as const

export interface PolicyChange {
  readonly before: Policy
  readonly after: Policy
  /** `startup` and `catchUp` are changes in the cluster that this node has learned of late. */
  readonly cause: 'file' | 'cluster' | 'startup' | 'catchUp'
}

export class Access {
  readonly mode: AccessMode
  readonly jwts: JwtVerifier
  /** The ids of the known keys that callers have sent. The reader clears it. */
  readonly usedKeys = new Set<string>()
  readonly #listeners = new Set<(change: PolicyChange) => void>()
  readonly #now: () => number
  #file: AccessFile
  #replicated: { readonly document: AccessFile; readonly revision: number } | null = null
  #policy: Policy

  constructor(mode: AccessMode, file: AccessFile, deps: AccessDeps) {
    this.mode = mode
    this.#now = deps.now
    this.jwts = new JwtVerifier(deps)
    this.jwts.trust(file.issuers ?? {}, 'startup')
    this.#file = file
    this.#policy = new Policy(file)
  }

  /** The identities and issuers in effect, without the revocations that apply only at this node. */
  get document(): AccessFile {
    return this.#policy.file
  }

  /** The revision of the replicated identities; 0 while those of the access file are in effect. */
  get revision(): number {
    return this.#replicated?.revision ?? 0
  }

  get digest(): string {
    return this.#policy.digest
  }

  /** In milliseconds since 1970. An expired key counts until it is revoked, because its clients may still be using it. */
  get earliestKeyExpiry(): number {
    return this.#policy.earliestKeyExpiry
  }

  /** The identity's limit of sessions and requests; null if there is no such identity. */
  limitOf(identity: string): number | null {
    return this.#policy.findByName(identity)?.limit ?? null
  }

  /** Takes the new content of the access file. */
  update(file: AccessFile): void {
    this.#file = file
    this.#replacePolicy('file')
  }

  /** Takes a revision of the replicated identities. */
  adopt(document: AccessFile, revision: number, cause: PolicyChange['cause']): void {
    // An old access file may name signing keys that the cluster has stopped trusting.
    if (this.#replicated === null) this.jwts.forgetOtherKeys(document.issuers ?? {})
    this.#replicated = { document, revision }
    this.#replacePolicy(cause)
  }

  /** Returns to the access file, because the first revision was not committed after all. */
  discardReplicated(): void {
    this.#replicated = null
    this.#replacePolicy('file')
  }

  #replacePolicy(cause: PolicyChange['cause']): void {
    const { emergencyKey } = this.#file
    const file =
      this.#replicated === null ? this.#file : { ...this.#replicated.document, ...(emergencyKey && { emergencyKey }) }
    const before = this.#policy
    this.#policy = new Policy(file, revokedKeyIds(this.#file))
    this.jwts.trust(file.issuers ?? {}, cause === 'startup' ? 'startup' : 'reload')
    for (const changed of this.#listeners) changed({ before, after: this.#policy, cause })
  }

  /** Calls `changed` after each change of the policy. Returns the unsubscribe function. */
  onChange(changed: (change: PolicyChange) => void): () => void {
    this.#listeners.add(changed)
    return () => void this.#listeners.delete(changed)
  }

  /** Parses the Authorization header. Returns a promise only for an uncached JWT; that promise never rejects. */
  parseCredential(authorization: string | undefined): Credential | Promise<Credential> {
    // Schemes other than Bearer are ignored: they may be meant for a proxy.
    const sent = /^Bearer +(.+)$/i.exec(authorization ?? '')?.[1]
    if (sent === undefined) return noCredential
    if (!sent.startsWith(keyPrefix)) return this.jwts.verifyCached(sent)
    const key = hashKey(sent)
    if (key !== null) return { kind: 'key', id: key.id, sha256: key.sha256, cached: null }
    return { kind: 'wrong', why: 'the access key is truncated or contains invalid characters' }
  }

  authenticate(credential: Credential): AuthnResult {
    const result = this.verify(credential)
    if (credential.kind === 'key' && result.identity !== undefined) this.usedKeys.add(credential.id)
    return result
  }

  /** Like `authenticate`, but does not count as a use of the key. */
  verify(credential: Credential): AuthnResult {
    switch (credential.kind) {
      case 'key':
        return this.#authenticateKeyCached(credential)
      case 'token':
        return this.#authenticateJwt(credential)
      case 'none':
        return noCredential
      case 'wrong':
      case 'unchecked':
        return credential
    }
  }

  #authenticateKeyCached(key: KeyCredential): AuthnResult {
    const { cached } = key
    if (cached?.policy === this.#policy && (cached.validUntil === Infinity || this.#now() < cached.validUntil))
      return cached.result
    const known = this.#policy.findByKey(key)
    const result = this.#authenticateKey(key, known)
    const validUntil = known !== null && result.kind === 'proven' ? known.expiresAt : Infinity
    key.cached = { policy: this.#policy, result, validUntil }
    return result
  }

  #authenticateKey({ id }: HashedKey, known: KnownKey | null): AuthnResult {
    if (known === null) {
      const where = this.#replicated === null ? 'in the access file of this node' : 'among the keys of this cluster'
      const why = `the key ${id} is not ${where}: it is mistyped, was removed, or belongs to another cluster`
      return { kind: 'wrong', why, isUnknown: true }
    }
    const { identity, entry, expiresAt } = known
    // The extra hour allows for a clock that is behind that of the key's creator.
    if (identity === emergency && expiresAt - this.#now() > emergencyMaxMs + 3_600_000)
      return { kind: 'wrong', why: `the emergency key ${id} is ignored, because it expires in more than a day` }
    if (entry.revoked === true) return { kind: 'revoked', identity, why: `the key ${id} was revoked` }
    if (this.#now() < expiresAt) return { kind: 'proven', identity }
    return { kind: 'revoked', identity, why: `the key ${id} expired at ${new Date(expiresAt).toISOString()}` }
  }

  #authenticateJwt(token: VerifiedJwt): AuthnResult {
    const issuer = this.jwts.issuerOf(token)
    if (typeof issuer === 'string') return { kind: 'wrong', why: issuer }
    const identity = this.#policy.findBySubject(issuer.name, token.subject)
    if (identity !== null) return { kind: 'proven', identity }
    return {
      kind: 'wrong',
      why: `no identity has the subject ${JSON.stringify(token.subject)} of the issuer ${issuer.name}`,
      isUnknown: true,
    }
  }
}
