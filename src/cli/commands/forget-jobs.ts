// `holdfast forget-jobs`: deletes the finished jobs with a prefix, which the cluster never does by itself.
//
// The cluster has no conditional deletion. So each job is read again just before it is deleted, and its runs are deleted
// by name, which cannot affect a run that began since. docs/reference/jobs.md describes the race that remains.
import { Option } from 'commander'
import type { Command } from 'commander'
import { isDateOrTime } from '../../base/run-names.ts'
import { isHoldfastError } from '../../client/internal.ts'
import type { JobStatus, Operations } from '../../client/internal.ts'
import { forEachConcurrently } from '../common/concurrency.ts'
import { readPages, withCluster } from '../common/connection.ts'
import type { Cluster } from '../common/connection.ts'
import { Failure, failureOf } from '../common/failures.ts'
import { duration, withExamples } from '../common/flags.ts'
import { printable } from '../output/table.ts'

export interface ForgetFlags {
  /** In milliseconds. */
  readonly olderThan: number
  readonly includeFailed: boolean
  readonly dryRun: boolean
}

type JobOperations = Pick<Operations, 'jobs' | 'job' | 'forgetRuns'>
type Job = Pick<JobStatus, 'runs' | 'waiting' | 'schedule' | 'reopened'>

const sparedBecause = {
  scheduled: 'with a schedule',
  kept: 'with a kept run',
  active: 'with a run in progress, a waiter, or a run that is to execute again',
  recent: 'with a run that ended more recently',
  failed: 'with a failed run, which --include-failed would delete',
} as const
type Reason = keyof typeof sparedBecause

interface Selection {
  /** Unix time in milliseconds. */
  readonly endedBefore: number
  readonly includeFailed: boolean
}

export interface Cleanup {
  /** The jobs that were deleted, or that a dry run would delete. */
  readonly jobs: string[]
  readonly spared: Partial<Record<Reason, number>>
}

/** A key without `operate` on every lock has a quota of audit events, which can outlast the timeout of one request. */
const attemptsMax = 5

export function addForgetJobs(program: Command): void {
  const command = withExamples(
    program.command('forget-jobs'),
    'holdfast forget-jobs welcome-mail/ --older-than 7d --dry-run',
    'holdfast forget-jobs welcome-mail/ --older-than 7d',
  )
    .summary('delete finished jobs by prefix and age')
    .description(
      'Delete the jobs with a prefix whose runs are all done. A deleted run executes again if it is requested. Jobs with a schedule, a kept run, a run in progress or a waiter are spared.',
    )
    .argument('<prefix>', 'delete only jobs whose names start with this text')
    .addOption(
      new Option('--older-than <duration>', 'delete only jobs whose runs all ended at least this long ago')
        .argParser(duration({}))
        .makeOptionMandatory(),
    )
    .option('--include-failed', 'also delete jobs with runs that have failed or were given up', false)
    .option('--dry-run', 'list the jobs without deleting them', false)
  withCluster(command, forgetAndReport)
}

async function forgetAndReport({ operations, output }: Cluster, prefix: string, flags: ForgetFlags): Promise<void> {
  // An unset shell variable must not select every job.
  if (prefix === '') throw new Failure('usage', 'the prefix must not be empty. Nothing was sent')
  const { jobs, spared } = await forgetJobs(operations, prefix, flags)
  output.result({ forgotten: flags.dryRun ? 0 : jobs.length, jobs, spared }, () =>
    flags.dryRun ? jobs.map(printable) : [`forgot ${jobsText(jobs.length)}`],
  )
  if (flags.dryRun) output.remark(`would forget ${jobsText(jobs.length)}`)
  const reasons = Object.entries(spared) as [Reason, number][]
  for (const [reason, count] of reasons) output.remark(`spared ${jobsText(count)} ${sparedBecause[reason]}`)
  if (jobs.length + reasons.length === 0)
    output.remark(`no job starts with ${printable(prefix)}. Run \`holdfast jobs\` to list the jobs`)
}

export async function forgetJobs(operations: JobOperations, prefix: string, flags: ForgetFlags): Promise<Cleanup> {
  const selection = { endedBefore: Date.now() - flags.olderThan, includeFailed: flags.includeFailed }
  const { items: listed } = await readPages(Infinity, async (page) => {
    const { jobs, cursor } = await operations.jobs({ ...page, prefix })
    return { items: jobs, cursor }
  })
  const { jobs, spared }: Cleanup = { jobs: [], spared: {} }
  const forgetIfFinished = async (name: string): Promise<Reason | null> => {
    const job = await readJob(operations, name)
    const reason = whySpared(job, selection)
    if (reason === null && !flags.dryRun) await forget(operations, name, job)
    return reason
  }
  await forEachConcurrently(listed, async ({ job: name, last, ...facts }) => {
    const reason =
      whySpared({ ...facts, runs: last === null ? [] : [last] }, selection) ??
      (await retryIfOverloaded(() => forgetIfFinished(name)))
    if (reason === null) jobs.push(name)
    else spared[reason] = (spared[reason] ?? 0) + 1
  }).catch((cause: unknown) => {
    if (flags.dryRun) throw cause
    const { ending, message } = failureOf(cause)
    throw new Failure(ending, `forgot ${jobsText(jobs.length)} before an error: ${message}`, { cause })
  })
  return { jobs: jobs.sort(), spared }
}

function whySpared({ runs, waiting, schedule = null, reopened = [] }: Job, selection: Selection): Reason | null {
  if (schedule !== null) return 'scheduled'
  if (runs.some(({ keep }) => keep === true)) return 'kept'
  if (waiting > 0 || reopened.length > 0 || runs.some(({ endedAt }) => endedAt === undefined)) return 'active'
  if (runs.some(({ endedAt = '' }) => Date.parse(endedAt) > selection.endedBefore)) return 'recent'
  return selection.includeFailed || runs.every(({ state }) => state === 'done') ? null : 'failed'
}

async function readJob(operations: JobOperations, name: string): Promise<Job> {
  const { items: pages } = await readPages(Infinity, async (request) => {
    const page = await operations.job(name, request)
    return { items: [page], cursor: page.cursor ?? null }
  })
  return {
    runs: pages.flatMap(({ runs }) => runs),
    reopened: pages.flatMap(({ reopened = [] }) => reopened),
    waiting: pages.at(-1)?.waiting ?? 0,
    schedule: pages.at(-1)?.schedule ?? null,
  }
}

async function forget(operations: JobOperations, job: string, { runs }: Job): Promise<void> {
  if (!runs.some(({ name }) => isDateOrTime(name))) {
    for (const { name } of runs) await operations.forgetRuns({ job, run: name })
    return
  }
  // Deleting a dated run by name leaves a marker for schedulers, which would keep the job in the table.
  if ((await operations.forgetRuns({ job, run: undefined })) <= runs.length) return
  throw new Failure(
    'refused',
    `a new run of job ${printable(job)} ended while the job was being deleted. Its record was deleted too, so it executes again if it is requested. Pause the prefix before you run this command again`,
  )
}

async function retryIfOverloaded<Result>(call: () => Promise<Result>): Promise<Result> {
  for (let attempt = 1; ; attempt++) {
    try {
      return await call()
    } catch (error) {
      if (attempt === attemptsMax || !isHoldfastError(error) || error.code !== 'overloaded') throw error
    }
  }
}

function jobsText(count: number): string {
  return `${count} ${count === 1 ? 'job' : 'jobs'}`
}
