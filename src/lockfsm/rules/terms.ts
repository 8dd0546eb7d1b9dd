import type { Mode } from '../../base/enums.ts'
import type { Request } from '../state/state.ts'
import { defaultStoredOptions, storedOptions } from '../state/terms.ts'
import type { StoredOptions, RunOptions } from '../state/terms.ts'
import { clampDurationMs } from './admission.ts'
import type { Acquire } from '../state/command.ts'
import { multiLockLimits } from './several.ts'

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
  const { run, maxAttempts, at } = once
  return { run, maxAttempts: clampFromOne(maxAttempts, runAttemptsMax), attempt: 0, at: clampFromOne(at, timestampMax) }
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
export function requestedMode({ token, options: { mode, fence } }: Request): Mode {
  return token !== null && fence !== null && token < fence ? 'exclusive' : mode
}
