// The public types for pausing and resuming locks.
import type { Pause } from './status.ts'
import type { CallOptions } from './locks.ts'

/** The options of `pause`. */
export interface PauseOptions extends CallOptions {
  /** Treats the scope as the name of one lock, even if it ends in `*` or `/`. Default: false. */
  readonly exact?: boolean | undefined
  /** Shown to rejected and waiting callers, and to revoked holders. At most 256 characters. */
  readonly reason?: string | undefined
  /** Who pauses the scope. Default: the client's `owner`. */
  readonly owner?: string | undefined
  /** Ends the pause after this time, which is at most 366 days. Default: it lasts until it is resumed. */
  readonly durationMs?: number | undefined
  /** Replaces a pause of the same scope that ends later than `durationMs`. Default: false, so that pause is kept. */
  readonly shorten?: boolean | undefined
  /** Also revokes the current holders. Default: false, so they keep and renew their locks. */
  readonly revoke?: boolean | undefined
  /** How long to wait until no holder is left; it may be `Infinity`. Default: 0, which does not wait. */
  readonly waitMs?: number | undefined
}

/** The result of `pause`, which describes the pause that is now in effect. */
export interface PauseResult extends Pause {
  /** The pause that this scope had before the call, if any. */
  readonly previous?: Pause | undefined
  /** True if `previous` stays unchanged, because the new pause would have ended sooner. */
  readonly kept?: boolean | undefined
  /** The number of holders that this call has revoked. */
  readonly revoked: number
}

/** The options of `resume`. */
export interface ResumeOptions extends CallOptions {
  /** Treats the scope as the name of one lock, even if it ends in `*` or `/`. Default: false. */
  readonly exact?: boolean | undefined
}

/** The result of `resume`. */
export interface ResumeResult {
  /** The pause that has ended; null if no pause had exactly this scope. */
  readonly resumed: Pause | null
  /** The other pauses that still cover locks of this scope. */
  readonly remaining: readonly Pause[]
  /** Set if locks of this scope are in the quarantine of a recovered cluster: the time until that ends. */
  readonly quarantineMs?: number | undefined
}
