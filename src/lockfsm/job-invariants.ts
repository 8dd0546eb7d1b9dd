import { assert } from '../base/assert.ts'
import { firstHolder } from './rules/runs.ts'
import { isUnserved } from './rules/backlog.ts'
import { isBounded } from './rules/work.ts'
import { hasRequestEnded } from './state/due.ts'
import { findRun, isSettled, jobsMax, runsKept } from './state/jobs.ts'
import type { Job, LockState, Request } from './state/state.ts'

/** `requests` must contain every holder and waiter in the table. */
export function checkJobs(state: LockState, requests: readonly Request[]): void {
  const { byName, settled } = state.jobs
  assert(settled.size === 0, 'the queue is served when a run has been settled')
  assert(byName.size <= jobsMax, 'jobs are limited')
  const owners = [...byName.values()].flatMap(({ runs }) => runs.at(-1)?.identity ?? [])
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
    else assert(token === null || options.once.attempt === run.attempt + 1, 'attempts are counted one by one')
  }
  assert(unseen === 0, 'the requests of a job live')
}

function checkJob({ changes, nextSequence }: LockState, { name, runs, requestCount }: Job): void {
  assert(runs.length > 0 || requestCount > 0, 'a job without runs and requests takes no memory')
  assert(runs.length <= runsKept, 'runs are limited')
  assert(new Set(runs.map((run) => run.name)).size === runs.length, 'a run has one record')
  runs.forEach((run, index) => {
    assert(run.lock === name, 'a run is found by its job')
    assert(run.sequence < (runs[index + 1]?.sequence ?? nextSequence), 'runs are sorted by sequence number')
    assert(changes.runs.has(run) === run.sequence >= changes.firstNewSequence, 'a run is noted until the next delta')
  })
}
