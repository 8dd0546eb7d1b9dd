// Stores jobs, their runs and their schedules. A job is a lock that is acquired with `once`, and a run is one name given in that option.
// Each run has an immutable record of its last ended attempt, which the next attempt replaces. An attempt in progress
// exists only as a grant, so an unclaimed grant leaves no record.
//
// This file also maintains the indexes of runs: those in backoff, those whose waiters must be rejected, and the order
// of eviction (evictable-runs.ts).
import { assert } from '../../base/assert.ts'
import type { LockName } from '../../base/ids.ts'
import { isDateOrTime, isExtraRunName } from '../../base/run-names.ts'
import { isPlain } from '../collections/byte-order.ts'
import { costs } from '../collections/memory-costs.ts'
import {
  addOrdered,
  createOrderedSet,
  deleteOrdered,
  insertSorted,
  lastItem,
  removeSorted,
} from '../collections/ordered-set.ts'
import { addEvictable, deleteEvictable } from './evictable-runs.ts'
import { countJob, countRequestedRun, countRun, countSchedule } from './usage.ts'
import { isRecordedBefore, takeSequence } from './state.ts'
import type { EvictionClass, Job, Jobs, LockState, Request } from './state.ts'
import { firstTokenOf } from './run-record.ts'
import type { RunRecord, ScheduleRecord } from './run-record.ts'
import { since } from './version.ts'

/** Like every constant that `apply` uses, this can change only with a new cluster version. */
export const jobsMax = 10_000

export function findRun({ jobs }: LockState, lock: LockName, name: string): RunRecord | null {
  return jobs.byName.get(lock)?.runsByName.get(name) ?? null
}

export function newestRun({ runs }: Job): RunRecord | null {
  return lastItem(runs)
}

/** A job belongs to the identity that made its last attempt or, before the first, to that of its scheduler. */
export function ownerOfJob(job: Job): string | null {
  return (newestRun(job) ?? job.schedule)?.identity ?? null
}

/** Whether the run is done or has no attempts left, so that it is never granted again. */
export function isSettled(run: RunRecord): boolean {
  return run.isDone || attemptsUsed(run) >= run.maxAttempts
}

/** An attempt that did not count keeps its number for the next one. */
export function attemptsUsed({ attempt, failures }: RunRecord): number {
  return failures?.at(-1)?.isCounted === false ? attempt - 1 : attempt
}

/** Whether the record only marks a forgotten run, so that schedulers know to execute it again. */
export function isReopened({ attempt }: RunRecord): boolean {
  return attempt === 0
}

/** Whether the next attempt at the run must still wait. */
export function isInBackoff({ time }: LockState, run: RunRecord | null): boolean {
  return (run?.retryAt ?? 0) > time
}

/** Stores a run record, which replaces the record with the same name. */
export function storeRun(state: LockState, run: RunRecord): void {
  const replaced = findRun(state, run.lock, run.name)
  if (replaced !== null) forgetRun(state, replaced)
  addRun(state, run)
  state.changes.runs.add(run)
  const schedule = state.jobs.byName.get(run.lock)?.schedule
  if (isSettled(run) && schedule?.requested.includes(run.name) === true)
    changeSchedule(state, { ...schedule, requested: schedule.requested.filter((name) => name !== run.name) })
}

/** Indexes a record. A checkpoint may load records in any order. */
export function addRun(state: LockState, run: RunRecord): void {
  const { jobs } = state
  const job = ensureJob(jobs, run.lock)
  const newestBefore = newestRuns(state, job)
  countOwner(state, job, -1)
  addOrdered(job.runs, run)
  job.runsByName.set(run.name, run)
  // The marker of a forgotten run is never the job's newest run, which is protected from eviction.
  if (isReopened(run)) job.reopenedCount += 1
  else if (isDateOrTime(run.name)) {
    addOrdered(job.datedRuns, run)
    if (!isExtraRunName(run.name)) addOrdered(job.datedByName, run)
  } else addOrdered(job.undatedRuns, run)
  countOwner(state, job, 1)
  countRun(state, run, 1)
  if (job.requests.has(run.name)) countRequestedRun(state, run, 1)
  if (isInBackoff(state, run)) addOrdered(jobs.backoffs, run)
  if (run.givenUpBy !== null) jobs.givenUp.set(run.givenUpBy, run)
  reindexRun(state, job, run)
  for (const newest of newestBefore) reindexRun(state, job, newest)
}

