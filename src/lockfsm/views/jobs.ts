// Read-only queries of jobs and their runs, for the API and the metrics.
import type { LockName, Sequence } from '../../base/ids.ts'
import { lastOrdered, sortedFrom } from '../collections/ordered-set.ts'
import { identityField, isShownAsHeld, tokenOf } from '../rules/results.ts'
import { firstHolder, lastBegunRun, lastSuccessOf, runView } from '../rules/runs.ts'
import { findRun, isReopened, isSettled, newestRun, ownerOfJob } from '../state/jobs.ts'
import type { RunView } from '../state/outcome.ts'
import type { ScheduleRecord } from '../state/run-record.ts'
import type { Job, LockState } from '../state/state.ts'
import { isBeforePage } from './queries.ts'
import { whyWithheld, withheldFields } from './withheld.ts'
import type { WithheldFields } from './withheld.ts'

export { historyBytesMax } from '../rules/run-history.ts'

/** How long after its due time a run may begin. It covers clock skew, an election and a scheduler's restart. */
const overdueAfterMs = 60_000

export interface JobView extends WithheldFields {
  readonly job: LockName
  /** The number of requests that wait for one of the job's runs. */
  readonly waiting: number
  /** The run in progress, if any, followed by the ended runs, most recent first. */
  readonly runs: readonly RunView[]
  /** The dated runs that were forgotten and have not started again. They count toward the size of the page. */
  readonly reopened: readonly string[]
  readonly schedule: ScheduleRecord | null
  /** The `after` of the next page; null on the last. */
  readonly next: Sequence | null
}

export interface JobSummary extends Pick<JobView, 'job' | 'waiting' | 'schedule' | keyof WithheldFields> {
  readonly runCount: number
  readonly last: RunView | null
}

/** An unknown job is returned with no runs, not as an error. The run in progress is added to the first page. */
export function viewJob(
  state: LockState,
  name: LockName,
  { after, limit }: { after: Sequence | null; limit: number } = { after: null, limit: 100 },
): JobView {
  const job = state.jobs.byName.get(name)
  const withheld = withheldFields(state, name)
  if (job === undefined)
    return { job: name, waiting: 0, runs: [], reopened: [], schedule: null, next: null, ...withheld }
  const running = runInProgress(state, name)
  const records = lastOrdered(job.runs, limit + 1, ({ sequence }) => sequence < (after ?? Infinity))
  // While a run is being retried, the attempt in progress replaces the record of the previous attempt.
  const page = records.slice(0, limit).filter((run) => run.name !== running?.name)
  const ended = page.filter((run) => !isReopened(run)).map((run) => runView(state, run))
  return {
    job: name,
    waiting: waitingFor(state, job),
    runs: running === null || after !== null ? ended : [running, ...ended],
    reopened: page.filter(isReopened).map((run) => run.name),
    schedule: job.schedule,
    next: records.length > limit ? (records[limit - 1]?.sequence ?? null) : null,
    ...withheld,
  }
}

/** Lists jobs in byte order of their names. Pass `next` as `after` for the next page; it is null on the last. */
export function listJobs(
  state: LockState,
  { prefix, after, limit }: { prefix: string; after: LockName | null; limit: number },
): { jobs: readonly JobSummary[]; next: LockName | null } {
  const jobs: JobSummary[] = []
  for (const job of sortedFrom(state.jobs.inOrder, isBeforePage(prefix, after))) {
    if (!job.name.startsWith(prefix)) break
    if (jobs.length >= limit) return { jobs, next: jobs.at(-1)?.job ?? after }
    const running = runInProgress(state, job.name)
    const ended = running === null ? lastBegunRun(job) : undefined
    const isFirstAttempt = running !== null && (job.runsByName.get(running.name)?.attempt ?? 0) === 0
    const runCount = job.runs.size - job.reopenedCount + Number(isFirstAttempt)
    const last = ended === undefined ? running : runView(state, ended)
    const { name, schedule } = job
    jobs.push({ job: name, waiting: waitingFor(state, job), runCount, last, schedule, ...withheldFields(state, name) })
  }
  return { jobs, next: null }
}

/** `now` is Unix time in milliseconds. Schedulers announce a later time only once a run has begun. */
export function isOverdue({ schedule, isPaused }: Pick<JobHealth, 'schedule' | 'isPaused'>, now: number): boolean {
  return schedule !== null && !isPaused && now > schedule.dueAt + overdueAfterMs
}

/** `requestCount` includes the holder, even one that has expired but has not been removed yet. */
function waitingFor(state: LockState, { name, requestCount }: Job): number {
  return requestCount - ((firstHolder(state, name)?.options.once ?? null) === null ? 0 : 1)
}

function runInProgress(state: LockState, lock: LockName): RunView | null {
  const holder = firstHolder(state, lock)
  if (holder === null || holder.options.once === null || !isShownAsHeld(state, holder)) return null
  const { run: name, attempt, maxAttempts, at: startedAt, keep, mustConfirm } = holder.options.once
  const failures = findRun(state, lock, name)?.failures ?? null
  return {
    name,
    state: 'running',
    attempt,
    maxAttempts,
    owner: holder.owner,
    token: tokenOf(holder),
    startedAt,
    ...identityField(holder.options.identity),
    ...(failures !== null && { failures }),
    ...(keep && { keep }),
    ...(mustConfirm && { unconfirmed: true }),
  }
}

export interface JobHealth {
  readonly job: LockName
  readonly owner: string | null
  readonly schedule: ScheduleRecord | null
  /** Unix time in milliseconds; 0 if no completed run is known. */
  readonly succeededAt: number
  /** The number of failed attempts at all runs. */
  readonly failures: number
  /** Whether the latest run that no client is still attempting is unfinished. False while the job is paused. */
  readonly isFailing: boolean
  readonly isPaused: boolean
}

export function jobHealth(state: LockState): readonly JobHealth[] {
  return Array.from(
    sortedFrom(state.jobs.inOrder, () => false),
    (job) => {
      const last = lastBegunRun(job, (run) => isSettled(run) || !job.requests.has(run.name))
      const failures = newestRun(job)?.jobFailures ?? 0
      const isPaused = whyWithheld(state, job.name) === 'pause'
      const facts = { job: job.name, owner: ownerOfJob(job), schedule: job.schedule, isPaused }
      return { succeededAt: lastSuccessOf(job), failures, isFailing: last?.isDone === false && !isPaused, ...facts }
    },
  )
}
