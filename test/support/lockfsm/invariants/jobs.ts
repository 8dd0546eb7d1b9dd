// The invariants of jobs: the attempts at their runs, and the indexes and size of the run history.
import { assert } from '../../../../src/base/assert.ts'
import { isDateOrTime, isExtraRunName } from '../../../../src/base/run-names.ts'
import { costs } from '../../../../src/lockfsm/collections/memory-costs.ts'
import { isUnserved } from '../../../../src/lockfsm/rules/backlog.ts'
import { firstHolder } from '../../../../src/lockfsm/rules/runs.ts'
import { isBounded } from '../../../../src/lockfsm/rules/work-budget.ts'
import { hasRequestEnded } from '../../../../src/lockfsm/state/deadlines.ts'
import {
  attemptsUsed,
  evictionClassOf,
  findRun,
  isInBackoff,
  isReopened,
  isSettled,
  jobsMax,
  ownerOfJob,
} from '../../../../src/lockfsm/state/jobs.ts'
import type { RunRecord } from '../../../../src/lockfsm/state/run-record.ts'
import type { DatedRuns, EvictionClass, Job, LockState, Request } from '../../../../src/lockfsm/state/state.ts'
import { runBytes } from '../../../../src/lockfsm/state/usage.ts'
import { checkOrdered } from './indexes.ts'

/** `requests` must contain every holder and waiter in the table. */
export function checkJobs(state: LockState, requests: readonly Request[]): void {
  const { byName, settled } = state.jobs
  assert(settled.size === 0, 'the queue is served when a run has been settled')
  assert(byName.size <= jobsMax, 'jobs are limited')
  const owners = [...byName.values()].flatMap((job) => ownerOfJob(job) ?? [])
  const counted = [...state.jobs.owned].flatMap(([identity, count]) => Array.from({ length: count }, () => identity))
  assert(owners.sort().join() === counted.sort().join(), 'the jobs of each identity are counted')
  let unseen = 0
  for (const job of byName.values()) {
    checkJob(state, job)
    unseen += job.requestCount
  }
  for (const request of requests) {
    const { lock, token, options } = request
    if (options.once === null) continue
    unseen -= 1
    assert(byName.get(lock.name)?.requests.get(options.once.run)?.has(request) === true, 'a job knows its requests')
    assert(token === null || firstHolder(state, lock.name) === request, 'a job has one attempt at a time')
    const run = findRun(state, lock.name, options.once.run)
    if (run === null) continue
    const isLeaving = hasRequestEnded(request, state.time) || (isBounded(state) && isUnserved(state, lock))
    if (isSettled(run)) assert(token === null && isLeaving, 'a settled run is not granted')
    // An attempt keeps its number if an operator forgets the run meanwhile, which leaves a marker without attempts.
    const isForgottenSince = isReopened(run) && run.sequence > request.sequence
    if (token !== null && !isForgottenSince)
      assert(options.once.attempt === attemptsUsed(run) + 1, 'attempts are counted one by one')
    assert(token === null || !isInBackoff(state, run), 'a run in backoff is not granted')
  }
  assert(unseen === 0, 'the requests of a job live')
  checkRunIndexes(state)
}

function checkJob({ changes }: LockState, job: Job): void {
  const runs = [...job.runsByName.values()]
  assert(runs.length > 0 || job.requestCount > 0 || job.schedule !== null, 'an empty job takes no memory')
  const requested = runs.filter(({ name }) => job.schedule?.requested.includes(name))
  assert(!requested.some(isSettled), 'a settled run is no longer requested')
  checkOrdered(job.runs, runs, 'a run has one record')
  const dated = runs.filter(({ name, attempt }) => isDateOrTime(name) && attempt > 0)
  checkOrdered(job.datedRuns, dated, 'a job lists its dated runs')
  const regular = dated.filter(({ name }) => !isExtraRunName(name))
  checkOrdered(job.datedByName, regular, 'a job lists its dated runs by name, without extra runs')
  const undated = runs.filter(({ name }) => !isDateOrTime(name))
  checkOrdered(job.undatedRuns, undated, 'a job lists its other runs')
  assert(job.reopenedCount === runs.filter(isReopened).length, 'a job counts its forgotten runs')
  const awaited = runs.filter((run) => isSettled(run) && job.requests.has(run.name))
  checkOrdered(job.awaitedSettled, awaited, 'a job lists its settled runs that have waiters')
  for (const run of job.schedule === null ? runs : [...runs, job.schedule]) {
    assert(run.lock === job.name, 'a run is found by its job')
    assert(changes.runs.has(run) === run.sequence >= changes.firstNewSequence, 'a run is noted until the next delta')
  }
}

