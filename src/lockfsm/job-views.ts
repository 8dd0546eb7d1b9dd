import type { LockName } from '../base/ids.ts'
import { sortedFrom } from './collections/sorted.ts'
import { identityField, tokenOf } from './rules/answers.ts'
import { firstHolder, runView } from './rules/runs.ts'
import { hasRequestEnded } from './state/due.ts'
import type { RunView } from './state/outcome.ts'
import type { LockState } from './state/state.ts'
import { isBeforePage } from './views.ts'

export interface JobView {
  readonly job: LockName
  /** The number of requests that wait for one of the job's runs. */
  readonly waiting: number
  /** The run in progress, if any, followed by the ended runs, most recent first. */
  readonly runs: readonly RunView[]
}

export interface JobSummary extends Omit<JobView, 'runs'> {
  readonly runCount: number
  readonly last: RunView | null
}

/** An unknown job is returned with no runs, not as an error. */
export function viewJob(state: LockState, job: LockName): JobView {
  const { running, ended, waiting } = runsOf(state, job)
  return { job, waiting, runs: [...running, ...ended.map(runView).reverse()] }
}

/** Lists jobs in byte order of their names. Pass `next` as `after` for the next page; it is null on the last. */
export function listJobs(
  state: LockState,
  { prefix, after, limit }: { prefix: string; after: LockName | null; limit: number },
): { jobs: readonly JobSummary[]; next: LockName | null } {
  const jobs: JobSummary[] = []
  for (const { name } of sortedFrom(state.jobs.inOrder, isBeforePage(prefix, after))) {
    if (!name.startsWith(prefix)) break
    if (jobs.length >= limit) return { jobs, next: jobs.at(-1)?.job ?? after }
    const { running, ended, waiting } = runsOf(state, name)
    const [last = null] = [...running, ...ended.slice(-1).map(runView)]
    jobs.push({ job: name, waiting, runCount: running.length + ended.length, last })
  }
  return { jobs, next: null }
}

/** While a run is being retried, the attempt in progress replaces the record of the previous attempt. */
function runsOf(state: LockState, name: LockName) {
  const { runs = [], requestCount = 0 } = state.jobs.byName.get(name) ?? {}
  const running = runInProgress(state, name)
  // `requestCount` includes the holder, even one that has expired but has not been removed yet.
  const waiting = requestCount - ((firstHolder(state, name)?.options.once ?? null) === null ? 0 : 1)
  if (running === null) return { running: [], ended: runs, waiting }
  return { running: [running], ended: runs.filter((run) => run.name !== running.name), waiting }
}

function runInProgress(state: LockState, lock: LockName): RunView | null {
  const holder = firstHolder(state, lock)
  if (holder === null || holder.options.once === null || hasRequestEnded(holder, state.time)) return null
  const { run: name, attempt, maxAttempts, at: startedAt } = holder.options.once
  const who = { owner: holder.owner, token: tokenOf(holder), ...identityField(holder.options.identity) }
  return { name, state: 'running', attempt, maxAttempts, startedAt, ...who }
}
