// The quarantine of a restored cluster: a period in which nothing is granted, because clients of the lost cluster may
// still rely on their leases. It starts with the first log entry and is measured in cluster time, so a restart or an
// election can only prolong it.
//
// Every lock behaves as if it were held: requests queue or are rejected, and sessions work as usual. The queues are a
// backlog (backlog.ts) that is suspended until the quarantine ends, and is then served in bounded steps like any other.
import type { ShortenQuarantine, StartQuarantine } from '../state/command.ts'
import type { QuarantineShortened, Result } from '../state/outcome.ts'
import { later, quarantineLeftMs } from '../state/state.ts'
import type { LockState } from '../state/state.ts'
import { done } from './results.ts'
import { isBounded } from './work-budget.ts'

/** Has no effect on a table that is in use, which only a faulty log could ask for. */
export function startQuarantine(state: LockState, { durationMs }: StartQuarantine): Result {
  if (isBounded(state) && state.locks.size === 0 && durationMs > 0) state.quarantineUntil = later(state, durationMs)
  return done
}

/** The end never moves later, so a retry is harmless, and no command can quarantine a cluster that has holders. */
export function shortenQuarantine(state: LockState, { remainingMs }: ShortenQuarantine): QuarantineShortened {
  if (remainingMs < quarantineLeftMs(state)) state.quarantineUntil = later(state, remainingMs)
  endQuarantineIfDue(state)
  return { kind: 'quarantineShortened', remainingMs: quarantineLeftMs(state) }
}

export function endQuarantineIfDue(state: LockState): void {
  if (state.quarantineUntil !== null && state.quarantineUntil <= state.time) state.quarantineUntil = null
}
