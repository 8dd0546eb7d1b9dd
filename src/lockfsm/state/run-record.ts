// The records of a job (jobs.ts): its runs and its schedule. Checkpoints contain both, and the initial log of a restored
// cluster contains runs.
import type { GrantEndReason } from '../../base/enums.ts'
import type { ClusterTime, LockName, RequestId, Sequence, Token } from '../../base/ids.ts'
import type { ScheduleExpression } from '../../base/schedule-expression.ts'

export interface RunRecord {
  readonly kind: 'run'
  /** Allocated when the record was created. */
  readonly sequence: Sequence
  readonly lock: LockName
  readonly name: string
  readonly isDone: boolean
  /** The attempt's number, from 1, or 0 for a reopened run. The fields down to `endedAt` describe this attempt. */
  readonly attempt: number
  readonly maxAttempts: number
  readonly requestId: RequestId
  readonly owner: string | null
  readonly token: Token
  readonly identity: string | null
  readonly endedBy: GrantEndReason
  /** Unix time in milliseconds, as in `RunOptions.at`. */
  readonly startedAt: number
  readonly endedAt: number
  /** The latest attempts that did not complete the run, oldest first, or null. This and all below need version 5. */
  readonly failures: readonly RunFailure[] | null
  /** The number of attempts that did not count because their holders were shut down. */
  readonly interruptions: number
  /** The earliest time for the next attempt; null if there was no backoff. */
  readonly retryAt: ClusterTime | null
  /** The record is never evicted. */
  readonly keep: boolean
  /** The number of failed attempts at all runs of the job, up to this record. */
  readonly jobFailures: number
  /** When a run of the job was last completed, up to this record, like `endedAt`; 0 if none was. */
  readonly jobSucceededAt: number
  /** The token of the run's first recorded attempt, even from before the run was forgotten; null if that is `token`. */
  readonly firstToken: Token | null
  /** From version 12 on: the token of the latest attempt that was released without an outcome, or null. */
  readonly givenUpBy: Token | null
}

export interface RunFailure extends Pick<RunRecord, 'attempt' | 'owner' | 'endedAt' | 'endedBy'> {
  /** Free text from the holder, or from the operator who broke or revoked the lock. */
  readonly cause: string | null
  /** Whether the attempt counts toward `maxAttempts`. */
  readonly isCounted: boolean
}

/** What the schedulers and operators of a job expect of it (rules/schedules.ts). From version 6 on. */
export interface ScheduleRecord {
  readonly kind: 'schedule'
  /** Allocated when the record was created. Each change replaces the record. */
  readonly sequence: Sequence
  readonly lock: LockName
  /** When a run should next begin, as Unix time in milliseconds on a scheduler's clock. No rule depends on it. */
  readonly dueAt: number
  /** The identity of the scheduler that announced `dueAt`. */
  readonly identity: string | null
  /** The unsettled runs that operators have requested, oldest first. */
  readonly requested: readonly string[]
  /** The expression that was announced with `dueAt`. No rule interprets it. This and the next field need version 9. */
  readonly expression: ScheduleExpression | null
  /** An expression that the job had before. It tells a changed scheduler the period of earlier runs. */
  readonly previousExpression: ScheduleExpression | null
}

export type JobRecord = RunRecord | ScheduleRecord

export function firstTokenOf({ firstToken, token }: RunRecord): Token {
  return firstToken ?? token
}
