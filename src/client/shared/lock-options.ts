// The lock options of an acquire: selecting them for a request, their defaults and their validation.
//
// `LockOptions` in types.ts defines them. After an option is added there, the compiler requires it in `pickLockOptions`
// and in option-table.ts, and every acquire then sends it.
import type { LockOptions } from './types.ts'

/** Copies only the lock options from a larger object, in the order in which a request lists them. */
export function pickLockOptions(from: LockOptions): Required<LockOptions> {
  const { owner, metadata, minHoldMs, maxHoldMs, lockDelayMs, mode, permits, limit, once, maxAttempts } = from
  return { owner, metadata, minHoldMs, maxHoldMs, lockDelayMs, mode, permits, limit, once, maxAttempts }
}
