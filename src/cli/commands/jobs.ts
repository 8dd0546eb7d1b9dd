// `jobs`, `runs`, `retry-run`, `run-now` and `forget-run`: inspect and steer jobs, which are locks acquired with `--once`.
import type { Command } from 'commander'
import { describePause } from '../../base/pause-text.ts'
import type { JobPage, JobStatus, RequestedRun, RunFailure, RunInfo } from '../../client/internal.ts'
import { readPages, withCluster } from '../common/connection.ts'
import type { Cluster } from '../common/connection.ts'
import { hint, ifAvailable, otherPauseLines } from '../common/diagnostics.ts'
import { durationText } from '../output/durations.ts'
import { Failure, withLockName } from '../common/failures.ts'
import { limitOption, withExamples } from '../common/flags.ts'
import type { ConnectionFlags } from '../common/flags.ts'
import { countedNames } from '../common/scope-matches.ts'
import { ownerText, withheldText } from '../output/lock-tables.ts'
import type { Output } from '../output/output.ts'
import { cellMax, printable, tableLines } from '../output/table.ts'
import type { Cell } from '../output/table.ts'

type Job = JobPage['jobs'][number]

interface JobsFlags extends ConnectionFlags {
  readonly limit: number
  readonly failed: boolean
  readonly owner?: string
}

interface RunsFlags extends ConnectionFlags {
  readonly limit: number
  readonly failures: boolean
  readonly mustExist: boolean
}

export function addJobs(program: Command): void {
  const command = withExamples(program.command('jobs'), 'holdfast jobs', 'holdfast jobs billing/ --failed')
    .summary('list jobs and their latest runs')
    .description(
      'List the jobs (locks acquired with --once), sorted by name, with the latest run of each and when the next is due.',
    )
    .argument('[prefix]', 'list only jobs with this prefix', '')
    .option(
      '--failed',
      'list only jobs that are overdue, or whose latest run has failed; paused jobs are named separately',
      false,
    )
    .option('--owner <text>', 'list only jobs whose latest run has an owner or identity that contains this text')
    .addOption(limitOption())
  withCluster(command, listJobs)
}

async function listJobs(cluster: Cluster, prefix: string, flags: JobsFlags): Promise<void> {
  const { failed, owner, limit } = flags
  const isListed = (job: Job): boolean =>
    (!failed || job.pause !== undefined || isFailing(job)) &&
    (owner === undefined || (job.last !== null && ownerText(job.last, '').includes(owner)))
  // A filter searches all jobs, of which a cluster has at most 10,000.
  const all = await readPages(failed || owner !== undefined ? Infinity : limit, async (page) => {
    const { jobs, cursor } = await cluster.operations.jobs({ ...page, prefix })
    return { items: jobs.filter(isListed), cursor }
  })
  // Scripts take a listed job for a failure, so `--failed` keeps the paused ones apart.
  const listed = all.items.filter(({ pause }) => !failed || pause === undefined)
  const paused = failed ? all.items.filter(({ pause }) => pause !== undefined) : undefined
  const jobs = listed.slice(0, limit)
  const isCut = all.isCut || listed.length > limit
  const { output } = cluster
  output.result({ jobs, isCut, paused: paused?.map(({ job }) => job) }, () => jobLines(jobs))
  if (isCut) output.remark(`showing only the first ${limit}; increase --limit to see more`)
  for (const remark of pauseRemarks(paused ?? [])) output.remark(printable(remark))
}

function jobLines(jobs: readonly Job[]): readonly string[] {
  const hasExpressions = jobs.some(({ schedule }) => schedule?.expression)
  const header = ['JOB', ...runHeader, 'WAITERS', 'NEXT RUN', ...(hasExpressions ? ['SCHEDULE', 'TIME ZONE'] : [])]
  const rows = jobs.map((each) => {
    const row = [each.job, ...runRow(each.last, jobState(each)), each.waiting, nextRunText(each)]
    const { cron = null, timeZone = null } = each.schedule?.expression ?? {}
    return hasExpressions ? [...row, cron, timeZone] : row
  })
  return tableLines(header, rows, { cellMax })
}

function isFailing({ last, schedule }: Job): boolean {
  return schedule?.overdue === true || last?.state === 'failed' || last?.state === 'given_up'
}

