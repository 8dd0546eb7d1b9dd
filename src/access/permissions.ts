// The permissions of an identity, each scoped to lock names or prefixes. A permission includes all weaker ones, and
// there are no deny rules, so order does not matter. Names are compared as in the lock table: exactly, without
// normalization.

/** Ordered from weakest to strongest. */
export const permissionNames = ['read', 'hold', 'operate', 'administer'] as const
export type Permission = (typeof permissionNames)[number]

/** The scope that covers all locks. Any other scope is a lock name or, if it ends in `/`, a prefix. */
export const allLocks = '*'

export type ScopesByPermission = Readonly<Partial<Record<Permission, readonly string[]>>>

/** One lock, or all locks whose names start with a prefix. */
export type LockRange = { readonly lock: string } | { readonly prefix: string }

export class Permissions {
  static readonly none = new Permissions({})
  static readonly all = new Permissions({ administer: [allLocks] })

  readonly #scopes: Readonly<Record<Permission, ReadonlySet<string>>>

  constructor({ read = [], hold = [], operate = [], administer = [] }: ScopesByPermission) {
    this.#scopes = {
      read: withoutOverlaps([...read, ...hold, ...operate, ...administer]),
      hold: withoutOverlaps([...hold, ...operate, ...administer]),
      operate: withoutOverlaps([...operate, ...administer]),
      administer: withoutOverlaps(administer),
    }
  }

  on(permission: Permission, lock: string): boolean {
    return this.under(permission, lock) || this.#scopes[permission].has(lock)
  }

  /** Whether the permission covers every lock whose name starts with `prefix`. */
  under(permission: Permission, prefix: string): boolean {
    return coversPrefix(this.#scopes[permission], prefix)
  }

  onAll(permission: Permission): boolean {
    return this.#scopes[permission].has(allLocks)
  }

  onSome(permission: Permission): boolean {
    return this.#scopes[permission].size > 0
  }

  isSameAs(other: Permissions, permission: Permission): boolean {
    const [own, others] = [this.#scopes[permission], other.#scopes[permission]]
    return own === others || (own.size === others.size && [...own].every((scope) => others.has(scope)))
  }

  /** The name ranges under `prefix` that the permission covers, in byte order. */
  within(permission: Permission, prefix: string): readonly LockRange[] {
    if (this.under(permission, prefix)) return [{ prefix }]
    const inside = this.scopes(permission).filter((scope) => scope.startsWith(prefix))
    return inside.map((scope) => (scope.endsWith('/') ? { prefix: scope } : { lock: scope }))
  }

  /** The scopes of the permission, including those of stronger ones. Sorted in byte order, without overlaps. */
  scopes(permission: Permission): readonly string[] {
    return [...this.#scopes[permission]]
  }
}

/** Costs one lookup per slash in the name, regardless of the number of scopes. */
function coversPrefix(scopes: ReadonlySet<string>, prefix: string): boolean {
  if (scopes.size === 0) return false
  if (scopes.has(allLocks)) return true
  for (let slash = prefix.indexOf('/'); slash !== -1; slash = prefix.indexOf('/', slash + 1)) {
    if (scopes.has(prefix.slice(0, slash + 1))) return true
  }
  return false
}

function withoutOverlaps(scopes: readonly string[]): ReadonlySet<string> {
  const all = new Set(scopes)
  if (all.has(allLocks)) return new Set([allLocks])
  const kept = scopes.filter((scope) => !coversPrefix(all, scope.slice(0, -1)))
  return new Set(kept.sort((a, b) => Buffer.compare(Buffer.from(a), Buffer.from(b))))
}
