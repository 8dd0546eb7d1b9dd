// The schedules of jobs, and the runs that operators request. The lock table starts no run by itself. Schedulers
// announce when they will next start one, so that a job without schedulers shows as overdue, and they poll for the runs
// that operators have requested. From cluster version 6 on.
import type { LockName } from '../../base/ids.ts'
import { isSchedulerName } from '../../base/run-names.ts'
import { isSameExpression } from '../../base/schedule-expression.ts'
import type { ScheduleExpression } from '../../base/schedule-expression.ts'
import type { AnnounceSchedule, RetryRun, RunNow, WithActor } from '../state/command.ts'
import {
  attemptsUsed,
  changeSchedule,
  deleteSchedule,
  findRun,
  isReopened,
  newestRun,
  storeRun,
} from '../state/jobs.ts'
import type { NotRunnable, Rejection, Result } from '../state/outcome.ts'
import { takeSequence } from '../state/state.ts'
import type { RunRecord, ScheduleRecord } from '../state/run-record.ts'
import type { Job, LockState } from '../state/state.ts'
import { since } from '../state/version.ts'
import { updateBacklog } from './backlog.ts'
import { checkMemoryQuota } from './memory-limit.ts'
import { checkShare, pools } from './quotas.ts'
import { done, quotaExceeded, rejected } from './results.ts'
import { checkJobQuota, firstHolder, lastBegunRun, latestRuns } from './runs.ts'

/** The most requested runs that a job can have pending. Changing it requires a new cluster version. */
export const requestedRunsMax = 10

export function announceSchedule(state: LockState, command: AnnounceSchedule & WithActor): Result {
  const { lock, dueAt, by } = command
  const schedule = state.jobs.byName.get(lock)?.schedule ?? null
  if (dueAt === null) {
    deleteSchedule(state, lock)
    return done
  }
  const announced = state.version < since.scheduleExpressions ? null : (command.expression ?? null)
  // An older scheduler that agrees about the time does not contradict the stored expression.
  const hasNewExpression = announced !== null && !isSameExpression(announced, schedule?.expression ?? null)
  const hasNewTime = schedule?.dueAt !== dueAt
  if (!hasNewTime && !hasNewExpression) return done
  const overMemory = checkMemoryQuota(state) ?? checkShare(state, by, pools.memory)
  const overQuota = schedule === null ? (checkJobQuota(state, lock, by) ?? overMemory) : null
  if (overQuota !== null) return overQuota
  // While memory is short, a new time is stored without a new expression, or the job would become overdue. The
  // scheduler then repeats its announcement, and learns of the shortage from that rejection.
  if (overMemory !== null && !hasNewTime) return overMemory
  const expression = overMemory !== null && hasNewExpression ? null : announced
  changeSchedule(state, {
    lock,
    dueAt,
    identity: by?.identity ?? null,
    requested: schedule?.requested ?? [],
    expression,
    previousExpression: expressionBefore(expression, schedule),
  })
  return done
}

function expressionBefore(next: ScheduleExpression | null, schedule: ScheduleRecord | null): ScheduleExpression | null {
  if (schedule === null) return null
  // Beside an older scheduler, a newer one restores its own expression, but could not restore the previous one.
  if (next === null) return schedule.previousExpression ?? schedule.expression
  const stored = [schedule.expression, schedule.previousExpression]
  return stored.find((each) => each !== null && !isSameExpression(each, next)) ?? null
}

/** Asks the job's schedulers for an extra run. A request that they have not yet begun is not duplicated. */
export function runNow(state: LockState, { lock, run }: RunNow): Result {
  const schedule = state.jobs.byName.get(lock)?.schedule ?? null
  if (schedule === null) return notRunnable(lock, null, 'not_scheduled')
  const pending = schedule.requested.find(
    (name) => findRun(state, lock, name) === null && !isRunning(state, lock, name),
  )
  if (pending === undefined && findRun(state, lock, run) !== null) return notRunnable(lock, run, 'too_soon')
  return (
    request(state, lock, pending ?? run) ?? { kind: 'runRequested', job: lock, run: pending ?? run, scheduled: true }
  )
}

/** Ends the backoff of a failed run, and gives it another attempt if it has none left. Its failures stay on record. */
export function retryRun(state: LockState, { lock, run: name }: RetryRun): Result {
  const job = state.jobs.byName.get(lock)
  const active = firstHolder(state, lock)?.options.once?.run
  if (active !== undefined && active === (name ?? active)) return notRunnable(lock, active, 'running')
  const run = job && (name === null ? defaultRunToRetry(state, job) : job.runsByName.get(name))
  if (job === undefined || run === undefined || isReopened(run)) return notRunnable(lock, name, 'unknown')
  if (run.isDone) return notRunnable(lock, run.name, 'done')
  const scheduled = job.schedule !== null && isSchedulerName(run.name)
  const overQuota = scheduled ? request(state, lock, run.name) : null
  if (overQuota !== null) return overQuota
  const { jobFailures, jobSucceededAt } = newestRun(job) ?? run
  const maxAttempts = Math.max(run.maxAttempts, attemptsUsed(run) + 1)
  storeRun(state, { ...run, sequence: takeSequence(state), maxAttempts, retryAt: null, jobFailures, jobSucceededAt })
  const queued = state.locks.get(lock)
  if (queued !== undefined) updateBacklog(state, queued)
  return { kind: 'runRequested', job: lock, run: run.name, scheduled }
}

/** Older cluster versions take the run whose record changed last. */
function defaultRunToRetry({ version }: LockState, job: Job): RunRecord | undefined {
  return version < since.lastingRetries ? latestRuns(job).find((run) => !isReopened(run)) : lastBegunRun(job)
}

/** Lists the run in the job's schedule, where it stays until it is settled. */
function request(state: LockState, lock: LockName, run: string): Rejection | null {
  const schedule = state.jobs.byName.get(lock)?.schedule ?? null
  if (schedule === null || schedule.requested.includes(run)) return null
  if (schedule.requested.length >= requestedRunsMax) return quotaExceeded('requestedRuns', requestedRunsMax)
  changeSchedule(state, { ...schedule, requested: [...schedule.requested, run] })
  return null
}

function isRunning(state: LockState, lock: LockName, run: string): boolean {
  return firstHolder(state, lock)?.options.once?.run === run
}

function notRunnable(job: LockName, runName: string | null, why: NotRunnable['why']): Rejection {
  return rejected({ code: 'not_runnable', job, runName, why })
}
