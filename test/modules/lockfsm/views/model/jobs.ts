// The reference for the views of jobs and their runs.
import { asLockName } from '../../../../../src/base/ids.ts'
import type { LockName, Sequence } from '../../../../../src/base/ids.ts'
import type { RunRecord } from '../../../../../src/lockfsm/state/run-record.ts'
import { jobHealth, listJobs, viewJob } from '../../../../../src/lockfsm/views/jobs.ts'
import type { JobView } from '../../../../../src/lockfsm/views/jobs.ts'
import { mostRequestedRuns } from '../../../../../src/lockfsm/views/limits.ts'
import { compare, readPages } from './compare.ts'
import type { Records } from './records.ts'

export function checkJobViews(records: Records): void {
  const { state } = records
  const jobs = [...state.jobs.byName.keys()].sort().map((name) => factsOf(records, name))
  for (const job of [...jobs, factsOf(records, asLockName('a/unused'))]) checkJob(records, job)

  for (const prefix of ['', 'a/']) {
    const listed = readPages(2, (after: LockName | null) => {
      const { jobs: items, next } = listJobs(state, { prefix, after, limit: 2 })
      return { items, next }
    })
    const expected = jobs
      .filter(({ summary }) => summary.job.startsWith(prefix))
      .map(({ summary, running, ended }) => ({
        ...summary,
        runCount: ended.length + Number(running !== null),
        last: running ?? viewOf(lastBegun(ended)),
      }))
    compare('the list of jobs', listed, expected)
  }
  compare(
    'the health of jobs',
    jobHealth(state),
    jobs.map((job) => healthOf(records, job)),
  )

  const requested = jobs.map(({ summary }) => summary.schedule?.requested.length ?? 0)
  const used = Math.max(0, ...requested)
  const { fullest, ...usage } = mostRequestedRuns(state)
  compare('the most requested runs', usage, { used, max: 10 })
  compare('their job', requested[jobs.findIndex(({ summary }) => summary.job === fullest)] ?? 0, used)
}

type JobFacts = ReturnType<typeof factsOf>

function factsOf(records: Records, name: LockName) {
  const job = records.state.jobs.byName.get(name)
  const stored = [...(job?.runsByName.values() ?? [])].sort((a, b) => b.sequence - a.sequence)
  const holder = records.shownHolders(name).find(({ options }) => options.once !== null)
  const once = holder?.options.once ?? null
  const running = once && {
    name: once.run,
    state: 'running',
    attempt: once.attempt,
    token: holder?.token,
    failures: stored.find((run) => run.name === once.run)?.failures ?? undefined,
    keep: once.keep || undefined,
    unconfirmed: once.mustConfirm || undefined,
  }
  const others = stored.filter((run) => run.name !== once?.run)
  return {
    summary: {
      job: name,
      waiting: records.queue(name).filter(({ options }) => options.once !== null).length,
      schedule: job?.schedule ?? null,
      withheldBy: records.withheldBy(name),
    },
    stored,
    running,
    ended: others.filter(({ attempt }) => attempt > 0),
    reopened: others.filter(({ attempt }) => attempt === 0),
  }
}

function viewOf(run: RunRecord | undefined) {
  return run === undefined ? null : { name: run.name, token: run.token }
}

function lastBegun(runs: readonly RunRecord[]): RunRecord | undefined {
  return runs.toSorted((a, b) => (b.firstToken ?? b.token) - (a.firstToken ?? a.token))[0]
}

function checkJob({ state }: Records, { summary, stored, running, ended, reopened }: JobFacts): void {
  const runs = [...(running === null ? [] : [running]), ...ended.map(viewOf)]
  const expected = { runs, reopened: reopened.map(({ name }) => name) }
  compare(`job ${summary.job}`, viewJob(state, summary.job), { ...summary, ...expected, next: null })

  const pages: JobView[] = []
  let after: Sequence | null = null
  for (let read = 0; read === 0 || read < stored.length; read += 2) {
    const page = viewJob(state, summary.job, { after, limit: 2 })
    compare('whether a page of runs is the last', page.next === null, read + 2 >= stored.length)
    pages.push(page)
    after = page.next
  }
  const joined = { runs: pages.flatMap((page) => page.runs), reopened: pages.flatMap((page) => page.reopened) }
  compare(`the pages of job ${summary.job}`, joined, expected)
}

function healthOf(records: Records, { summary, stored }: JobFacts) {
  const { job, schedule, withheldBy } = summary
  const isAttempted = ({ name, isDone, attempt, maxAttempts, failures }: RunRecord): boolean => {
    const attemptsUsed = failures?.at(-1)?.isCounted === false ? attempt - 1 : attempt
    const isWanted = records.requests.some(({ lock, options }) => lock.name === job && options.once?.run === name)
    return isWanted && !isDone && attemptsUsed < maxAttempts
  }
  const last = lastBegun(stored.filter((run) => run.attempt > 0 && !isAttempted(run)))
  const isPaused = withheldBy === 'pause'
  const isFailing = last !== undefined && !last.isDone && !isPaused
  return { job, schedule, isPaused, isFailing, failures: stored[0]?.jobFailures ?? 0 }
}
