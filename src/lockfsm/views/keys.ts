// Reads one lock for a key transaction. This is the only view that contains the value of a key.
import { asClusterTime } from '../../base/ids.ts'
import type { LockName } from '../../base/ids.ts'
import { keyStateOf, liveKey } from '../rules/key-conditions.ts'
import { expiryOf, holdersScannedMax, liveHolders, validForMs } from '../rules/results.ts'
import type { KeyState } from '../state/command.ts'
import type { KeyValue } from '../state/lock-options.ts'
import type { LockState } from '../state/state.ts'

export { isConditionMet } from '../rules/key-conditions.ts'
export { keyTtlMaxMs } from '../rules/keys.ts'

export interface KeyView {
  readonly state: KeyState
  /** Undefined unless a key holds the lock. */
  readonly key: KeyValue | undefined
  /** The identity that owns the key. */
  readonly identity: string | null
  readonly isRevoked: boolean
}

export function readKey(state: LockState, name: LockName): KeyView {
  const options = liveKey(state, name)?.options
  const isRevoked = options !== undefined && options.revocation !== null
  return { isRevoked, state: keyStateOf(state, name), key: options?.key, identity: options?.identity ?? null }
}

/**
 * How long the lock's current holders are guaranteed to keep it, from the time of the last entry; Infinity for a key
 * without a TTL. A client may rely on this only if that entry was stamped after the client sent its call (S5).
 */
export function heldForMs(state: LockState, name: LockName): number {
  const lock = state.locks.get(name)
  const holders = lock === undefined ? [] : liveHolders(state, lock, holdersScannedMax, holdersScannedMax)
  const deadline = asClusterTime(Math.max(state.time, ...holders.map(expiryOf)))
  return validForMs({ deadline, carriedAt: state.time })
}
