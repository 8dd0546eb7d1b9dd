// Tells which locks the quarantine of a restored cluster covers. rules/quarantine.ts starts and ends it.
import type { ClusterTime, LockName } from '../../base/ids.ts'
import { findScope, overlaps } from './scopes.ts'
import type { NameScope, ScopeIndex } from './scopes.ts'

export interface QuarantinedScope extends NameScope {
  readonly until: ClusterTime
}

/** Every checkpoint stores all scopes. */
export const quarantinedScopesMax = 256

/** The part of the lock table that these functions read. */
interface Quarantine {
  readonly time: ClusterTime
  readonly quarantineUntil: ClusterTime | null
  readonly quarantinedScopes: readonly QuarantinedScope[]
  readonly quarantineIndex: ScopeIndex<QuarantinedScope>
}

/** Whether the quarantine still covers all locks. */
export function isAllQuarantined({ quarantineUntil }: Quarantine): boolean {
  return quarantineUntil !== null
}

/** The time until the quarantine has ended for these locks, or by default for all locks. 0 if it has. */
export function quarantineLeftMs(state: Quarantine, locks?: readonly LockName[]): number {
  const { quarantinedScopes, quarantineIndex } = state
  return timeLeftMs(state, locks?.map((lock) => findScope(quarantineIndex, lock)) ?? quarantinedScopes.slice(-1))
}

/** Like `quarantineLeftMs`, for all locks of a scope. */
export function scopeQuarantineLeftMs(state: Quarantine, scope: NameScope): number {
  const overlapping = state.quarantinedScopes.filter((each) => overlaps(each, scope))
  return timeLeftMs(state, overlapping)
}

function timeLeftMs({ time, quarantineUntil }: Quarantine, scopes: readonly (QuarantinedScope | null)[]): number {
  let end = quarantineUntil ?? time
  for (const scope of scopes) if (scope !== null && scope.until > end) end = scope.until
  return end - time
}
