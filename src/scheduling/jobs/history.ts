// The part of a job's status that its schedulers decide by, in the form in which the HTTP API returns it.
import type { RunState } from '../../base/enums.ts'
import type { Pause } from '../../base/pause-text.ts'
import type { ScheduleExpression } from '../../base/schedule-expression.ts'

export interface RunInfo {
  readonly name: string
  readonly state: RunState
  readonly token: number
  readonly startedAt: string
  readonly endedAt?: string | undefined
  readonly retryInMs?: number | undefined
  /** The run is granted, but leaves no record unless its holder confirms the grant. */
  readonly unconfirmed?: boolean | undefined
}

interface AnnouncedSchedule {
  readonly dueAt: string
  readonly requested: readonly string[]
  /** Null if the last announcement had none. */
  readonly expression?: ScheduleExpression | null | undefined
  readonly previousExpression?: ScheduleExpression | null | undefined
}

export interface History {
  /** In the order of their last change, newest first. */
  readonly runs: readonly RunInfo[]
  readonly reopened?: readonly string[] | undefined
  /** Null if none is announced, and absent if the history could not be read. */
  readonly schedule?: AnnouncedSchedule | null | undefined
  readonly pause?: Pause | undefined
  /** Whether the job has older runs than these. */
  readonly isPartial: boolean
}

/** The most runs that a scheduler reads and remembers. */
export const historyRunsMax = 100

export function announcedAt({ schedule }: History): number | null {
  return schedule === undefined || schedule === null ? null : Date.parse(schedule.dueAt)
}
