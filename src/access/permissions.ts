// The permissions of an identity, each scoped to lock names or prefixes. A permission includes all weaker ones, and
// there are no deny rules, so order does not matter. Names are compared as in the lock table: exactly, without
// normalization.

/** Ordered from weakest to strongest. */
export const permissionNames = ['read', 'hold', 'operate', 'administer'] as const
export type Permission = (typeof permissionNames)[number]

/** The scope that covers all locks. Any other scope is a lock name or, if it ends in `/` or `*`, a prefix. */
export const allLocks = '*'

export type ScopesByPermission = Readonly<Partial<Record<Permission, readonly string[]>>>

/** One lock, or all locks whose names start with a prefix. */
export type LockRange = { readonly lock: string } | { readonly prefix: string }

/** The locks in `scope` that are in none of the narrower scopes of `except`. */
export interface ScopeDifference {
  readonly scope: string
  readonly except: readonly string[]
}

class ScopeSet {
  /** Sorted in byte order, without overlaps. */
  readonly ranges: readonly LockRange[]
  readonly #locks = new Set<string>()
  readonly #prefixes = new Set<string>()
  readonly #prefixLengths = new Set<number>()

  constructor(scopes: readonly string[]) {
    // A prefix sorts before all that it covers, including the lock of the same name.
    const sorted = scopes
      .map(rangeOf)
      .sort(
        (a, b) =>
          Buffer.compare(Buffer.from(startOf(a)), Buffer.from(startOf(b))) || Number('lock' in a) - Number('lock' in b),
      )
    const ranges: LockRange[] = []
    for (const range of sorted) {
      if (this.coversLock(startOf(range))) continue
      ranges.push(range)
      if ('lock' in range) this.#locks.add(range.lock)
      else {
        this.#prefixes.add(range.prefix)
        this.#prefixLengths.add(range.prefix.length)
      }
    }
    this.ranges = ranges
  }

  coversLock(lock: string): boolean {
    return this.coversPrefix(lock) || this.#locks.has(lock)
  }

  /** Costs one lookup per distinct prefix length, regardless of the number of scopes. */
  coversPrefix(prefix: string): boolean {
    for (const length of this.#prefixLengths) if (this.#prefixes.has(prefix.slice(0, length))) return true
    return false
  }
}

export class Permissions {
  static readonly none = new Permissions({})
  static readonly all = new Permissions({ administer: [allLocks] })

  readonly #scopes: Readonly<Record<Permission, ScopeSet>>

  constructor({ read = [], hold = [], operate = [], administer = [] }: ScopesByPermission) {
    this.#scopes = {
      read: new ScopeSet([...read, ...hold, ...operate, ...administer]),
      hold: new ScopeSet([...hold, ...operate, ...administer]),
      operate: new ScopeSet([...operate, ...administer]),
      administer: new ScopeSet(administer),
    }
  }

  on(permission: Permission, lock: string): boolean {
    return this.#scopes[permission].coversLock(lock)
  }

  /** Whether the permission covers every lock whose name starts with the prefix. */
  onPrefix(permission: Permission, prefix: string): boolean {
    return this.#scopes[permission].coversPrefix(prefix)
  }

  onAll(permission: Permission): boolean {
    return this.#scopes[permission].coversPrefix('')
  }

  onSome(permission: Permission): boolean {
    return this.#scopes[permission].ranges.length > 0
  }

  /** Whether the permission covers every lock that it covers in `other`. */
  includes(other: Permissions, permission: Permission): boolean {
    const own = this.#scopes[permission]
    return other.#scopes[permission].ranges.every((range) =>
      'lock' in range ? own.coversLock(range.lock) : own.coversPrefix(range.prefix),
    )
  }

  /** The locks that the permission covers here, but not in `other`. */
  beyond(other: Permissions, permission: Permission): readonly ScopeDifference[] {
    return this.#scopes[permission].ranges.flatMap((range) => {
      if ('lock' in range) return other.on(permission, range.lock) ? [] : [{ scope: range.lock, except: [] }]
      if (other.onPrefix(permission, range.prefix)) return []
      return [{ scope: scopeOf(range), except: other.within(permission, range.prefix).map(scopeOf) }]
    })
  }

  isSameAs(other: Permissions, permission: Permission): boolean {
    return this === other || (this.includes(other, permission) && other.includes(this, permission))
  }

  /** The name ranges under `prefix` that the permission covers, in byte order. */
  within(permission: Permission, prefix: string): readonly LockRange[] {
    const scopes = this.#scopes[permission]
    if (scopes.coversPrefix(prefix)) return [{ prefix }]
    return scopes.ranges.filter((range) => startOf(range).startsWith(prefix))
  }

  /** The scopes of the permission, including those of stronger ones. Sorted in byte order, without overlaps. */
  scopes(permission: Permission): readonly string[] {
    return this.#scopes[permission].ranges.map(scopeOf)
  }
}

function rangeOf(scope: string): LockRange {
  if (scope.endsWith('*')) return { prefix: scope.slice(0, -1) }
  return scope.endsWith('/') ? { prefix: scope } : { lock: scope }
}

function scopeOf(range: LockRange): string {
  if ('lock' in range) return range.lock
  return range.prefix.endsWith('/') ? range.prefix : `${range.prefix}*`
}

function startOf(range: LockRange): string {
  return 'lock' in range ? range.lock : range.prefix
}
