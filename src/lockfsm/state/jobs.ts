// Stores jobs and their runs. A job is a lock that is acquired with `once`, and a run is one name given in that option.
// Each run has an immutable record of its last ended attempt, which the next attempt replaces. An attempt in progress
// exists only as a grant, so an unclaimed grant leaves no record.
//
// Runs are evicted by count rather than by age, because cluster time stops while no deadline is pending (H54).
import { assert } from '../../base/assert.ts'
import type { LockName } from '../../base/ids.ts'
import { isPlain } from '../collections/byte-order.ts'
import { insertSorted, removeSorted } from '../collections/ordered-set.ts'
import { countJob, countRun } from './usage.ts'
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
  const job = ensureJob(state.jobs, run.lock)
  const { runs } = job
  countOwner(state, job, -1)
  runs.splice(runs.findLastIndex(({ sequence }) => sequence < run.sequence) + 1, 0, run)
  countOwner(state, job, 1)
  countRun(state, run, 1)
}

export function forgetRun(state: LockState, run: RunRecord): void {
  const { jobs, changes } = state
  const job = ensureJob(jobs, run.lock)
  countOwner(state, job, -1)
  job.runs.splice(job.runs.indexOf(run), 1)
  countOwner(state, job, 1)
  countRun(state, run, -1)
  if (!changes.runs.delete(run)) changes.forgottenRuns.push(run)
  dropIfEmpty(jobs, job)
}

/** Call for every new holder or waiter, to index it by its job run. */
export function addToJob(state: LockState, request: Request): void {
  const { jobs } = state
  const { once } = request.options
  if (once === null) return
  const job = ensureJob(jobs, request.lock.name)
  job.requests.set(once.run, (job.requests.get(once.run) ?? new Set<Request>()).add(request))
  job.requestCount += 1
  countUser(state, job, request.options.identity, 1)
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
  if (requests.size === 0) job.requests.delete(once.run)
  job.requestCount -= 1
  countUser(state, job, request.options.identity, -1)
  dropIfEmpty(jobs, job)
}

function countOwner(state: LockState, job: Job, sign: 1 | -1): void {
  const identity = job.runs.at(-1)?.identity ?? null
  if (identity !== null) addToCount(state.jobs.owned, identity, sign)
  countUser(state, job, identity, sign)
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

function ensureJob({ byName, inOrder }: Jobs, name: LockName): Job {
  const known = byName.get(name)
  if (known !== undefined) return known
  const job: Job = { name, plain: isPlain(name), runs: [], requests: new Map(), requestCount: 0, users: new Map() }
  byName.set(name, job)
  insertSorted(inOrder, job)
  return job
}

function dropIfEmpty({ byName, inOrder }: Jobs, job: Job): void {
  if (job.runs.length > 0 || job.requestCount > 0) return
  byName.delete(job.name)
  removeSorted(inOrder, job)
}
