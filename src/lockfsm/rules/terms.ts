import type { Mode } from '../../base/enums.ts'
import type { Request } from '../state/state.ts'
import { alone, heldTerms } from '../state/terms.ts'
import type { HeldTerms, Once } from '../state/terms.ts'
import { durationMs } from './admission.ts'
import type { Acquire } from '../state/command.ts'
import { severalLimits } from './several.ts'

const permitsMax = 1_000_000
const runAttemptsMax = 1_000
/** The latest accepted timestamp, in the year 9892, which date types in every language can represent. */
const momentMax = 25e13

/** Returns the lock options of an acquire, clamped to their ranges identically on every replica. */
export function termsOf(command: Acquire): HeldTerms {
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
    return alone
  const own = {
    mode,
    permits: 0,
    limit: 0,
    minHoldMs: durationMs(minHoldMs),
    maxHoldMs: durationMs(maxHoldMs),
    lockDelayMs: durationMs(lockDelayMs),
    once: mode === 'exclusive' ? onceOf(once) : null,
    others,
    fence: null,
    revision: 0,
    revocation: null,
  }
  if (mode !== 'permits') return heldTerms(own)
  const most = fromOneTo(limit, permitsMax)
  return heldTerms({ ...own, permits: fromOneTo(permits, most), limit: most })
}

function onceOf(once: Once | null): Once | null {
  if (once === null) return null
  const { run, maxAttempts, at } = once
  return { run, maxAttempts: fromOneTo(maxAttempts, runAttemptsMax), attempt: 0, at: fromOneTo(at, momentMax) }
}

function othersOf({ lock, mode, once, others }: Acquire): HeldTerms['others'] {
  if (others === null || mode !== 'exclusive' || once !== null) return null
  const distinct = [...new Set([lock, ...others])].slice(1, severalLimits.locksPerRequestMax)
  return distinct.length === 0 ? null : distinct
}

function fromOneTo(value: number, max: number): number {
  return value >= 1 ? Math.min(Math.floor(value), max) : 1
}

/** Returns the mode that was originally requested. A token below the grant's own fence shows that it was downgraded. */
export function askedMode({ token, terms: { mode, fence } }: Request): Mode {
  return token !== null && fence !== null && token < fence ? 'exclusive' : mode
}
