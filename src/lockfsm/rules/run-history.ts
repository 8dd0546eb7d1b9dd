// Bounds and deletes the history of job runs. The history has a fixed share of the memory limit, so it cannot crowd out
// live locks. Runs are evicted by size rather than by age, because cluster time stops while no deadline is pending
// (H54).
//
// An evicted run executes again if a client requests it. Clients rarely request a past date, but they request every
// migration at every start, so runs that are named after a date or time are evicted first. Each job loses them in
// the order of completion, never in that of the names (H52), and state/dated-runs.ts chooses the job.
//
// Any other eviction takes a run from the identity that has the most bytes of such runs, so one tenant cannot make the
// migrations of a smaller one execute again. A quota would do that too, but it would reject new runs.
//
// A job's latest run is never evicted. If that identity has only such runs, its new jobs are rejected instead.
import type { LockName } from '../../base/ids.ts'
import { isDateOrTime } from '../../base/run-names.ts'
import { firstOrdered, orderedFrom } from '../collections/ordered-set.ts'
import type { ForgetRuns, RestoreRuns } from '../state/command.ts'
import { firstEvictable } from '../state/evictable-runs.ts'
import { deleteSchedule, findRun, forgetRun, isReopened, newestRun, storeRun } from '../state/jobs.ts'
import type { RunOptions } from '../state/lock-options.ts'
import type { Rejection, Result, RunsForgotten } from '../state/outcome.ts'
import type { RunRecord } from '../state/run-record.ts'
import { takeSequence } from '../state/state.ts'
import type { Job, LockState } from '../state/state.ts'
import { since } from '../state/version.ts'
import { done, quotaExceeded } from './results.ts'

// Changing any of these constants requires a new cluster version.
const historyShare = 1 / 4
/** The size of the history while no member has announced its memory. */
const historyBytesDefault = 32 * 2 ** 20
/** The part of the history that runs with `keep` may fill. Other jobs need the rest to record their latest runs. */
const keptShare = 3 / 4
/** The most runs that one entry evicts, or one command forgets. */
const deletedMax = 1_000

export function historyBytesMax({ memoryLimit }: LockState): number {
  return memoryLimit === null ? historyBytesDefault : Math.floor(memoryLimit * historyShare)
}

export function keptBytesMax(state: LockState): number {
  return Math.floor(historyBytesMax(state) * keptShare)
}

/** Rejects an attempt whose record could never be evicted, if such records have filled their part of the history. */
export function checkKeptQuota(state: LockState, lock: LockName, once: RunOptions): Rejection | null {
  const isKept = once.keep || findRun(state, lock, once.run)?.keep === true
  const max = keptBytesMax(state)
  return isKept && state.jobs.keptBytes >= max ? quotaExceeded('keptRuns', max) : null
}

/** Rejects the first run of a job if no eviction can make room for it. Later runs replace the job's latest one. */
export function checkHistoryRoom(state: LockState, lock: LockName, identity: string | null): Rejection | null {
  const { jobs, version } = state
  if (version < since.lastingLatestRuns || (jobs.byName.get(lock)?.runs.size ?? 0) > 0) return null
  const isFull = jobs.historyBytes > historyBytesMax(state) && nextEviction(state) === null
  const isLargest = firstOrdered(jobs.evictable.largestFirst)?.identity === identity
  return isFull && isLargest ? quotaExceeded('jobs', jobs.byName.size) : null
}

/** Returns the run that must be evicted next, or null if the history fits or nothing can be evicted. */
export function nextEviction(state: LockState): RunRecord | null {
  const { jobs, version } = state
  if (jobs.historyBytes <= historyBytesMax(state) || version < since.runHistory) return null
  return firstEvictable(jobs.evictable, version)
}

/** Call at the end of each entry. If the history is still too large afterwards, the next entry is due at once. */
export function evictRuns(state: LockState): void {
  const { evictable, evicted } = state.jobs
  for (let count = 0; count < deletedMax; count++) {
    const run = nextEviction(state)
    if (run === null) return
    // The other classes lose no run while this one has any.
    if (evictable.dated.runs.size > 0) evicted.routine += 1
    else {
      evicted.premature += 1
      evicted.lastPremature = run
    }
    forgetRun(state, run)
  }
}

/**
 * Deletes run records, so that those runs can execute again. An attempt in progress is still recorded when it ends.
 * Forgetting all runs also deletes the schedule, which a scheduler that is still up announces again.
 */
export function forgetRuns(state: LockState, { lock, run: name }: ForgetRuns): RunsForgotten {
  const job = state.jobs.byName.get(lock)
  const result = { kind: 'runsForgotten', job: lock, forgotten: 0 } as const
  if (job === undefined) return result
  if (name !== null) {
    const run = job.runsByName.get(name)
    if (run === undefined || isReopened(run)) return result
    if (state.version >= since.runHistory && isDateOrTime(name)) reopen(state, job, run)
    else forgetRun(state, run)
    return { ...result, forgotten: 1 }
  }
  const runs: RunRecord[] = []
  for (const run of orderedFrom(job.runs)) if (runs.push(run) === deletedMax) break
  for (const run of runs) forgetRun(state, run)
  deleteSchedule(state, lock)
  const forgotten = runs.filter((run) => !isReopened(run)).length
  return job.runs.size === 0 ? { ...result, forgotten } : { ...result, forgotten, remaining: job.runs.size }
}

/**
 * Leaves a marker in place of a dated run. A scheduler cannot take the mere absence of a record as the order to execute
 * a run, because the record may have been evicted, or the run may have been due before the job existed. The marker also
 * remembers when the run began, so that executing it again does not make it the job's newest.
 */
function reopen(state: LockState, job: Job, run: RunRecord): void {
  const { jobFailures, jobSucceededAt } = newestRun(job) ?? run
  storeRun(state, {
    ...run,
    sequence: takeSequence(state),
    isDone: false,
    attempt: 0,
    endedBy: 'released',
    failures: null,
    interruptions: 0,
    retryAt: null,
    keep: false,
    jobFailures,
    jobSucceededAt,
  })
}

/**
 * Stores settled runs of the cluster that this one was restored from. New sequence numbers put them into the next
 * checkpoint, and the old cluster's times mean nothing here.
 */
export function restoreRuns(state: LockState, { runs }: RestoreRuns): Result {
  for (const run of runs) storeRun(state, { ...run, sequence: takeSequence(state), retryAt: null })
  return done
}
