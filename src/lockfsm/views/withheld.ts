// Says why a lock is not granted even when it is free. Every view takes the reason from here, so that they all agree.
import type { WithheldBy } from '../../base/enums.ts'
import type { LockName } from '../../base/ids.ts'
import { isCompatible, isCooldown } from '../rules/holders.ts'
import { waitsForBackoff } from '../rules/runs.ts'
import { isWithheld } from '../rules/withholding.ts'
import type { LockOptions } from '../state/lock-options.ts'
import type { PauseField } from '../state/outcome.ts'
import { pauseField, pauseOf } from '../state/pauses.ts'
import { quarantineLeftMs } from '../state/quarantine.ts'
import type { Lock, LockState } from '../state/state.ts'

export interface WithheldFields extends PauseField {
  readonly withheldBy?: WithheldBy
}

/**
 * Returns the first reason that applies, or null. A pause and a quarantine also apply to a lock that is still held. The
 * other two depend on what is requested, which by default is what the lock's first waiter wants.
 */
export function whyWithheld(state: LockState, name: LockName, wanted?: LockOptions): WithheldBy | null {
  // Without a quarantine, the search of the pauses is not needed.
  if (isWithheld(state, name))
    return quarantineLeftMs(state) === 0 || pauseOf(state, name) !== null ? 'pause' : 'quarantine'
  const lock = state.locks.get(name)
  if (lock === undefined) return null
  const first = lock.queue.at(0)?.options
  if (isInCooldown(lock, wanted ?? first)) return 'cooldown'
  // A backoff belongs to one run, so it says nothing about a lock that is held for another.
  const options = wanted ?? (lock.holder === null && lock.group === null ? first : undefined)
  return options !== undefined && waitsForBackoff(state, name, options) ? 'backoff' : null
}

/** The fields with which a view gives the reason, or null if there is none. */
export function withheldFields(state: LockState, name: LockName, wanted?: LockOptions): WithheldFields | null {
  const withheldBy = whyWithheld(state, name, wanted)
  return withheldBy === null ? null : { withheldBy, ...pauseField(state, name) }
}

/** The cooldowns of a shared lock or a semaphore exclude only the requests that their holders excluded. */
function isInCooldown(lock: Lock, wanted: LockOptions | undefined): boolean {
  const { holder, group } = lock
  if (group === null) return holder !== null && isCooldown(holder)
  if (group.cooldowns < group.grants.size) return false
  return wanted === undefined
    ? group.permits === group.options.limit && group.options.mode === 'permits'
    : !isCompatible(lock, wanted)
}
