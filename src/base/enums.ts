// Words that stand in several places at once: on disk, in the API, in the client's types and in the reference. Each is
// defined here, and the rest follows. A number is what the disk stores for its word. So a word keeps its number, a new
// word takes a new one, and the order of a list means nothing.

/**
 * How a lock can be held. A command in the log contains the word itself.
 *
 * - `exclusive`: by one.
 * - `shared`: by any number who all hold it so.
 * - `permits`: by several who hold no more permits than their limit between them.
 */
export const modeNumbers = { exclusive: 0, shared: 1, permits: 2 } as const
export type Mode = keyof typeof modeNumbers
export const modes: readonly Mode[] = wordsOf(modeNumbers)
export const defaultMode: Mode = 'exclusive'

/** How others see a lock held: as somebody holds it, or as it rests after a holder. */
export type HolderMode = Mode | 'resting'
export const holderModes: readonly HolderMode[] = [...modes, 'resting']

/** How a grant ends. */
export const grantEndings = {
  released: 0,
  expired: 1,
  session_closed: 2,
  unclaimed: 3,
  broken: 6,
  max_hold: 7,
  revoked: 8,
} as const
export type GrantEnding = keyof typeof grantEndings
export type EndingWithoutRelease = Exclude<GrantEnding, 'released'>

/** How a grant is taken from a session that continues. */
export const takenEndings = {
  released: grantEndings.released,
  broken: grantEndings.broken,
  revoked: grantEndings.revoked,
} as const
export type TakenEnding = keyof typeof takenEndings

/** How a request ends that is never granted: a `DELETE` takes it out of the queue, or comes before it. */
export const cancellations = { withdrawn: 4, cancelled_before_arrival: 5 } as const
export type Cancellation = keyof typeof cancellations

/**
 * How a grant ended:
 *
 * - `released`: by its token, or by withdrawing its request.
 * - `expired`: its TTL ran out, or that of its session.
 * - `session_closed`: its session was closed.
 * - `unclaimed`: the client did not fetch it in time.
 * - `broken`: somebody else ended it (`POST /v1/locks/{lock}/break`).
 * - `max_hold`: it was held for its `maxHoldMs`.
 * - `revoked`: it was revoked (`POST /v1/locks/{lock}/revoke`), so it ends at its deadline and cannot be renewed.
 * - `unknown`: it ended too long ago for the store to remember.
 *
 * A later version may have other ways.
 */
export type EndedBy = GrantEnding | 'unknown'
export const waysToEnd: readonly EndedBy[] = [...wordsOf(grantEndings), 'unknown']

/** What can happen to whoever holds a lock, and to whoever waits for it. `held` and `waiting` tell how things stand. */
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

/** What a holder says of its attempt at a run when it releases the lock. */
export const runOutcomes = ['done', 'failed'] as const
export type RunOutcome = (typeof runOutcomes)[number]

/**
 * How a run of a job stands:
 *
 * - `running`: somebody holds the lock for it.
 * - `done`: a holder has done it.
 * - `failed`: its last attempt failed or was lost; whoever asks next makes another.
 * - `given_up`: the same, and it has no attempts left.
 */
export const runStates = ['running', 'done', 'failed', 'given_up'] as const
export type RunState = (typeof runStates)[number]

/** What a list of locks can be narrowed to: those that somebody waits for, or those whose holder proclaims a value. */
export const lockKinds = ['contended', 'elections'] as const
export type LockKind = (typeof lockKinds)[number]

/** What a node can be short of, so that it takes no new work. */
export const shortageNumbers = { disk: 0, memory: 1 } as const
export type Shortage = keyof typeof shortageNumbers

/**
 * What keeps a waiting request from a lock:
 *
 * - `holder`: it is held in a way that leaves no room.
 * - `permits`: too few permits are free.
 * - `rest`: nobody holds it, but it rests after a minimum hold or a lock delay.
 * - `queue`: there would be room, but others came first.
 * - `other_lock`: it is free, but the request wants another lock with it that is not.
 *
 * A later version may have other reasons.
 */
export type WaitsFor = (typeof reasonsToWait)[number]
export const reasonsToWait = ['holder', 'permits', 'rest', 'queue', 'other_lock'] as const

/** The words of a table of numbers, in its order. */
export function wordsOf<Word extends string>(numbers: Readonly<Record<Word, number>>): readonly Word[] {
  return Object.keys(numbers).filter((key): key is Word => key in numbers)
}
