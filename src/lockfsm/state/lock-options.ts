// Lock options: the mode of a request and the limits on its hold time. Nearly all requests use the defaults and share
// one options object, so that options cost them no memory.
import type { LockName, Token } from '../../base/ids.ts'
import { defaultMode } from '../../base/enums.ts'
import type { Mode } from '../../base/enums.ts'

/** The options that a client requests. An option added in a later version must have a default with no effect. */
export interface LockOptions {
  readonly mode: Mode
  /** The number of permits to take, out of `limit`. Both are 0 except in mode `permits`. */
  readonly permits: number
  readonly limit: number
  /** How long after the grant the lock stays unavailable to others, even if the grant ends earlier (cooldown.ts). */
  readonly minHoldMs: number
  /** The maximum hold time from the grant, regardless of renewals; 0 for no limit. */
  readonly maxHoldMs: number
  /** The length of the cooldown after a grant that its holder did not release. */
  readonly lockDelayMs: number
  /** The job run that the request is for (runs.ts). Only in mode `exclusive`. */
  readonly once: RunOptions | null
  /** The additional locks of a multi-lock request (multi-lock.ts). Only in mode `exclusive`, and not with `once`. */
  readonly others: readonly LockName[] | null
}

export interface RunOptions {
  readonly run: string
  /** The run is given up if this request fails as attempt number `maxAttempts` or later. */
  readonly maxAttempts: number
  /** The number of this request's attempt at the run; 0 until it is granted. */
  readonly attempt: number
  /**
   * When the lock was requested or, once held, granted, as Unix time in milliseconds on the receiving node's clock. It
   * is only for display, because cluster time means nothing to people. No decision depends on it.
   */
  readonly at: number
  /** The run's backoff if this request fails as its first attempt. It doubles with each attempt. From version 5 on. */
  readonly retryMs: number
  /** The client confirms its grant before it starts the work, and has not done so yet. From version 5 on. */
  readonly mustConfirm: boolean
  /** The run's record is never evicted. From version 5 on. */
  readonly keep: boolean
}

export interface StoredOptions extends LockOptions {
  /** The fencing value that concurrent shared holders have in common; null unless held in mode `shared`. */
  readonly fence: Token | null
  /** The revision of the grant's metadata; 0 until the holder first proclaims (grants.ts), or updates its key. */
  readonly revision: number
  /** The request's owner; null if it was made without an identity. */
  readonly identity: string | null
  /** Set if this grant itself was revoked (revoke.ts). */
  readonly revocation: Revocation | null
  /** Present only if the grant is a Redis key (keys.ts), so that other grants spend no memory on the field. */
  readonly key?: KeyValue | undefined
}

export interface KeyValue {
  /** One character per byte. It is the holder's secret, so no view or event contains it. */
  readonly value: string
  /** The key has had another value, so its token may have been given to another client. */
  readonly isOverwritten: boolean
}

export interface Revocation {
  /** Free text that is shown to the holder and to watchers. */
  readonly reason: string | null
}

/** The options of a plain exclusive acquire. */
export const defaultLockOptions: LockOptions = Object.freeze({
  mode: defaultMode,
  permits: 0,
  limit: 0,
  minHoldMs: 0,
  maxHoldMs: 0,
  lockDelayMs: 0,
  once: null,
  others: null,
})

/** The stored form of the default options, shared by nearly all requests. */
export const defaultStoredOptions: StoredOptions = Object.freeze({
  ...defaultLockOptions,
  fence: null,
  revision: 0,
  identity: null,
  revocation: null,
})

/** Whether the options equal the defaults, ignoring the identity. */
export function isDefault(options: Omit<StoredOptions, 'identity'>): boolean {
  const { mode, minHoldMs, maxHoldMs, lockDelayMs, once, others, fence, revision, revocation } = options
  if (options.key !== undefined) return false
  const isTimed = minHoldMs > 0 || maxHoldMs > 0 || lockDelayMs > 0 || revocation !== null
  return mode === 'exclusive' && !isTimed && once === null && others === null && fence === null && revision === 0
}

/** Builds the stored form of the options. Returns the shared `defaultStoredOptions` if they equal it. */
export function storedOptions(options: Omit<StoredOptions, 'identity'>, identity: string | null = null): StoredOptions {
  if (identity === null && isDefault(options)) return defaultStoredOptions
  const { mode, permits, limit, minHoldMs, maxHoldMs, lockDelayMs, once, others, fence, revision, revocation } = options
  const stored = {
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
  return options.key === undefined ? stored : { key: options.key, ...stored }
}
