// Pauses: an operator stops new grants for a lock or a prefix, until it is resumed or for a period of cluster time.
// Holders keep and renew their grants, and waiters keep their order. withholding.ts has the effect on the queues.
//
// Both commands are rejected once they are old, or a copy that a stalled node delivers late would undo a later decision.
import { isAtQuota, quotaOf } from '../../base/quota.ts'
import type { PauseScope, ResumeScope, WithActor } from '../state/command.ts'
import type { Rejection, Result } from '../state/outcome.ts'
import { pausesMax, pauseView } from '../state/pauses.ts'
import type { Pause } from '../state/pauses.ts'
import { scopeQuarantineLeftMs } from '../state/quarantine.ts'
import { compareScopes, isSameScope, overlaps } from '../state/scopes.ts'
import { later } from '../state/state.ts'
import type { LockState } from '../state/state.ts'
import { since } from '../state/version.ts'
import { isTooOld } from './admission.ts'
import { serveBacklog } from './queue.ts'
import { done, quotaExceeded, rejected } from './results.ts'
import { indexWithheldScopes } from './withholding.ts'
import type { ApplyContext } from './work-budget.ts'

/**
 * Pausing a scope again replaces its reason, its operator and its end, so a retry is harmless. An earlier pause that ends
 * later stays unchanged, unless the command may shorten it, because another operator may rely on it.
 */
export function pauseScope(state: LockState, command: PauseScope & WithActor): Result {
  if (state.version < since.pauses) return done
  if (isTooOld(state, command.submittedAt)) return rejected({ code: 'too_old' })
  const { name, isPrefix, reason, owner, durationMs, at, by } = command
  const earlier = state.pauses.find((each) => isSameScope(each, command))
  const rejection = earlier === undefined ? checkPauseQuota(state, command) : null
  if (rejection !== null) return rejection
  const until = durationMs === null ? null : later(state, Math.max(1, durationMs))
  const met = earlier !== undefined && state.version >= since.keptPauses ? earlier : null
  if (met !== null && command.mayShorten !== true && (until ?? Infinity) < (met.until ?? Infinity)) {
    const previous = pauseView(state, met)
    return { kind: 'paused', pause: previous, previous, kept: true }
  }
  const pause: Pause = {
    name,
    isPrefix,
    reason,
    owner,
    identity: by?.identity ?? null,
    pausedAt: earlier?.pausedAt ?? at,
    until,
  }
  setPauses(state, [...state.pauses.filter((each) => each !== earlier), pause].sort(byEnd), [pause])
  return { kind: 'paused', pause: pauseView(state, pause), ...(met !== null && { previous: pauseView(state, met) }) }
}

/** Ends only the pause with exactly this scope. The result lists the other pauses that still cover any of its locks. */
export function resumeScope(step: ApplyContext, scope: ResumeScope): Result {
  const { state } = step
  if (isTooOld(state, scope.submittedAt)) return rejected({ code: 'too_old' })
  const pause = state.pauses.find((each) => isSameScope(each, scope))
  const others = state.pauses.filter((each) => each !== pause)
  if (pause !== undefined) endPauses(step, (each) => each === pause)
  const quarantineMs = scopeQuarantineLeftMs(state, scope)
  return {
    kind: 'resumed',
    resumed: pause === undefined ? null : pauseView(state, pause),
    remaining: others.filter((each) => overlaps(each, scope)).map((each) => pauseView(state, each)),
    ...(quarantineMs > 0 && { quarantineMs }),
  }
}

export function endDuePauses(step: ApplyContext): void {
  const { pauses, time } = step.state
  const isActive = (pause: Pause | undefined): boolean => (pause?.until ?? Infinity) > time
  if (!isActive(pauses[0])) endPauses(step, (pause) => !isActive(pause))
}

/** Serves the queues of the ended pauses as far as the budget allows. Later entries continue. */
function endPauses(step: ApplyContext, hasEnded: (pause: Pause) => boolean): void {
  const { state } = step
  const kept = state.pauses.filter((pause) => !hasEnded(pause))
  setPauses(state, kept, state.pauses.filter(hasEnded))
  serveBacklog(step)
}

function setPauses(state: LockState, pauses: readonly Pause[], changed: readonly Pause[]): void {
  state.pauses = pauses
  indexWithheldScopes(state, changed)
}

function byEnd(a: Pause, b: Pause): number {
  return a.until === b.until ? compareScopes(a, b) : (a.until ?? Infinity) - (b.until ?? Infinity)
}

/** One tenant's operator must leave room for the pauses of others. */
function checkPauseQuota({ pauses }: LockState, { by }: WithActor): Rejection | null {
  if (pauses.length >= pausesMax) return quotaExceeded('pauses', pausesMax)
  if (by === undefined || by.identity === null || by.limit === null) return null
  const { identity } = by
  const usage = {
    own: pauses.filter((each) => each.identity === identity).length,
    total: pauses.length,
    max: pausesMax,
  }
  return isAtQuota(usage) ? rejected({ code: 'quota_exceeded', limit: 'pauses', max: quotaOf(usage), identity }) : null
}
