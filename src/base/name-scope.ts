// Scopes of lock names, which pauses and the quarantine apply to, and how requests and responses write them.

/** One lock, or all locks whose names start with a prefix. */
export interface NameScope {
  readonly name: string
  readonly isPrefix: boolean
}

export function isInScope({ name, isPrefix }: NameScope, lock: string): boolean {
  return isPrefix ? lock.startsWith(name) : lock === name
}

export function isSameScope(a: NameScope, b: NameScope): boolean {
  return a.name === b.name && a.isPrefix === b.isPrefix
}

/** Reads a scope as the access file writes it: a lock name, or a prefix that ends in `/` or is followed by `*`. */
export function parseScope(text: string): NameScope {
  return text.endsWith('*') ? { name: text.slice(0, -1), isPrefix: true } : { name: text, isPrefix: text.endsWith('/') }
}

/** Whether the scope is one lock whose name `parseScope` would read as a prefix. */
export function needsExactForm({ name, isPrefix }: NameScope): boolean {
  return !isPrefix && parseScope(name).isPrefix
}

/** Writes a scope for a response or a message. The text of one lock never looks like a prefix, even to an older client. */
export function scopeText(scope: NameScope): string {
  const { name, isPrefix } = scope
  if (needsExactForm(scope)) return `${name} (exact)`
  return isPrefix && !name.endsWith('/') ? `${name}*` : name
}

/** The fields with which a request names a scope. */
export interface ScopeRequest {
  readonly scope: string
  readonly exact?: boolean | undefined
}

export function requestedScope({ scope, exact = false }: ScopeRequest): NameScope {
  return exact ? { name: scope, isPrefix: false } : parseScope(scope)
}

/** The inverse of `requestedScope`. It sets `exact` only where it is needed, because an older node rejects the field. */
export function scopeRequest(scope: NameScope): ScopeRequest {
  return needsExactForm(scope) ? { scope: scope.name, exact: true } : { scope: scopeText(scope) }
}

/** Reads the scope of a pause in a response. */
export function scopeOfPause({
  scope,
  lock,
}: {
  readonly scope: string
  readonly lock?: string | undefined
}): NameScope {
  return lock === undefined ? parseScope(scope) : { name: lock, isPrefix: false }
}
