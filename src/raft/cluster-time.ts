// Cluster time is replicated through the log (DESIGN 4). The leader stamps each entry with the time of the last entry
// it inherited, plus the monotonic time elapsed since. It errs on the slow side: slow cluster time only keeps a dead
// session alive longer, while fast cluster time takes the lock from a live holder (S5).
import { asClusterTime } from '../base/ids.ts'
import type { ClusterTime } from '../base/ids.ts'

/**
 * The most that one step advances cluster time, so that a stalled leader does not expire all sessions on resuming (H5).
 */
export const stepMaxMs = 200
/** How far time may run past the last commit of the leader's term. Without a quorum, clients cannot renew. */
export const aheadMaxMs = 2000

export interface LeaderClock {
  /** Not rounded, so that many short steps do not lose their fractions. */
  time: number
  steppedAt: number
  /** Upper bound for `time`. Time stands still until the leader commits an entry of its own term. */
  limit: number
}

/** The clock of a leader that takes over at `now` with a log whose last entry is stamped `lastTime`. */
export function startClock(lastTime: ClusterTime, now: number): LeaderClock {
  return { time: lastTime, steppedAt: now, limit: lastTime }
}

/** Advances time by the monotonic time since the last step. Must be called at every step of the core. */
export function stepClock(clock: LeaderClock, now: number): void {
  const passed = Math.min(Math.max(0, now - clock.steppedAt), stepMaxMs)
  clock.steppedAt = Math.max(clock.steppedAt, now)
  clock.time = Math.max(clock.time, Math.min(clock.time + passed, clock.limit))
}

/** Extends the clock's limit after an entry of the leader's own term, stamped `time`, was committed. */
export function ownEntryCommitted(clock: LeaderClock, time: ClusterTime): void {
  clock.limit = Math.max(clock.limit, time + aheadMaxMs)
}

/** The timestamp for a new entry: whole milliseconds, rounded down, and never below that of the previous entry. */
export function stamp(clock: LeaderClock, lastTime: ClusterTime): ClusterTime {
  return asClusterTime(Math.max(lastTime, Math.floor(clock.time)))
}
