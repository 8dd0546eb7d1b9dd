// `jobs`, `runs` and `forget`: inspect and reset run-once jobs, which are locks acquired with `--once`.
import type { Command } from 'commander'
import type { RunInfo } from '../../client/internal.ts'
import { openConnection, readPages } from '../common/connection.ts'
import { durationText } from '../output/durations.ts'
import { Failure } from '../common/failures.ts'
import { limitOption, withConnection, withExamples } from '../common/flags.ts'
import type { ConnectionFlags } from '../common/flags.ts'
import { Output } from '../output/output.ts'
import { cellMax, printable, tableLines } from '../output/table.ts'
import type { Cell } from '../output/table.ts'

export function addJobs(program: Command): void {
  const command = withExamples(program.command('jobs'), 'holdfast jobs', 'holdfast jobs billing/ --json')
    .summary('lists the jobs with their last runs')
    .description('Lists the jobs, which are the locks taken with --once, ordered by name and each with its last run.')
    .argument('[prefix]', 'only jobs whose names begin with it', '')
    .addOption(limitOption())
  withConnection(command).action(async (prefix: string, flags: ConnectionFlags & { readonly limit: number }) => {
    await using store = openConnection(flags)
    const { items, isCut } = await readPages(flags.limit, async (page) => {
      const { jobs, cursor } = await store.operations.jobs({ ...page, prefix })
      return { items: jobs, cursor }
    })
    const rows = items.map(({ job, last, waiting }) => [job, ...runRow(last), waiting])
    const output = new Output(flags)
    output.result({ jobs: items, isCut }, () => tableLines(['JOB', ...runHeader, 'IN LINE'], rows, { cellMax }))
    if (isCut) output.remark(`only the first ${flags.limit} are shown: raise --limit to see more`)
  })
}

export function addRuns(program: Command): void {
  const command = withExamples(program.command('runs'), 'holdfast runs backup')
    .summary('lists the last runs of a job')
    .description('Lists the last hundred runs of the job, the newest first, each with its last attempt.')
    .argument('<name>', 'name of the lock')
  withConnection(command).action(async (name: string, flags: ConnectionFlags) => {
    await using store = openConnection(flags)
    const job = await store.operations.job(name)
    new Output(flags).result(job, () => tableLines(runHeader, job.runs.map(runRow), { cellMax }))
  })
}

export function addForget(program: Command): void {
  const command = withExamples(
    program.command('forget'),
    'holdfast forget backup 2026-12-24',
    'holdfast forget --all backup',
  )
    .summary('forgets a run of a job, so that it can run again')
    .description('Forgets a run that was done or given up, so that it can run again. An attempt under way goes on.')
    .argument('<name>', 'name of the lock')
    .argument('[run]', 'name of the run')
    .option('--all', 'forgets all runs, and with them the job', false)
  withConnection(command).action(forget)
}

async function forget(job: string, run: string | undefined, flags: ConnectionFlags & { all: boolean }): Promise<void> {
  // Require an explicit `--all`, so that an unset shell variable does not forget every run.
  if (flags.all === (run !== undefined)) throw new Failure('usage', 'name one run, or give --all. Nothing was sent')
  await using store = openConnection(flags)
  const forgotten = await store.operations.forgetRuns({ job, run })
  if (forgotten === 0)
    throw new Failure('refused', `${printable(job)} has no such run that has ended. \`holdfast runs NAME\` lists them`)
  new Output(flags).result({ job, forgotten }, () => [])
}

const runHeader = ['RUN', 'STATE', 'ATTEMPT', 'BY', 'STARTED', 'TOOK']

function runRow(run: RunInfo | null): readonly Cell[] {
  if (run === null) return runHeader.map(() => null)
  const { name, state, attempt, maxAttempts, owner, startedAt, endedAt, endedBy = 'released' } = run
  const how = endedBy === 'released' ? state : `${state} (${endedBy})`
  const took = endedAt === undefined ? null : durationText(Date.parse(endedAt) - Date.parse(startedAt))
  return [name, how.replaceAll('_', ' '), `${attempt} of ${maxAttempts}`, owner, startedAt.replace(/\.\d+/, ''), took]
}
