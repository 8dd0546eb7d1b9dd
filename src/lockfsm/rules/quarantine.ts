// The quarantine of a restored cluster: a period in which locks are not granted, because clients of the lost cluster may
// still rely on their leases. It starts with the first log entry and is measured in cluster time, so a restart or an
// election can only prolong it. A lock in quarantine behaves as if it were held: requests queue or are rejected, and
// sessions work as usual.
//
// At first the quarantine covers all locks. The queues are a backlog (backlog.ts) that is suspended until that period
// ends, and is then served in bounded steps like any other. Scopes of names can stay in quarantine for longer, so that
// one identity's long leases do not block the locks of others. withholding.ts has their effect on the queues.
import { asClusterTime } from '../../base/ids.ts'
import type { ShortenQuarantine, StartQuarantine } from '../state/command.ts'
import type { QuarantineShortened, Result } from '../state/outcome.ts'
import { quarantineLeftMs } from '../state/quarantine.ts'
import { later } from '../state/state.ts'
import type { LockState } from '../state/state.ts'
import { since } from '../state/version.ts'
import { done } from './results.ts'
import { indexWithheldScopes } from './withholding.ts'
import { isBounded } from './work-budget.ts'

/** Has no effect on a table that is in use, which only a faulty log could ask for. */
export function startQuarantine(state: LockState, { durationMs, scopes }: StartQuarantine): Result {
  if (!isBounded(state) || state.locks.size > 0) return done
  if (durationMs > 0) state.quarantineUntil = later(state, durationMs)
  if (scopes !== null && state.version >= since.scopedQuarantine)
    state.quarantinedScopes = scopes
      .filter((scope) => scope.durationMs > 0)
      .map((scope) => ({ name: scope.name, isPrefix: scope.isPrefix, until: later(state, scope.durationMs) }))
      .sort((a, b) => a.until - b.until)
  indexWithheldScopes(state, state.quarantinedScopes)
  return done
}

/** No end ever moves later, so a retry is harmless, and no command can quarantine a lock that has holders. */
export function shortenQuarantine(state: LockState, { remainingMs }: ShortenQuarantine): QuarantineShortened {
  const capped = (until: number) => asClusterTime(Math.min(until, state.time + remainingMs))
  if (state.quarantineUntil !== null) state.quarantineUntil = capped(state.quarantineUntil)
  if (state.quarantinedScopes.length > 0) {
    state.quarantinedScopes = state.quarantinedScopes.map((scope) => ({ ...scope, until: capped(scope.until) }))
    indexWithheldScopes(state, [])
  }
  endQuarantineIfDue(state)
  return { kind: 'quarantineShortened', remainingMs: quarantineLeftMs(state) }
}

export function endQuarantineIfDue(state: LockState): void {
  const { quarantineUntil, quarantinedScopes: scopes, time } = state
  if (quarantineUntil !== null && quarantineUntil <= time) state.quarantineUntil = null
  if ((scopes[0]?.until ?? Infinity) > time) return
  state.quarantinedScopes = scopes.filter(({ until }) => until > time)
  indexWithheldScopes(state, scopes.slice(0, scopes.length - state.quarantinedScopes.length))
}
