// On what terms a request holds its lock: beside whom, and for how long. Nearly all requests have the same terms, so
// they share one object, and a held lock takes no memory for them.
import type { LockName, Token } from '../../base/ids.ts'
import { defaultMode } from '../../base/enums.ts'
import type { Mode } from '../../base/enums.ts'

/** As asked for. Whatever a later version adds has a value here that changes nothing. */
export interface Terms {
  readonly mode: Mode
  /** How many of `limit` it takes; both are 0 except in mode `permits`. */
  readonly permits: number
  readonly limit: number
  /** How long its place in the lock is kept from others from the grant on, even if that ends before (rest.ts). */
  readonly minHoldMs: number
  /** How long it may be held, counted from the grant, however often it is renewed; 0 for as long as it is renewed. */
  readonly maxHoldMs: number
  /** How long its place is kept from others after a holder that did not release it. */
  readonly lockDelayMs: number
  /** The run of a job that it is for (runs.ts); only in mode `exclusive`. */
  readonly once: Once | null
  /** The locks that it wants at once with its own (several.ts); only in mode `exclusive`, and not for a run. */
  readonly others: readonly LockName[] | null
}

export interface Once {
  readonly run: string
  /** If it makes this attempt or a later one, and does not finish, the run is given up. */
  readonly maxAttempts: number
  /** Which attempt at the run it makes; 0 until it holds. */
  readonly attempt: number
  /**
   * When it was asked for or, once it holds, granted: milliseconds since 1970 by the clock of the node that was asked.
   * It is only shown to people, to whom cluster time says nothing. No rule depends on it.
   */
  readonly at: number
}

export interface HeldTerms extends Terms {
  /** What all who share the lock have in common while they do; null unless it is held in mode `shared`. */
  readonly fence: Token | null
  /** Of its metadata; 0 until its holder changes that (proclaiming.ts). */
  readonly revision: number
  /** Whose request it is; null if it was made without an identity. */
  readonly identity: string | null
  /** Null unless the grant itself was revoked (revoking.ts). */
  readonly revocation: Revocation | null
}

export interface Revocation {
  /** For the holder and for observers. */
  readonly reason: string | null
}

/** Those of whoever asks for nothing special. */
export const defaultTerms: Terms = Object.freeze({
  mode: defaultMode,
  permits: 0,
  limit: 0,
  minHoldMs: 0,
  maxHoldMs: 0,
  lockDelayMs: 0,
  once: null,
  others: null,
})

/** The same of a request, which is nearly every one. */
export const alone: HeldTerms = Object.freeze({
  ...defaultTerms,
  fence: null,
  revision: 0,
  identity: null,
  revocation: null,
})

/** Whether they are those of `alone`, whoever's they are. */
export function isOrdinary(terms: Omit<HeldTerms, 'identity'>): boolean {
  const { mode, minHoldMs, maxHoldMs, lockDelayMs, once, others, fence, revision, revocation } = terms
  const isTimed = minHoldMs > 0 || maxHoldMs > 0 || lockDelayMs > 0 || revocation !== null
  return mode === 'exclusive' && !isTimed && once === null && others === null && fence === null && revision === 0
}

/** `alone` itself if these terms are no others. */
export function heldTerms(terms: Omit<HeldTerms, 'identity'>, identity: string | null = null): HeldTerms {
  if (identity === null && isOrdinary(terms)) return alone
  const { mode, permits, limit, minHoldMs, maxHoldMs, lockDelayMs, once, others, fence, revision, revocation } = terms
  return {
    mode,
    permits,
    limit,
    minHoldMs,
    maxHoldMs,
    lockDelayMs,
    once,
    others,
    fence,
    revision,
    identity,
    revocation,
  }
}