/** Returns one line for each pause, with the jobs that it stops. */
function pauseRemarks(jobs: readonly Job[]): readonly string[] {
  const pauses = new Map(jobs.flatMap(({ pause }) => (pause === undefined ? [] : [[pause.scope, pause] as const])))
  return [...pauses].map(([scope, pause]) => {
    const names = jobs.filter((each) => each.pause?.scope === scope).map(({ job }) => job)
    return `${countedNames('job', names)} cannot start, because ${scope} is ${describePause(pause)}`
  })
}

/** The state of the job, if that matters more than the state of its latest run. */
function jobState({ last, schedule, pause }: Job): string | null {
  if (pause !== undefined) return last?.state === 'running' ? 'paused, still running' : 'paused'
  return schedule?.overdue === true && (last === null || last.state === 'done') ? 'overdue' : null
}

function nextRunText(job: Job): string | null {
  const { schedule, pause } = job
  if (pause !== undefined) return pause.endsAt === null ? 'after the resume' : `after ${timeText(pause.endsAt)}`
  if (schedule === undefined || schedule === null) return withheldText(job)
  if (schedule.overdue) return `overdue since ${timeText(schedule.dueAt)}`
  return schedule.requested.length > 0 ? 'requested' : timeText(schedule.dueAt)
}

export function addRuns(program: Command): void {
  const command = withExamples(program.command('runs'), 'holdfast runs backup', 'holdfast runs backup --failures')
    .summary('list the recent runs of a job')
    .description('List the runs of a job, newest first, with the latest attempt of each.')
    .argument('<name>', 'job (lock) name')
    .option('--failures', 'list every failed or interrupted attempt with its cause', false)
    .option('--must-exist', 'fail if the job has no runs, waiters or schedule', false)
    .addOption(limitOption().default(100))
  withCluster(command, listRuns)
}

async function listRuns(cluster: Cluster, job: string, flags: RunsFlags): Promise<void> {
  let first: Omit<JobStatus, 'cursor'> | undefined
  const { items: runs, isCut } = await readPages(flags.limit, async (request) => {
    const { cursor = null, ...page } = await cluster.operations.job(job, request)
    first ??= page
    return { items: page.runs, cursor }
  })
  const { waiting = 0, reopened = [], schedule = null } = first ?? {}
  const { output } = cluster
  if (runs.length + waiting + reopened.length === 0 && schedule === null) {
    const message = `there is no job named ${printable(job)}. Run \`holdfast jobs\` to list the jobs`
    if (flags.mustExist) throw new Failure('refused', message)
    output.remark(message)
  }
  output.result({ ...first, runs, isCut }, () =>
    flags.failures
      ? tableLines(['RUN', 'ATTEMPT', 'OWNER', 'ENDED', 'CAUSE'], runs.flatMap(failureRows))
      : tableLines(
          runHeader,
          runs.map((run) => runRow(run)),
          { cellMax },
        ),
  )
  for (const { name, failures: [oldest] = [] } of flags.failures ? runs : [])
    if (oldest !== undefined && oldest.attempt > 1)
      output.remark(`the attempts of run ${printable(name)} before attempt ${oldest.attempt} are no longer recorded`)
  remarkOnState(output, first ?? {})
  for (const line of await otherPauseLines(cluster, job, first?.pause)) output.remark(line)
  if (isCut) output.remark(`showing only the latest ${flags.limit}; increase --limit to see more`)
}

function failureRows({ name, failures = [] }: RunInfo): readonly (readonly Cell[])[] {
  return failures
    .toReversed()
    .map(({ attempt, counted, owner, endedAt, ...how }) => [
      name,
      counted ? String(attempt) : `${attempt} (not counted)`,
      owner,
      timeText(endedAt),
      causeOf(how),
    ])
}

export function addRetryRun(program: Command): void {
  const command = withExamples(
    program.command('retry-run'),
    'holdfast retry-run backup',
    'holdfast retry-run backup 2026-12-24',
  )
    .summary('retry a failed run of a job')
    .description(
      'End the backoff of a failed run, and give it another attempt if it has none left. For a scheduled job, a scheduler starts the attempt within 10 seconds. Otherwise the next request for the run does.',
    )
    .argument('<name>', 'job (lock) name')
    .argument('[run]', 'run name (default: the latest run)')
  withCluster(command, async (cluster, job: string, run: string | undefined) => {
    await printRequest(cluster, await cluster.operations.retryRun({ job, run }))
  })
}