export function forgetRun(state: LockState, run: RunRecord): void {
  const { jobs, changes } = state
  const job = ensureJob(jobs, run.lock)
  const wasNewest = newestRuns(state, job).includes(run)
  countOwner(state, job, -1)
  deleteOrdered(job.runs, run)
  job.runsByName.delete(run.name)
  if (isReopened(run)) job.reopenedCount -= 1
  else if (deleteOrdered(job.datedRuns, run)) deleteOrdered(job.datedByName, run)
  else deleteOrdered(job.undatedRuns, run)
  countOwner(state, job, 1)
  countRun(state, run, -1)
  if (job.requests.has(run.name)) countRequestedRun(state, run, -1)
  deleteOrdered(jobs.backoffs, run)
  if (run.givenUpBy !== null) jobs.givenUp.delete(run.givenUpBy)
  reindexRun(state, job, run)
  if (wasNewest) protectNewestRuns(state, job)
  if (!changes.runs.delete(run)) changes.forgottenRuns.push(run)
  dropIfEmpty(jobs, job)
}

export function changeSchedule(state: LockState, fields: Omit<ScheduleRecord, 'kind' | 'sequence'>): void {
  const schedule = { ...fields, kind: 'schedule', sequence: takeSequence(state) } as const
  setSchedule(state, fields.lock, schedule)
  state.changes.runs.add(schedule)
}

export function deleteSchedule(state: LockState, lock: LockName): void {
  if (state.jobs.byName.has(lock)) setSchedule(state, lock, null)
}

/** Replaces the job's schedule with a record that is new or loaded from a checkpoint, or with none. */
export function setSchedule(state: LockState, lock: LockName, schedule: ScheduleRecord | null): void {
  const { jobs, changes } = state
  const job = ensureJob(jobs, lock)
  if (job.schedule !== null && !changes.runs.delete(job.schedule)) changes.forgottenRuns.push(job.schedule)
  countSchedule(state, job.schedule, -1)
  countSchedule(state, schedule, 1)
  countOwner(state, job, -1)
  job.schedule = schedule
  if (schedule !== null && schedule.requested.length > 0) state.crowded.jobs.add(job)
  else state.crowded.jobs.delete(job)
  countOwner(state, job, 1)
  dropIfEmpty(jobs, job)
}

/** Call for every new holder or waiter, to index it by its job run. */
export function addToJob(state: LockState, request: Request): void {
  const { jobs } = state
  const { once } = request.options
  if (once === null) return
  const job = ensureJob(jobs, request.lock.name)
  const requests = job.requests.get(once.run) ?? new Set<Request>()
  job.requests.set(once.run, requests.add(request))
  job.requestCount += 1
  countUser(state, job, request.options.identity, 1)
  if (requests.size > 1) return
  const run = job.runsByName.get(once.run)
  countRequestedRun(state, run, 1)
  reindexRun(state, job, run)
}

/** Call for every request that ends, to remove it from its job's index. */
export function removeFromJob(state: LockState, request: Request): void {
  const { jobs } = state
  const { once } = request.options
  if (once === null) return
  const job = ensureJob(jobs, request.lock.name)
  const requests = job.requests.get(once.run)
  assert(requests !== undefined, 'a job lists the requests for its runs')
  requests.delete(request)
  job.requestCount -= 1
  countUser(state, job, request.options.identity, -1)
  if (requests.size > 0) return
  job.requests.delete(once.run)
  const run = job.runsByName.get(once.run)
  countRequestedRun(state, run, -1)
  reindexRun(state, job, run)
  dropIfEmpty(jobs, job)
}

/**
 * Returns null for a run that must not be evicted. That includes a run with a holder or waiter: its standbys would
 * repeat it, or its attempts would start again from one.
 */
export function evictionClassOf(state: LockState, job: Job, run: RunRecord): EvictionClass | null {
  if (run.keep || job.requests.has(run.name)) return null
  if (newestRuns(state, job).includes(run)) return 'newest'
  return isDateOrTime(run.name) ? 'dated' : 'undated'
}