function checkRunIndexes(state: LockState): void {
  const { byName, backoffs, historyBytes } = state.jobs
  const jobs = [...byName.values()].filter(({ runs }) => runs.size > 0)
  const runs = jobs.flatMap((job) => [...job.runsByName.values()])
  const inBackoff = runs.filter((run) => isInBackoff(state, run))
  checkOrdered(backoffs, inBackoff, 'exactly the runs in backoff are listed')
  const givenUp = runs.filter(({ givenUpBy }) => givenUpBy !== null)
  const isListed = (run: RunRecord): boolean => run.givenUpBy !== null && state.jobs.givenUp.get(run.givenUpBy) === run
  assert(givenUp.every(isListed) && state.jobs.givenUp.size === givenUp.length, 'a token finds the run that it gave up')
  checkEvictableRuns(state, jobs)
  const requestedBytes = bytesOfRuns(jobs.flatMap(requestedRuns))
  assert(historyBytes === bytesOfRuns(runs) - requestedBytes + jobs.length * costs.job, 'the history is counted')
}

function checkEvictableRuns(state: LockState, jobs: readonly Job[]): void {
  const { dated, shares, largestFirst } = state.jobs.evictable
  const ofClass = (each: EvictionClass): RunRecord[] =>
    jobs.flatMap((job) => [...job.runsByName.values()].filter((run) => evictionClassOf(state, job, run) === each))
  const undated = ofClass('undated')
  const newest = ofClass('newest')
  checkDatedRuns(dated, ofClass('dated'))
  checkOrdered(largestFirst, [...shares.values()], 'the shares of the history are sorted by size')
  assert(
    [...undated, ...newest].every(({ identity }) => shares.has(identity)),
    'an identity has its share',
  )
  for (const [identity, share] of shares) {
    const own = (runs: RunRecord[]): RunRecord[] => runs.filter((run) => run.identity === identity)
    checkOrdered(share.undated, own(undated), 'a share lists its undated runs')
    checkOrdered(share.newest, own(newest), 'a share lists its newest dated runs')
    assert(share.bytes > 0 && share.bytes === bytesOfRuns(own([...undated, ...newest])), 'a share is counted')
  }
}

function checkDatedRuns(dated: DatedRuns, runs: readonly RunRecord[]): void {
  checkOrdered(dated.runs, runs, 'a run is listed in its eviction class')
  assert(dated.bytes === bytesOfRuns(runs), 'the dated runs are counted')
  const old = runs.filter(({ sequence }) => sequence <= dated.oldThrough).sort((a, b) => a.sequence - b.sequence)
  assert(dated.oldBytes === bytesOfRuns(old), 'the old runs are counted')
  assert(4 * dated.oldBytes >= dated.bytes, 'a quarter of the dated runs is old')
  assert(old.length === 0 || 4 * bytesOfRuns(old.slice(0, -1)) < dated.bytes, 'no more runs are old than necessary')
  assert(dated.oldByJob.size === new Set(old.map(({ lock }) => lock)).size, 'exactly the jobs with old runs are listed')
  checkOrdered(dated.largestFirst, [...dated.oldByJob.values()], 'the jobs are sorted by their old runs')
  for (const [job, listed] of dated.oldByJob) {
    const own = old.filter(({ lock }) => lock === job)
    checkOrdered(listed.runs, own, 'a job lists its old runs')
    assert(listed.bytes === bytesOfRuns(own), 'the old runs of a job are counted')
    assert(listed.oldestSequence === own[0]?.sequence, 'a job knows its oldest run')
  }
}

export const requestedRuns = ({ runsByName, requests }: Job): RunRecord[] =>
  [...runsByName.values()].filter(({ keep, name }) => !keep && requests.has(name))

export const bytesOfRuns = (runs: readonly RunRecord[]): number => runs.reduce((sum, run) => sum + runBytes(run), 0)
