// The settings of one scheduler, which do not change while it is up.
import { cronLengthMax } from '../../base/schedule-expression.ts'
import type { ScheduleExpression } from '../../base/schedule-expression.ts'
import type { Timetable } from './timetable.ts'

/** Times are Unix time in milliseconds on the scheduler's own clock. */
export interface Plan {
  readonly timetable: Timetable
  /** The source of the timetable. Null if that is a function, or an expression that the cluster cannot store. */
  readonly expression: ScheduleExpression | null
  /** Parses the expression of another scheduler, which can be any text. Returns null if it is invalid. */
  readonly parse: (expression: ScheduleExpression) => Timetable | null
  /** Adds the jitter to a scheduled time. */
  readonly startOf: (planned: number) => number
  readonly startedAt: number
  readonly catchUpMs: number | undefined
  readonly startDeadlineMs: number
  /** The most runs without a record that are named for one part of a gap. Default: `runsNamedMax`. */
  readonly namedMax?: number
}

/** Returns null for a valid expression that the API would reject. Its scheduler announces only due times. */
export function announceable(expression: ScheduleExpression): ScheduleExpression | null {
  const { cron } = expression
  return cron.length <= cronLengthMax && !/[\p{Cs}\ufeff]/u.test(cron) ? expression : null
}
