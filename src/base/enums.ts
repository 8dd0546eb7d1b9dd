// Enums shared by the disk format, the API, the client's types and the reference docs. Each is defined once, here.
// Where a value has a number, that number is stored on disk: never change it, and give a new value a new number. The
// order of a list has no meaning.

/**
 * Lock modes. Commands in the log store the mode as a string.
 *
 * - `exclusive`: one holder.
 * - `shared`: any number of holders, all in this mode.
 * - `permits`: a semaphore. The holders' permits add up to at most the limit.
 */
export const modeNumbers = { exclusive: 0, shared: 1, permits: 2 } as const
export type Mode = keyof typeof modeNumbers
export const modes: readonly Mode[] = enumValues(modeNumbers)
export const defaultMode: Mode = 'exclusive'

/** The mode that is reported for a holder: a lock mode, or `resting` for a lock in cooldown. */
export type HolderMode = Mode | 'resting'
export const holderModes: readonly HolderMode[] = [...modes, 'resting']

/** The reasons why a grant can end. */
export const grantEndReasons = {
  released: 0,
  expired: 1,
  session_closed: 2,
  unclaimed: 3,
  broken: 6,
  max_hold: 7,
  revoked: 8,
} as const
export type GrantEndReason = keyof typeof grantEndReasons
export type NonReleaseEndReason = Exclude<GrantEndReason, 'released'>

/** The reasons why a session can lose a grant while the session itself continues. */
export const takenReasons = {
  released: grantEndReasons.released,
  broken: grantEndReasons.broken,
  revoked: grantEndReasons.revoked,
} as const
export type TakenReason = keyof typeof takenReasons

/** How a request ends without a grant: a `DELETE` removes it from the queue, or arrives before it. */
export const cancellations = { withdrawn: 4, cancelled_before_arrival: 5 } as const
export type Cancellation = keyof typeof cancellations

/**
 * Why a grant ended:
 *
 * - `released`: it was released by its token, or its request was withdrawn.
 * - `expired`: its TTL ran out, or that of its session.
 * - `session_closed`: its session was closed.
 * - `unclaimed`: the client did not fetch it in time.
 * - `broken`: another client ended it (`POST /v1/locks/{lock}/break`).
 * - `max_hold`: it reached its `maxHoldMs`.
 * - `revoked`: it was revoked (`POST /v1/locks/{lock}/revoke`), so it ends at its deadline and cannot be renewed.
 * - `unknown`: it ended so long ago that the store no longer has the reason.
 *
 * A later version may add values.
 */
export type EndedBy = GrantEndReason | 'unknown'
export const endedByValues: readonly EndedBy[] = [...enumValues(grantEndReasons), 'unknown']

/** Event types for the holders and waiters of a lock. `held` and `waiting` describe current state, not a change. */
export const holderEvents = [
  'granted',
  'changed',
  'released',
  'expired',
  'revoked',
  'broken',
  'resting',
  'rested',
  'held',
] as const
export const waiterEvents = ['queued', 'left', 'waiting'] as const
export type HolderEventType = (typeof holderEvents)[number]
export type WaiterEventType = (typeof waiterEvents)[number]

/**
 * The outcome that a holder reports for its attempt at a job run when it releases the lock. `interrupted` means that the
 * holder stopped the work because it is shutting down.
 */
export const runOutcomes = ['done', 'failed', 'interrupted'] as const
export type RunOutcome = (typeof runOutcomes)[number]

/**
 * The state of a job run:
 *
 * - `running`: a client holds the lock for this run.
 * - `done`: a holder has completed the run.
 * - `failed`: the last attempt failed or was lost. The next request starts another attempt.
 * - `given_up`: the last attempt failed or was lost, and no attempts are left.
 */
export const runStates = ['running', 'done', 'failed', 'given_up'] as const
export type RunState = (typeof runStates)[number]

/** Filters for a lock listing: locks that have waiters, elections that have a leader, and all elections. */
export const lockKinds = ['contended', 'elections', 'campaigns'] as const
export type LockKind = (typeof lockKinds)[number]

/** The resources that a node can run short of. During a shortage it accepts no new work. */
export const shortageNumbers = { disk: 0, memory: 1 } as const
export type Shortage = keyof typeof shortageNumbers

/**
 * Why a waiting request does not have the lock yet:
 *
 * - `holder`: the lock is held in a conflicting mode.
 * - `permits`: too few permits are free.
 * - `rest`: the lock is withheld, for the reason in `withheldBy`.
 * - `queue`: the request is compatible with the holders, but earlier waiters come first.
 * - `other_lock`: this lock is free, but another lock of the same multi-lock request is not.
 *
 * A later version may add values.
 */
export type WaitsFor = (typeof waitReasons)[number]
export const waitReasons = ['holder', 'permits', 'rest', 'queue', 'other_lock'] as const

/**
 * Why a lock is not granted even when it is free: an operator's `pause`, the `quarantine` after a recovery, the `cooldown`
 * after a minimum hold time or a lock delay, or the `backoff` of a failed job run. A later version may add values.
 */
export type WithheldBy = (typeof withheldReasons)[number]
export const withheldReasons = ['pause', 'quarantine', 'cooldown', 'backoff'] as const

/** Returns the keys of a value-to-number table, in declaration order. */
export function enumValues<Word extends string>(numbers: Readonly<Record<Word, number>>): readonly Word[] {
  return Object.keys(numbers).filter((key): key is Word => key in numbers)
}

/** What makes a node slow. */
export const slownessCauses = ['disk', 'cpu', 'link'] as const
export type SlownessCause = (typeof slownessCauses)[number]
