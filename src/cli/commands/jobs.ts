// `jobs`, `runs` and `forget-run`: inspect and reset run-once jobs, which are locks acquired with `--once`.
import type { Command } from 'commander'
import type { RunInfo } from '../../client/internal.ts'
import { openConnection, readPages } from '../common/connection.ts'
import { durationText } from '../output/durations.ts'
import { Failure, withLockName } from '../common/failures.ts'
import { limitOption, withConnection, withExamples } from '../common/flags.ts'
import type { ConnectionFlags } from '../common/flags.ts'
import { ownerText } from '../output/lock-tables.ts'
import { Output } from '../output/output.ts'
import { cellMax, printable, tableLines } from '../output/table.ts'
import type { Cell } from '../output/table.ts'

export function addJobs(program: Command): void {
  const command = withExamples(program.command('jobs'), 'holdfast jobs', 'holdfast jobs billing/ --json')
    .summary('list jobs and their latest runs')
    .description('List the jobs (locks acquired with --once) and the latest run of each, sorted by name.')
    .argument('[prefix]', 'list only jobs with this prefix', '')
    .addOption(limitOption())
  withConnection(command).action(async (prefix: string, flags: ConnectionFlags & { readonly limit: number }) => {
    await using store = openConnection(flags)
    const { items, isCut } = await readPages(flags.limit, async (page) => {
      const { jobs, cursor } = await store.operations.jobs({ ...page, prefix })
      return { items: jobs, cursor }
    })
    const rows = items.map(({ job, last, waiting }) => [job, ...runRow(last), waiting])
    const output = new Output(flags)
    output.result({ jobs: items, isCut }, () => tableLines(['JOB', ...runHeader, 'WAITERS'], rows, { cellMax }))
    if (isCut) output.remark(`showing only the first ${flags.limit}; increase --limit to see more`)
  })
}

export function addRuns(program: Command): void {
  const command = withExamples(program.command('runs'), 'holdfast runs backup', 'holdfast runs backup --failures')
    .summary('list the recent runs of a job')
    .description('List the runs of a job, newest first, with the latest attempt of each.')
    .argument('<name>', 'job (lock) name')
    .option('--failures', 'list every failed or interrupted attempt with its cause', false)
    .addOption(limitOption().default(100))
  withConnection(command).action(listRuns)
}

async function listRuns(job: string, flags: ConnectionFlags & { limit: number; failures: boolean }): Promise<void> {
  await using store = openConnection(flags)
  let first: object | undefined
  const { items: runs, isCut } = await readPages(flags.limit, async (request) => {
    const { cursor = null, ...page } = await store.operations.job(job, request)
    first ??= page
    return { items: page.runs, cursor }
  })
  const output = new Output(flags)
  output.result({ ...first, runs, isCut }, () =>
    flags.failures
      ? tableLines(['RUN', 'ATTEMPT', 'OWNER', 'ENDED', 'CAUSE'], runs.flatMap(failureRows))
      : tableLines(runHeader, runs.map(runRow), { cellMax }),
  )
  if (isCut) output.remark(`showing only the latest ${flags.limit}; increase --limit to see more`)
}

function failureRows({ name, failures = [] }: RunInfo): readonly (readonly Cell[])[] {
  return failures
    .toReversed()
    .map(({ attempt, counted, owner, endedAt, endedBy, cause }) => [
      name,
      counted ? String(attempt) : `${attempt} (not counted)`,
      owner,
      endedAt.replace(/\.\d+/, ''),
      cause ?? endedBy.replaceAll('_', ' '),
    ])
}

export function addForgetRun(program: Command): void {
  const command = withExamples(
    program.command('forget-run').alias('forget'),
    'holdfast forget-run backup 2026-12-24',
    'holdfast forget-run --all backup',
  )
    .summary('delete the record of a job run so that it can run again')
    .description(
      'Delete the record of a run that has completed or exhausted its attempts, so that it can run again. Schedulers pick up their latest run within 30 seconds. An attempt in progress is not affected.',
    )
    .argument('<name>', 'job (lock) name')
    .argument('[run]', 'run name')
    .option('--all', 'delete the records of all runs, which removes the job', false)
  withConnection(command).action(forget)
}

async function forget(job: string, run: string | undefined, flags: ConnectionFlags & { all: boolean }): Promise<void> {
  // Require an explicit `--all`, so that an unset shell variable does not forget every run.
  if (flags.all === (run !== undefined))
    throw new Failure('usage', 'specify either a run name or --all. Nothing was sent')
  await using store = openConnection(flags)
  const forgotten = await store.operations.forgetRuns({ job, run })
  if (forgotten === 0)
    throw new Failure(
      'refused',
      `job ${printable(job)} has no matching finished run. ${withLockName('Run `holdfast runs NAME` to list its runs', job)}`,
    )
  new Output(flags).result({ job, forgotten }, () => [])
}

const runHeader = ['RUN', 'STATE', 'ATTEMPT', 'OWNER', 'STARTED', 'DURATION', 'CAUSE']

function runRow(run: RunInfo | null): readonly Cell[] {
  if (run === null) return runHeader.map(() => null)
  const { name, state, attempt, maxAttempts, startedAt, endedAt, endedBy = 'released', failures } = run
  const how = endedBy === 'released' ? state : `${state} (${endedBy})`
  const cause = state === 'done' ? null : (failures?.at(-1)?.cause ?? null)
  const took = endedAt === undefined ? null : durationText(Date.parse(endedAt) - Date.parse(startedAt))
  return [
    name,
    how.replaceAll('_', ' '),
    `${attempt} of ${maxAttempts}`,
    ownerText(run, '-'),
    startedAt.replace(/\.\d+/, ''),
    took,
    cause,
  ]
}
