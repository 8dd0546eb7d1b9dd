// Authenticates callers in two steps, because the access file can change while a connection is open. The Authorization
// header is parsed once into a `Credential`, which holds no secret. Every request then checks that credential against
// the current policy.
import type { AccessFile } from './access-file.ts'
import type { AccessMode } from './flags.ts'
import type { AccessParts } from './issuer-keys.ts'
import { hashKey, keyPrefix } from './keys.ts'
import type { HashedKey } from './keys.ts'
import { Policy } from './policy.ts'
import type { Identity } from './policy.ts'
import { Tokens } from './tokens.ts'
import type { SignedToken, Unproven } from './tokens.ts'

export type Credential = { readonly kind: 'none' } | SentKey | SignedToken | Unproven

interface SentKey extends HashedKey {
  readonly kind: 'key'
  /** Cached result, so that requests on one multiplexed connection compare the hash once per policy. */
  last: { readonly policy: Policy; readonly standing: Standing } | null
}

/** The result of checking a credential against the current policy. */
export type Standing =
  | { readonly kind: 'proven'; readonly identity: Identity }
  | { readonly kind: 'revoked'; readonly identity: Identity; readonly why: string }
  | { readonly kind: 'none' | Unproven['kind']; readonly identity?: undefined; readonly why: string }

export const noCredential = {
  kind: 'none',
  why: 'this cluster needs a key: send "Authorization: Bearer <key>"',
} as const

export class Access {
  readonly mode: AccessMode
  readonly tokens: Tokens
  readonly #listeners = new Set<(curtailed: ReadonlySet<string>) => void>()
  #policy: Policy

  constructor(mode: AccessMode, file: AccessFile, parts: AccessParts) {
    this.mode = mode
    this.tokens = new Tokens(parts)
    this.tokens.trust(file.issuers ?? {})
    this.#policy = new Policy(file)
  }

  get digest(): string {
    return this.#policy.digest
  }

  /** Replaces the policy with the new content of the access file, and notifies the listeners. */
  use(file: AccessFile): void {
    const before = this.#policy
    this.#policy = new Policy(file)
    this.tokens.trust(file.issuers ?? {})
    const curtailed = before.curtailedBy(this.#policy)
    for (const changed of this.#listeners) changed(curtailed)
  }

  /** Calls `changed` after each reload with the identities that lost access. Returns the unsubscribe function. */
  whenChanged(changed: (curtailed: ReadonlySet<string>) => void): () => void {
    this.#listeners.add(changed)
    return () => void this.#listeners.delete(changed)
  }

  /** Parses the Authorization header. Returns a promise only for an uncached JWT; that promise never rejects. */
  examine(authorization: string | undefined): Credential | Promise<Credential> {
    // Schemes other than Bearer are ignored: they may be meant for a proxy.
    const sent = /^Bearer +(.+)$/i.exec(authorization ?? '')?.[1]
    if (sent === undefined) return noCredential
    if (!sent.startsWith(keyPrefix)) return this.tokens.examine(sent)
    const key = hashKey(sent)
    if (key !== null) return { kind: 'key', id: key.id, sha256: key.sha256, last: null }
    return { kind: 'wrong', why: 'the key is cut off, or has characters that do not belong to it' }
  }

  standingOf(credential: Credential): Standing {
    switch (credential.kind) {
      case 'key':
        if (credential.last?.policy !== this.#policy)
          credential.last = { policy: this.#policy, standing: this.#ofKey(credential) }
        return credential.last.standing
      case 'token':
        return this.#ofToken(credential)
      case 'none':
        return noCredential
      case 'wrong':
      case 'unchecked':
        return credential
    }
  }

  #ofKey(key: HashedKey): Standing {
    const known = this.#policy.ofKey(key)
    if (known === null)
      return {
        kind: 'wrong',
        why: `the key ${key.id} is not in the access file of this node: it is mistyped, was removed, or is of another cluster`,
      }
    const { identity, entry } = known
    return entry.revoked === true
      ? { kind: 'revoked', identity, why: `the key ${key.id} was revoked` }
      : { kind: 'proven', identity }
  }

  #ofToken(token: SignedToken): Standing {
    const issuer = this.tokens.issuerOf(token)
    if (typeof issuer === 'string') return { kind: 'wrong', why: issuer }
    const identity = this.#policy.ofSubject(issuer.name, token.subject)
    if (identity !== null) return { kind: 'proven', identity }
    return {
      kind: 'wrong',
      why: `no identity has the subject ${JSON.stringify(token.subject)} of the issuer ${issuer.name}`,
    }
  }
}