/** Returns the runs that are protected because they are the job's latest, among its dated runs or among its others. */
function newestRuns(state: LockState, job: Job): readonly RunRecord[] {
  const dated = newestDatedRuns(state, job)
  const undated = state.version < since.lastingLatestRuns ? null : lastItem(job.undatedRuns)
  return undated === null ? dated : [...dated, undated]
}

/**
 * Returns the dated runs that a late machine may still request: the one that began last and, from cluster version 10 on,
 * the one with the greatest name. They differ after a backfill or an extra run. A name can only protect a run, so a
 * wrong clock does not block the job (H52).
 */
function newestDatedRuns({ version }: LockState, job: Job): readonly RunRecord[] {
  const lastBegun = lastItem(job.datedRuns)
  if (lastBegun === null) return []
  const greatest = version < since.fairEviction ? null : lastItem(job.datedByName)
  return greatest === null || greatest === lastBegun ? [lastBegun] : [lastBegun, greatest]
}

/** Call when the cluster version has changed too, because it decides which runs are protected. */
export function protectNewestRuns(state: LockState, job: Job): void {
  for (const newest of newestRuns(state, job)) reindexRun(state, job, newest)
}

/** Updates the indexes that depend on the run's requests and on the job's other runs. The run may have been deleted. */
function reindexRun(state: LockState, job: Job, run: RunRecord | undefined): void {
  if (run === undefined) return
  const { evictable } = state.jobs
  deleteEvictable(evictable, run)
  deleteOrdered(job.awaitedSettled, run)
  if (job.runsByName.get(run.name) !== run) return
  const evictionClass = evictionClassOf(state, job, run)
  if (evictionClass !== null) addEvictable(evictable, run, evictionClass)
  if (isSettled(run) && job.requests.has(run.name)) addOrdered(job.awaitedSettled, run)
}

/** Counts a job that has run records toward the history, and any job toward its owner. */
function countOwner(state: LockState, job: Job, sign: 1 | -1): void {
  if (job.runs.size > 0) state.jobs.historyBytes += sign * costs.job
  const owner = ownerOfJob(job)
  if (owner !== null) addToCount(state.jobs.owned, owner, sign)
  countUser(state, job, owner, sign)
}

/** Requests count as well as runs, or an identity could take all jobs by never ending their first attempts. */
function countUser(state: LockState, { users }: Job, identity: string | null, sign: 1 | -1): void {
  if (identity === null) return
  const wasUser = users.has(identity)
  addToCount(users, identity, sign)
  if (users.has(identity) !== wasUser) countJob(state, identity, sign)
}

function addToCount(counts: Map<string, number>, identity: string, sign: 1 | -1): void {
  const count = (counts.get(identity) ?? 0) + sign
  if (count === 0) counts.delete(identity)
  else counts.set(identity, count)
}

/** A job's newest run is the one that began last. An earlier run that is retried or forgotten keeps its position. */
export function isBegunBefore(a: RunRecord, b: RunRecord): boolean {
  return firstTokenOf(a) === firstTokenOf(b) ? isRecordedBefore(a, b) : firstTokenOf(a) < firstTokenOf(b)
}

function hasSmallerName(a: RunRecord, b: RunRecord): boolean {
  return a.name < b.name
}

function ensureJob({ byName, inOrder }: Jobs, name: LockName): Job {
  const known = byName.get(name)
  if (known !== undefined) return known
  const job: Job = {
    name,
    plain: isPlain(name),
    runs: createOrderedSet(isRecordedBefore),
    runsByName: new Map(),
    schedule: null,
    datedRuns: createOrderedSet(isBegunBefore),
    datedByName: createOrderedSet(hasSmallerName),
    undatedRuns: createOrderedSet(isBegunBefore),
    reopenedCount: 0,
    awaitedSettled: createOrderedSet(isRecordedBefore),
    requests: new Map(),
    requestCount: 0,
    users: new Map(),
  }
  byName.set(name, job)
  insertSorted(inOrder, job)
  return job
}

function dropIfEmpty({ byName, inOrder }: Jobs, job: Job): void {
  if (job.runs.size > 0 || job.requestCount > 0 || job.schedule !== null) return
  byName.delete(job.name)
  removeSorted(inOrder, job)
}
