// Tells which locks the quarantine of a restored cluster covers. rules/quarantine.ts starts and ends it.
import type { ClusterTime, LockName } from '../../base/ids.ts'

/** One lock, or all locks whose names start with a prefix. */
export interface NameScope {
  readonly name: string
  readonly isPrefix: boolean
}

export interface QuarantinedScope extends NameScope {
  readonly until: ClusterTime
}

/** Each new request is compared with all scopes, and each checkpoint stores them. */
export const quarantinedScopesMax = 256

/** The part of the lock table that these functions read. */
interface Quarantine {
  readonly time: ClusterTime
  readonly quarantineUntil: ClusterTime | null
  readonly quarantinedScopes: readonly QuarantinedScope[]
}

export function isInScope({ name, isPrefix }: NameScope, lock: string): boolean {
  return isPrefix ? lock.startsWith(name) : lock === name
}

/** Whether the quarantine still covers all locks. */
export function isAllQuarantined({ quarantineUntil }: Quarantine): boolean {
  return quarantineUntil !== null
}

/** Whether one of the scopes covers the lock, whether or not all locks are in quarantine. */
export function isInQuarantinedScope({ quarantinedScopes }: Quarantine, lock: LockName): boolean {
  return quarantinedScopes.some((scope) => isInScope(scope, lock))
}

export function isQuarantined(state: Quarantine, lock: LockName): boolean {
  return isAllQuarantined(state) || isInQuarantinedScope(state, lock)
}

/** The time until the quarantine has ended for these locks, or by default for all locks. 0 if it has. */
export function quarantineLeftMs(state: Quarantine, locks?: readonly LockName[]): number {
  const { time, quarantineUntil, quarantinedScopes } = state
  let end = quarantineUntil ?? time
  for (const scope of quarantinedScopes)
    if (scope.until > end && (locks?.some((lock) => isInScope(scope, lock)) ?? true)) end = scope.until
  return end - time
}

/** The scope as the access file writes it. */
export function scopeText({ name, isPrefix }: NameScope): string {
  return isPrefix && !name.endsWith('/') ? `${name}*` : name
}
