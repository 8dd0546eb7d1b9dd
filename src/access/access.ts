// Authenticates callers in two steps, because the access file can change while a connection is open. The Authorization
// header is parsed once into a `Credential`, which holds no secret. Every request then checks that credential against
// the current policy.
import type { AccessFile } from './access-file.ts'
import type { AccessMode } from './flags.ts'
import type { AccessDeps } from './issuer-keys.ts'
import { hashKey, keyPrefix } from './access-keys.ts'
import type { HashedKey } from './access-keys.ts'
import { Policy } from './policy.ts'
import type { Identity } from './policy.ts'
import { JwtVerifier } from './jwt.ts'
import type { VerifiedJwt, CredentialFailure } from './jwt.ts'

export type Credential = { readonly kind: 'none' } | KeyCredential | VerifiedJwt | CredentialFailure

interface KeyCredential extends HashedKey {
  readonly kind: 'key'
  /** Cached result, so that requests on one multiplexed connection compare the hash once per policy. */
  cached: { readonly policy: Policy; readonly result: AuthnResult } | null
}

/** The result of checking a credential against the current policy. */
export type AuthnResult =
  | { readonly kind: 'proven'; readonly identity: Identity }
  | { readonly kind: 'revoked'; readonly identity: Identity; readonly why: string }
  | { readonly kind: 'none' | CredentialFailure['kind']; readonly identity?: undefined; readonly why: string }

export const noCredential = {
  kind: 'none',
  why: 'this cluster needs a key: send "Authorization: Bearer <key>"',
} as const

export class Access {
  readonly mode: AccessMode
  readonly jwts: JwtVerifier
  readonly #listeners = new Set<(reduced: ReadonlySet<string>) => void>()
  #policy: Policy

  constructor(mode: AccessMode, file: AccessFile, deps: AccessDeps) {
    this.mode = mode
    this.jwts = new JwtVerifier(deps)
    this.jwts.trust(file.issuers ?? {})
    this.#policy = new Policy(file)
  }

  get digest(): string {
    return this.#policy.digest
  }

  /** Replaces the policy with the new content of the access file, and notifies the listeners. */
  update(file: AccessFile): void {
    const before = this.#policy
    this.#policy = new Policy(file)
    this.jwts.trust(file.issuers ?? {})
    const reduced = before.identitiesReducedBy(this.#policy)
    for (const changed of this.#listeners) changed(reduced)
  }

  /** Calls `changed` after each reload with the identities that lost access. Returns the unsubscribe function. */
  onChange(changed: (reduced: ReadonlySet<string>) => void): () => void {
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
    switch (credential.kind) {
      case 'key':
        if (credential.cached?.policy !== this.#policy)
          credential.cached = { policy: this.#policy, result: this.#authenticateKey(credential) }
        return credential.cached.result
      case 'token':
        return this.#authenticateJwt(credential)
      case 'none':
        return noCredential
      case 'wrong':
      case 'unchecked':
        return credential
    }
  }

  #authenticateKey(key: HashedKey): AuthnResult {
    const known = this.#policy.findByKey(key)
    if (known === null)
      return {
        kind: 'wrong',
        why:
          `the key ${key.id} is not in the access file of this node: it is mistyped, was removed, or belongs to ` +
          'another cluster',
      }
    const { identity, entry } = known
    return entry.revoked === true
      ? { kind: 'revoked', identity, why: `the key ${key.id} was revoked` }
      : { kind: 'proven', identity }
  }

  #authenticateJwt(token: VerifiedJwt): AuthnResult {
    const issuer = this.jwts.issuerOf(token)
    if (typeof issuer === 'string') return { kind: 'wrong', why: issuer }
    const identity = this.#policy.findBySubject(issuer.name, token.subject)
    if (identity !== null) return { kind: 'proven', identity }
    return {
      kind: 'wrong',
      why: `no identity has the subject ${JSON.stringify(token.subject)} of the issuer ${issuer.name}`,
    }
  }
}
