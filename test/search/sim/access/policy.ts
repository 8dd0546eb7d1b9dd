// The model of permissions, written from docs/operations/access-control.md and docs/reference/security.md. It shares no code
// with `src/access` or `src/service/auth`.

/** Each includes the ones before it. */
export const levels = ['read', 'hold', 'operate'] as const
export type Level = (typeof levels)[number]

export type Role = Readonly<Record<Level, readonly string[]>> & { readonly administer: boolean }

export interface AccessKey {
  readonly identity: string
  readonly key: string
  readonly id: string
  readonly sha256: string
  readonly revoked: boolean
  /** In virtual time; Infinity if the key never expires. */
  readonly expiresAt: number
}

export interface Policy {
  readonly roles: Readonly<Record<string, Role>>
  readonly keys: readonly AccessKey[]
}

export const noRole: Role = { read: [], hold: [], operate: [], administer: false }

/** What one policy says about the caller with one key, at one time. */
export class Principal {
  /** Null if the caller has no key, or an unknown one. */
  readonly identity: string | null
  /** A key that has expired counts as revoked. */
  readonly isRevoked: boolean
  readonly #role: Role

  constructor({ roles, keys }: Policy, key: string | null, time: number) {
    const found = keys.find((each) => each.key === key)
    this.identity = found?.identity ?? null
    this.isRevoked = found !== undefined && (found.revoked || time >= found.expiresAt)
    this.#role = (found && roles[found.identity]) ?? noRole
  }

  get mayAdminister(): boolean {
    return this.#role.administer
  }

  /** Whether it has the permission on a lock, or on all locks of a scope. */
  may(level: Level, scope: string): boolean {
    const wanted = prefixOf(scope) ?? scope
    return this.#scopes(level).some((own) => {
      const prefix = prefixOf(own)
      return prefix === null ? own === scope : wanted.startsWith(prefix)
    })
  }

  /** Whether it has the permission on any lock whose name begins with the prefix. */
  mayAny(level: Level, prefix = ''): boolean {
    return this.may(level, `${prefix}*`) || this.#scopes(level).some((own) => own.startsWith(prefix))
  }

  /** Whether it may act on a request or session of this identity, where `scope` is what an operator needs for that. */
  mayActFor(owner: string | null, scope: string): boolean {
    return this.identity === owner || (!this.isRevoked && this.may('operate', scope))
  }

  toString(): string {
    return `${this.identity ?? 'an unknown caller'}${this.isRevoked ? ' (revoked)' : ''} ${JSON.stringify(this.#role)}`
  }

  #scopes(level: Level): readonly string[] {
    return this.mayAdminister ? ['*'] : levels.slice(levels.indexOf(level)).flatMap((each) => this.#role[each])
  }
}

/** Null if the scope is one lock. */
function prefixOf(scope: string): string | null {
  if (scope.endsWith('*')) return scope.slice(0, -1)
  return scope.endsWith('/') ? scope : null
}
