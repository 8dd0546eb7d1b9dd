// Compares the scopes of pauses and the quarantine, and provides an index that finds the scope of a lock.
import { isInScope } from '../../base/name-scope.ts'
import type { NameScope } from '../../base/name-scope.ts'
import { lowerBound } from '../collections/ordered-set.ts'

export { isInScope, isSameScope, parseScope, scopeText } from '../../base/name-scope.ts'
export type { NameScope } from '../../base/name-scope.ts'

/** Divides all names into ranges, at the borders of a list of scopes that may overlap. */
export interface ScopeIndex<Scope extends NameScope> {
  /** The first name of each range, in ascending order. The first range starts with the empty name. */
  readonly starts: readonly string[]
  /** For each range, the last scope of the list that covers it. */
  readonly scopes: readonly (Scope | null)[]
}

/** Whether some lock is in both scopes. */
export function overlaps(a: NameScope, b: NameScope): boolean {
  return isInScope(a, b.name) || isInScope(b, a.name)
}

/** Sorts by name. A prefix comes before everything that it covers, including the lock of the same name. */
export function compareScopes(a: NameScope, b: NameScope): number {
  if (a.name === b.name) return Number(b.isPrefix) - Number(a.isPrefix)
  return a.name < b.name ? -1 : 1
}

export function indexScopes<Scope extends NameScope>(list: readonly Scope[]): ScopeIndex<Scope> {
  const starts = [...new Set(['', ...list.flatMap((scope) => [scope.name, firstNameAfter(scope) ?? ''])])].sort()
  const scopes = starts.map((): Scope | null => null)
  for (const scope of list) {
    const end = firstNameAfter(scope)
    scopes.fill(scope, rangeOf(starts, scope.name), end === null ? starts.length : rangeOf(starts, end))
  }
  return { starts, scopes }
}

/** Returns the last scope of the indexed list that has the lock, or null. It costs one binary search. */
export function findScope<Scope extends NameScope>({ starts, scopes }: ScopeIndex<Scope>, lock: string): Scope | null {
  return scopes[starts.length === 1 ? 0 : rangeOf(starts, lock)] ?? null
}

function rangeOf(starts: readonly string[], name: string): number {
  return lowerBound(starts, (start) => start <= name) - 1
}

/** Returns the smallest string that is greater than all names in the scope, or null if there is none. */
function firstNameAfter({ name, isPrefix }: NameScope): string | null {
  if (!isPrefix) return `${name}\0`
  let last = name.length - 1
  while (name.charCodeAt(last) === 0xffff) last -= 1
  return last < 0 ? null : name.slice(0, last) + String.fromCharCode(name.charCodeAt(last) + 1)
}
