// A job is a lock that is asked for with `once`, and a run is one name given there. Of each run the last attempt that
// has ended is a record. It never changes: the next attempt replaces it. An attempt under way is only its grant, so one
// that nobody learned of leaves nothing behind.
//
// Runs are forgotten by their number, not by their age: cluster time stands still while nothing has a deadline (H54).
import { assert } from '../../base/assert.ts'
import type { LockName, RequestId, Sequence, Token } from '../../base/ids.ts'
import type { GrantEnding } from '../../base/enums.ts'
import { isNameBefore, isPlain } from '../collections/byte-order.ts'
import type { OrderedName } from '../collections/byte-order.ts'
import { createSorted, insertSorted, removeSorted } from '../collections/sorted.ts'
import type { Sorted } from '../collections/sorted.ts'
import { runBytes } from './footprint.ts'
import type { LockState, Request } from './state.ts'

// Both are part of the rules, like all numbers that `apply` uses: another value needs another cluster version.
export const jobsMax = 10_000
export const runsKept = 100

export interface RunRecord {
  readonly kind: 'run'
  /** Taken when the record was made. */
  readonly sequence: Sequence
  readonly lock: LockName
  readonly name: string
  readonly isDone: boolean
  /** Counted from 1. The fields below are those of this attempt. */
  readonly attempt: number
  readonly maxAttempts: number
  readonly requestId: RequestId
  readonly owner: string | null
  readonly token: Token
  readonly identity: string | null
  readonly endedBy: GrantEnding
  /** Milliseconds since 1970, as in `Once`. */
  readonly startedAt: number
  readonly endedAt: number
}

/** Exists as long as it has a run or a request. */
export interface Job extends OrderedName {
  readonly name: LockName
  /** Ascending by sequence; no name twice. */
  readonly runs: RunRecord[]
  /** Derived: who holds or waits, by the name of the run, in the order of their sequence. */
  readonly requests: Map<string, Set<Request>>
  requestCount: number
}

export interface Jobs {
  readonly byName: Map<LockName, Job>
  readonly inOrder: Sorted<Job>
  /** Derived: how many jobs each identity has. A job belongs to whoever made its last attempt. */
  readonly owned: Map<string, number>
  /** Before cluster version 5: the run that has just been settled, until its lock is served. Empty between commands. */
  readonly settled: Map<LockName, string>
}

export function createJobs(): Jobs {
  return { byName: new Map(), inOrder: createSorted<Job>(isNameBefore), owned: new Map(), settled: new Map() }
}

export function findRun({ jobs }: LockState, lock: LockName, name: string): RunRecord | null {
  return jobs.byName.get(lock)?.runs.findLast((run) => run.name === name) ?? null
}

/** Whether nobody gets the lock for this run any more. */
export function isSettled({ isDone, attempt, maxAttempts }: RunRecord): boolean {
  return isDone || attempt >= maxAttempts
}

/** The record takes the place of the one with the same name, or, if there is no room, of the oldest. */
export function keepRun(state: LockState, run: RunRecord): void {
  const { runs } = jobNamed(state.jobs, run.lock)
  const replaced = findRun(state, run.lock, run.name) ?? runs.at(-runsKept)
  addRun(state, run)
  state.changes.runs.add(run)
  if (replaced !== undefined) forgetRun(state, replaced)
}

/** Records are loaded in any order. */
export function addRun(state: LockState, run: RunRecord): void {
  const { runs } = jobNamed(state.jobs, run.lock)
  countOwner(state.jobs, runs, -1)
  runs.splice(runs.findLastIndex(({ sequence }) => sequence < run.sequence) + 1, 0, run)
  countOwner(state.jobs, runs, 1)
  state.livingBytes += runBytes(run)
}

export function forgetRun(state: LockState, run: RunRecord): void {
  const { jobs, changes } = state
  const job = jobNamed(jobs, run.lock)
  countOwner(jobs, job.runs, -1)
  job.runs.splice(job.runs.indexOf(run), 1)
  countOwner(jobs, job.runs, 1)
  state.livingBytes -= runBytes(run)
  if (!changes.runs.delete(run)) changes.forgottenRuns.push(run)
  dropIfEmpty(jobs, job)
}

/** Must be called for every request that comes to hold or to wait. */
export function enterJob({ jobs }: LockState, request: Request): void {
  const { once } = request.terms
  if (once === null) return
  const job = jobNamed(jobs, request.lock.name)
  job.requests.set(once.run, (job.requests.get(once.run) ?? new Set<Request>()).add(request))
  job.requestCount += 1
}

/** Must be called for every request that ends. */
export function leaveJob({ jobs }: LockState, request: Request): void {
  const { once } = request.terms
  if (once === null) return
  const job = jobNamed(jobs, request.lock.name)
  const requests = job.requests.get(once.run)
  assert(requests !== undefined, 'a job knows who asks for its runs')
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

function jobNamed({ byName, inOrder }: Jobs, name: LockName): Job {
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
