// Describes the consequences of a changed or shared schedule in the same words for every client.
import type { ScheduleExpression } from '../../base/schedule-expression.ts'
import { rolloutMs } from './disagreement.ts'
import { runNameOf } from './timetable.ts'

export type ScheduleWarning =
  /** A run of another schedule stands in for this scheduler's run. */
  | { readonly kind: 'substituted'; readonly run: string; readonly standIn: string }
  /** This scheduler's run is executed late, in place of the one that another schedule has announced. */
  | { readonly kind: 'moved'; readonly run: string; readonly dueAt: number }
  /** The due time of another schedule is being replaced, and this scheduler executes no run in its place. */
  | { readonly kind: 'dropped'; readonly dueAt: number }
  | { readonly kind: 'disagreement'; readonly own: ScheduleExpression | null }

export function describeWarning(job: string, warning: ScheduleWarning): string {
  switch (warning.kind) {
    case 'substituted':
      return `job ${job} skips run ${warning.run}, because run ${warning.standIn} of its previous schedule stands in for it`
    case 'moved':
      return (
        `job ${job} catches up on run ${warning.run}, ` +
        `which replaces the run at ${runNameOf(warning.dueAt)} of its previous schedule`
      )
    case 'dropped':
      return (
        `job ${job} was due at ${runNameOf(warning.dueAt)} under its previous schedule. That run has not begun, ` +
        'and this scheduler does not execute it. If it is still needed, use `holdfast run-now`'
      )
    case 'disagreement':
      return (
        `the schedulers of job ${job} have had different schedules for more than ${rolloutMs / 60_000} minutes` +
        `${describeOwn(warning.own)}. Until all have the same schedule, the job runs at the times of each, and any of them ` +
        "may execute a run. If they are different tasks, give each its own job name, or they drop each other's work"
      )
  }
}

function describeOwn(own: ScheduleExpression | null): string {
  return own === null ? '' : `; this one has ${JSON.stringify(own.cron)} in ${own.timeZone}`
}
