// Turns the options of an acquire into those that a request stores, and compares a retry with the original request.
import type { Mode } from '../../base/enums.ts'
import type { Acquire } from '../state/command.ts'
import { defaultStoredOptions, storedOptions } from '../state/lock-options.ts'
import type { RunOptions, StoredOptions } from '../state/lock-options.ts'
import type { Request } from '../state/state.ts'
import { clampDurationMs } from './admission.ts'
import { multiLockLimits } from './multi-lock.ts'

const permitsMax = 1_000_000
const runAttemptsMax = 1_000
/** The latest accepted timestamp, in the year 9892, which date types in every language can represent. */
const timestampMax = 25e13

/** Returns the lock options of an acquire, clamped to their ranges identically on every replica. */
export function optionsOf(command: Acquire): StoredOptions {
  const { mode, permits, limit, minHoldMs, maxHoldMs, lockDelayMs, once } = command
  const others = othersOf(command)
  if (
    mode === 'exclusive' &&
    minHoldMs === 0 &&
    maxHoldMs === 0 &&
    lockDelayMs === 0 &&
    once === null &&
    others === null
  )
    return defaultStoredOptions
  const own = {
    mode,
    permits: 0,
    limit: 0,
    minHoldMs: clampDurationMs(minHoldMs),
    maxHoldMs: clampDurationMs(maxHoldMs),
    lockDelayMs: clampDurationMs(lockDelayMs),
    once: mode === 'exclusive' ? runOptionsOf(once) : null,
    others,
    fence: null,
    revision: 0,
    revocation: null,
  }
  if (mode !== 'permits') return storedOptions(own)
  const most = clampFromOne(limit, permitsMax)
  return storedOptions({ ...own, permits: clampFromOne(permits, most), limit: most })
}

function runOptionsOf(once: RunOptions | null): RunOptions | null {
  if (once === null) return null
  return {
    ...once,
    maxAttempts: clampFromOne(once.maxAttempts, runAttemptsMax),
    attempt: 0,
    at: clampFromOne(once.at, timestampMax),
    retryMs: clampDurationMs(once.retryMs),
  }
}

function othersOf({ lock, mode, once, others }: Acquire): StoredOptions['others'] {
  if (others === null || mode !== 'exclusive' || once !== null) return null
  const distinct = [...new Set([lock, ...others])].slice(1, multiLockLimits.locksPerRequestMax)
  return distinct.length === 0 ? null : distinct
}

function clampFromOne(value: number, max: number): number {
  return value >= 1 ? Math.min(Math.floor(value), max) : 1
}

/** Returns the mode that was originally requested. A token below the grant's own fence shows that it was downgraded. */
function requestedMode({ token, options: { mode, fence } }: Request): Mode {
  return token !== null && fence !== null && token < fence ? 'exclusive' : mode
}

/** Returns the first field in which a retry differs from the original request, or null. */
export function mismatchedField(request: Request, command: Acquire): string | null {
  if (request.lock.name !== command.lock) return 'lock'
  const { options } = request
  const requested = optionsOf(command)
  if (JSON.stringify(options.others) !== JSON.stringify(requested.others)) return 'locks'
  if (requestedMode(request) !== requested.mode) return 'mode'
  if (options.permits !== requested.permits) return 'permits'
  if (options.limit !== requested.limit) return 'limit'
  if (options.minHoldMs !== requested.minHoldMs) return 'minHoldMs'
  if (options.maxHoldMs !== requested.maxHoldMs) return 'maxHoldMs'
  if (options.lockDelayMs !== requested.lockDelayMs) return 'lockDelayMs'
  if (options.once?.run !== requested.once?.run) return 'once'
  if (options.once?.maxAttempts !== requested.once?.maxAttempts) return 'maxAttempts'
  // `retryMs` and `mustConfirm` may differ: a client omits them while a node reports an older cluster version.
  if (options.once?.keep !== requested.once?.keep) return 'keep'
  return request.askedTtlMs === ownTtl(command) ? null : 'ttlMs'
}

export function ownTtl(command: Acquire): number | null {
  return command.session === null ? clampDurationMs(command.ttlMs ?? 0) : null
}
