// Detects that the schedulers of a job have different schedules. Each of them replaces the announcement of the other
// whenever it reads the job, so a scheduler keeps finding a foreign announcement for as long as both are up.
import { isSameExpression } from '../../base/schedule-expression.ts'
import { isOwnDueTime } from './changes.ts'
import type { History } from './history.ts'
import type { Plan } from './plan.ts'

/** Old and new schedulers may overlap for this long. Kubernetes gives a rollout ten minutes to make progress. */
export const rolloutMs = 15 * 60_000
/** A disagreement has ended after this long without a foreign announcement. A sibling may replace most of them first. */
const quietMs = 2 * 60_000

/** When this scheduler first and last found a foreign announcement. */
export interface Disagreement {
  readonly since: number
  readonly seenAt: number
}

export function trackDisagreement(
  plan: Plan,
  before: Disagreement | null,
  { now, history }: { readonly now: number; readonly history: History },
): Disagreement | null {
  const ongoing = before !== null && Math.abs(now - before.seenAt) <= quietMs ? before : null
  return hasForeignAnnouncement(plan, history) ? { since: ongoing?.since ?? now, seenAt: now } : ongoing
}

export function outlastsRollout(disagreement: Disagreement | null): boolean {
  return disagreement !== null && disagreement.seenAt - disagreement.since >= rolloutMs
}

function hasForeignAnnouncement(plan: Plan, history: History): boolean {
  const stored = history.schedule?.expression
  if (stored === undefined) return false
  if (stored === null || plan.expression === null) return !isOwnDueTime(plan, history)
  return !isSameExpression(stored, plan.expression)
}
