// The permissions of an identity, each scoped to lock names or prefixes. A permission includes all weaker ones, and
// there are no deny rules, so order does not matter. Names are compared as in the lock table: exactly, without
// normalization.

/** Ordered from weakest to strongest. */
export const rightNames = ['read', 'hold', 'operate', 'administer'] as const
export type Right = (typeof rightNames)[number]

/** The scope that covers all locks. Any other scope is a lock name or, if it ends in `/`, a prefix. */
export const allLocks = '*'

export type ScopesByRight = Readonly<Partial<Record<Right, readonly string[]>>>

/** One lock, or all locks whose names start with a prefix. */
export type Range = { readonly lock: string } | { readonly prefix: string }

export class Rights {
  static readonly none = new Rights({})
  static readonly all = new Rights({ administer: [allLocks] })

  readonly #scopes: Readonly<Record<Right, ReadonlySet<string>>>

  constructor({ read = [], hold = [], operate = [], administer = [] }: ScopesByRight) {
    this.#scopes = {
      read: widest([...read, ...hold, ...operate, ...administer]),
      hold: widest([...hold, ...operate, ...administer]),
      operate: widest([...operate, ...administer]),
      administer: widest(administer),
    }
  }

  on(right: Right, lock: string): boolean {
    return this.under(right, lock) || this.#scopes[right].has(lock)
  }

  /** Whether the permission covers every lock whose name starts with `prefix`. */
  under(right: Right, prefix: string): boolean {
    return coversPrefix(this.#scopes[right], prefix)
  }

  onAll(right: Right): boolean {
    return this.#scopes[right].has(allLocks)
  }

  onSome(right: Right): boolean {
    return this.#scopes[right].size > 0
  }

  isSameAs(other: Rights, right: Right): boolean {
    const [own, others] = [this.#scopes[right], other.#scopes[right]]
    return own === others || (own.size === others.size && [...own].every((scope) => others.has(scope)))
  }

  /** The name ranges under `prefix` that the permission covers, in byte order. */
  within(right: Right, prefix: string): readonly Range[] {
    if (this.under(right, prefix)) return [{ prefix }]
    const inside = this.scopes(right).filter((scope) => scope.startsWith(prefix))
    return inside.map((scope) => (scope.endsWith('/') ? { prefix: scope } : { lock: scope }))
  }

  /** The scopes of the permission, including those of stronger ones. Sorted in byte order, without overlaps. */
  scopes(right: Right): readonly string[] {
    return [...this.#scopes[right]]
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

function widest(scopes: readonly string[]): ReadonlySet<string> {
  const all = new Set(scopes)
  if (all.has(allLocks)) return new Set([allLocks])
  const kept = scopes.filter((scope) => !coversPrefix(all, scope.slice(0, -1)))
  return new Set(kept.sort((a, b) => Buffer.compare(Buffer.from(a), Buffer.from(b))))
}
