// Stores jobs and their runs. A job is a lock that is acquired with `once`, and a run is one name given in that option.
// Each run has an immutable record of its last ended attempt, which the next attempt replaces. An attempt in progress
// exists only as a grant, so an unclaimed grant leaves no record.
//
// Runs are evicted by count rather than by age, because cluster time stops while no deadline is pending (H54).
import { assert } from '../../base/assert.ts'
import type { LockName } from '../../base/ids.ts'
import { isPlain } from '../collections/byte-order.ts'
import { insertSorted, removeSorted } from '../collections/ordered-set.ts'
import { runBytes } from './usage.ts'
import type { Job, Jobs, LockState, Request } from './state.ts'
import type { RunRecord } from './record-types.ts'

// Like every constant that `apply` uses, these two can change only with a new cluster version.
export const jobsMax = 10_000
export const runsKept = 100

export function findRun({ jobs }: LockState, lock: LockName, name: string): RunRecord | null {
  return jobs.byName.get(lock)?.runs.findLast((run) => run.name === name) ?? null
}

/** Whether the run is done or has no attempts left, so that it is never granted again. */
export function isSettled({ isDone, attempt, maxAttempts }: RunRecord): boolean {
  return isDone || attempt >= maxAttempts
}

/** Stores a run record. It replaces the record with the same name or, if the job's history is full, the oldest. */
export function storeRun(state: LockState, run: RunRecord): void {
  const { runs } = ensureJob(state.jobs, run.lock)
  const replaced = findRun(state, run.lock, run.name) ?? runs.at(-runsKept)
  addRun(state, run)
  state.changes.runs.add(run)
  if (replaced !== undefined) forgetRun(state, replaced)
}

/** Inserts the record in sequence order, because a checkpoint may load records in any order. */
export function addRun(state: LockState, run: RunRecord): void {
  const { runs } = ensureJob(state.jobs, run.lock)
  countOwner(state.jobs, runs, -1)
  runs.splice(runs.findLastIndex(({ sequence }) => sequence < run.sequence) + 1, 0, run)
  countOwner(state.jobs, runs, 1)
  state.liveBytes += runBytes(run)
}

export function forgetRun(state: LockState, run: RunRecord): void {
  const { jobs, changes } = state
  const job = ensureJob(jobs, run.lock)
  countOwner(jobs, job.runs, -1)
  job.runs.splice(job.runs.indexOf(run), 1)
  countOwner(jobs, job.runs, 1)
  state.liveBytes -= runBytes(run)
  if (!changes.runs.delete(run)) changes.forgottenRuns.push(run)
  dropIfEmpty(jobs, job)
}

/** Call for every new holder or waiter, to index it by its job run. */
export function addToJob({ jobs }: LockState, request: Request): void {
  const { once } = request.options
  if (once === null) return
  const job = ensureJob(jobs, request.lock.name)
  job.requests.set(once.run, (job.requests.get(once.run) ?? new Set<Request>()).add(request))
  job.requestCount += 1
}

/** Call for every request that ends, to remove it from its job's index. */
export function removeFromJob({ jobs }: LockState, request: Request): void {
  const { once } = request.options
  if (once === null) return
  const job = ensureJob(jobs, request.lock.name)
  const requests = job.requests.get(once.run)
  assert(requests !== undefined, 'a job lists the requests for its runs')
  requests.delete(request)
  if (requests.size === 0) job.requests.delete(once.run)
  job.requestCount -= 1
  dropIfEmpty(jobs, job)
}

function countOwner({ owned }: Jobs, runs: readonly RunRecord[], change: number): void {
  const identity = runs.at(-1)?.identity ?? null
  if (identity === null) return
  const count = (owned.get(identity) ?? 0) + change
  if (count === 0) owned.delete(identity)
  else owned.set(identity, count)
}

function ensureJob({ byName, inOrder }: Jobs, name: LockName): Job {
  const known = byName.get(name)
  if (known !== undefined) return known
  const job: Job = { name, plain: isPlain(name), runs: [], requests: new Map(), requestCount: 0 }
  byName.set(name, job)
  insertSorted(inOrder, job)
  return job
}

function dropIfEmpty({ byName, inOrder }: Jobs, job: Job): void {
  if (job.runs.length > 0 || job.requestCount > 0) return
  byName.delete(job.name)
  removeSorted(inOrder, job)
}
