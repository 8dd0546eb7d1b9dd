// Compares every view of a lock table with its reference. Partition groups and deadlocks have tests of their own.
import type { LockState } from '../../../../../src/lockfsm/state/state.ts'
import { checkJobViews } from './jobs.ts'
import { checkLockViews } from './locks.ts'
import { Records } from './records.ts'
import { checkScopeViews } from './scopes.ts'
import { checkSessionViews } from './sessions.ts'

/** The table must be small enough that no view reaches a limit of its search. */
export function checkViews(state: LockState): void {
  const records = new Records(state)
  checkLockViews(records)
  checkSessionViews(records)
  checkJobViews(records)
  checkScopeViews(records)
}