export function addRunNow(program: Command): void {
  const command = withExamples(program.command('run-now'), 'holdfast run-now backup')
    .summary('start an extra run of a scheduled job')
    .description(
      'Ask the schedulers of a job for an extra run, which is named after the current time. One of them starts it within 10 seconds, or after the run in progress. The schedule does not change. While an extra run is requested and has not begun, a second request adds no run.',
    )
    .argument('<name>', 'job (lock) name')
  withCluster(command, async (cluster, job: string) => {
    // The response to a second request names the run of the first, and looks like any other.
    const before = await ifAvailable(cluster.operations.job(job, { limit: 1, ...hint }))
    const requested = await cluster.operations.runNow(job)
    await printRequest(cluster, requested)
    if (before?.schedule?.requested.includes(requested.run) === true)
      cluster.output.remark('this run was already requested and had not begun, so no run was added')
  })
}

async function printRequest({ operations, output }: Cluster, { job, run, scheduled }: RequestedRun): Promise<void> {
  const which = `run ${printable(run)} of job ${printable(job)}`
  // The request has taken effect, so this read must not make the command fail.
  const status: Partial<JobStatus> = await operations.job(job, { limit: 1 }).catch(() => ({}))
  const when = status.pause === undefined ? 'within 10 seconds' : 'after the resume'
  output.result({ job, run, scheduled }, () => [
    scheduled
      ? `requested ${which}; a scheduler that is up starts it ${when}`
      : `${which} can be attempted again; no scheduler executes it, so start the job as usual`,
  ])
  remarkOnState(output, status)
}

function remarkOnState(output: Output, { schedule, pause }: Partial<JobStatus>): void {
  if (pause !== undefined) output.remark(printable(`${pause.scope} is ${describePause(pause)}`))
  else if (schedule?.overdue === true)
    output.remark(
      `the job has been overdue since ${timeText(schedule.dueAt)}; check that its schedulers are running and that no run hangs`,
    )
}

export function addForgetRun(program: Command): void {
  const command = withExamples(
    program.command('forget-run'),
    'holdfast forget-run backup 2026-12-24',
    'holdfast forget-run --all backup',
  )
    .summary('delete the record of a job run so that it can run again')
    .description(
      'Delete the record of a run that has completed or exhausted its attempts, so that it can run again. Schedulers pick up their latest run within 10 seconds. An attempt in progress is not affected.',
    )
    .argument('<name>', 'job (lock) name')
    .argument('[run]', 'run name')
    .option('--all', 'delete the records of all runs and the schedule, which removes the job', false)
  withCluster(command, forget)
}

async function forget(cluster: Cluster, job: string, run: string | undefined, flags: { all: boolean }): Promise<void> {
  // Require an explicit `--all`, so that an unset shell variable does not forget every run.
  if (flags.all === (run !== undefined))
    throw new Failure('usage', 'specify either a run name or --all. Nothing was sent')
  const { schedule = null } = flags.all ? await cluster.operations.job(job, { limit: 1 }) : {}
  const forgotten = await cluster.operations.forgetRuns({ job, run })
  if (forgotten === 0 && schedule === null)
    throw new Failure(
      'refused',
      `job ${printable(job)} has no matching finished run. ${withLockName('Run `holdfast runs NAME` to list its runs', job)}`,
    )
  cluster.output.result({ job, forgotten }, () => [])
}

const runHeader = ['RUN', 'STATE', 'ATTEMPT', 'OWNER', 'STARTED', 'DURATION', 'CAUSE']

function runRow(run: RunInfo | null, stateOfJob: string | null = null): readonly Cell[] {
  if (run === null) return runHeader.map((title) => (title === 'STATE' ? stateOfJob : null))
  const { name, state, attempt, maxAttempts, startedAt, endedAt, endedBy = 'released', failures } = run
  const how = endedBy === 'released' ? state : `${state} (${endedBy})`
  const failure = state === 'done' || state === 'running' ? undefined : failures?.at(-1)
  const took = endedAt === undefined ? null : durationText(Date.parse(endedAt) - Date.parse(startedAt))
  return [
    name,
    stateOfJob ?? how.replaceAll('_', ' '),
    `${attempt} of ${maxAttempts}`,
    ownerText(run, '-'),
    timeText(startedAt),
    took,
    failure === undefined ? null : causeOf(failure),
  ]
}

function causeOf({ cause, endedBy }: Pick<RunFailure, 'cause' | 'endedBy'>): string {
  return cause ?? endedBy.replaceAll('_', ' ')
}

function timeText(time: string): string {
  return time.replace(/\.\d+/, '')
}
