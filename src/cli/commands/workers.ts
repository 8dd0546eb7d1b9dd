// `holdfast schedule` and `holdfast work`: `client.schedule` and `client.partitions`, with a supervised command as the
// work. Both run until they are stopped, and share a job or a group with Node.js programs.
import { Option } from 'commander'
import type { Command } from 'commander'
import { partitionsMax } from '../../base/partition-groups.ts'
import {
  descriptionOf,
  isHoldfastError,
  isInterval,
  runAttemptsMax,
  RunningSchedule,
  RunningWorker,
  ttlMaxMs,
} from '../../client/internal.ts'
import type { ClientLock, Trouble } from '../../client/internal.ts'
import { warnOfJoinedHeaders, withCluster } from '../common/connection.ts'
import type { Cluster } from '../common/connection.ts'
import { Failure } from '../common/failures.ts'
import {
  count,
  duration,
  forwardReloadOption,
  graceOption,
  lingerOption,
  ownerOption,
  plainText,
  ttlOption,
  withExamples,
} from '../common/flags.ts'
import { holdLimitOptions, holdLimitsOf } from '../common/lock-flags.ts'
import type { HoldLimitFlags } from '../common/lock-flags.ts'
import type { Output } from '../output/output.ts'
import { checkZoneVariables } from '../common/zone-variables.ts'
import { describeNextRuns } from '../output/schedule-start.ts'
import { printable } from '../output/table.ts'
import { CommandRunner } from '../supervise/command-runner.ts'
import { isUnderNohup } from '../supervise/inheritance.ts'
import { SignalHandler } from '../supervise/signals.ts'
import { commandAfterDashes, prepare, releaseAsDone } from '../supervise/under-lock.ts'

interface ServiceFlags extends HoldLimitFlags {
  readonly ttl: number
  readonly grace?: number
  readonly linger?: number
  readonly forwardReload: boolean
  readonly owner?: string
  readonly retryDelay?: number
}

/** How `schedule` and `work` differ in their supervision. */
interface Supervision {
  readonly isService: boolean
  readonly drainMs: number
}

interface ScheduleFlags extends ServiceFlags {
  readonly timeZone?: string
  readonly drain?: number
  readonly catchUp?: number
  readonly jitter?: number
  readonly startDeadline?: number
  readonly maxAttempts?: number
}

interface WorkFlags extends ServiceFlags {
  readonly count?: number
  readonly names?: readonly string[]
  readonly maxPartitions?: number
  readonly healthyAfter?: number
}

const nextRunsShown = 3

export function addSchedule(program: Command): void {
  const command = withExamples(
    program.command('schedule'),
    "holdfast schedule report '0 2 * * *' --time-zone Europe/Berlin --max-attempts 8 -- ./report.sh",
    "holdfast schedule sync '*/5 * * * *' --max-hold 4m --drain 4m --catch-up 5m -- ./sync.sh",
  )
    .summary('run a command on a cron schedule, on one host at a time')
    .description(
      'Keep running, and execute the command at each scheduled time. Start this on several hosts: one executes each run, and the others stand by.',
    )
    .usage('[options] <name> <cron> -- <command> [args...]')
    .argument('<name>', 'job name')
    .argument('<cron>', "cron expression in quotes, or an interval such as '@every 90m'")
    .option(
      '--time-zone <zone>',
      'IANA time zone of the cron expression; required if CRON_TZ is set, or if TZ would change the times (default: UTC)',
      plainText,
    )
    .option(
      '--drain <duration>',
      'at shutdown, wait at most this long for a run to finish; 0 interrupts it at once (default: forever)',
      (text: string) => (text === 'forever' ? Infinity : duration({ maxMs: ttlMaxMs })(text)),
    )
    .option(
      '--catch-up <duration>',
      'at startup, also execute the latest run if it was due within this time (default: 30s if the run before it was executed)',
      duration({}),
    )
    .option('--jitter <duration>', 'delay each run by up to this time', duration({}))
    .option(
      '--start-deadline <duration>',
      'skip a run that cannot start within this time (default: until the next run)',
      duration({ minMs: 1000 }),
    )
    .option(
      '--max-attempts <count>',
      'maximum number of attempts for each run, on all hosts (default: 3)',
      count({ min: 1, max: runAttemptsMax }),
    )
    .option(
      '--retry-delay <duration>',
      'backoff after a failed attempt; doubles each time (default: 15s)',
      duration({ maxMs: ttlMaxMs }),
    )
  addServiceFlags(command, { isService: false }).addHelpText('after', scheduleDetails + commonDetails)
  withCluster(command, schedule)
}

export function addWork(program: Command): void {
  const command = withExamples(
    program.command('work'),
    'holdfast work orders -n 12 -- ./consume.sh',
    'holdfast work tenants --names eu,us -- sh -c \'exec ./sync "$HOLDFAST_PARTITION"\'',
  )
    .summary("run a command for each partition in this host's share")
    .description(
      'Join a partition group, and run the command once for each partition that this worker gets. Start this on several hosts: they share the partitions evenly.',
    )
    .usage('[options] <group> (-n <count> | --names <list>) -- <command> [args...]')
    .argument('<group>', 'name of the partition group')
    .addOption(
      new Option('-n, --count <count>', 'number of partitions, which are numbered from 0')
        .argParser(count({ min: 1, max: partitionsMax }))
        .conflicts('names'),
    )
    .option('--names <list>', 'comma-separated partition names; repeatable', addNames)
    .option('--max-partitions <count>', 'maximum number of partitions for this worker', count({ min: 1 }))
    .option(
      '--retry-delay <duration>',
      'delay before a command that has exited is restarted; doubles with each failure (default: 1s)',
      duration({ minMs: 1, maxMs: ttlMaxMs }),
    )
    .option(
      '--healthy-after <duration>',
      'run time after which earlier failures of a command no longer count (default: 3m)',
      duration({ minMs: 1 }),
    )
  addServiceFlags(command, { isService: true }).addHelpText('after', workDetails + commonDetails)
  withCluster(command, work)
}

function addNames(text: string, earlier: readonly string[] = []): readonly string[] {
  const names = plainText(text)
    .split(',')
    .map((name) => name.trim())
  return [...earlier, ...names.filter((name) => !earlier.includes(name))]
}

function addServiceFlags(command: Command, kind: { readonly isService: boolean }): Command {
  command.argument('<command...>', 'command to run and its arguments, after --')
  const supervision = [ttlOption(), graceOption(), lingerOption(kind), forwardReloadOption()]
  for (const option of [...supervision, ownerOption(), ...holdLimitOptions()]) command.addOption(option)
  return command
}

/** Commander does not wrap these help texts, so their lines must fit an 80-column terminal. */
const scheduleDetails = `
A run is done when the command exits with 0. HOLDFAST_ONCE has the name of the
run, which is its scheduled time in UTC, and HOLDFAST_ATTEMPT the attempt.
Failed attempts and missed runs are reported on stderr.

A signal to stop holdfast lets the current run finish first. A second signal or
the end of --drain interrupts the run, which is then executed again. Keep
--drain below the time after which your service manager kills holdfast. With
systemd, set KillMode=mixed.

By default, a run gets three attempts on all hosts together, 15 and 30 seconds
apart. With --max-attempts 8, they span 32 minutes. They end when the next run
is due. Give each task its own name, because all schedules of a name share its
runs.
`

const workDetails = `
HOLDFAST_PARTITION has the number or name of the partition. The command should
run until it gets SIGTERM, and is restarted if it exits earlier. After three
failures in a row, another worker takes the partition. A partition moves only
after its command has exited, or has been killed at the end of --grace.
`

const commonDetails = `
SIGINT, SIGTERM, SIGHUP and SIGQUIT stop holdfast. An interrupted command gets
SIGTERM, and SIGKILL after --grace. SIGUSR1 and SIGUSR2 are forwarded, as is
SIGHUP with --forward-reload. See \`holdfast run --help\` for lost locks, the
other environment variables and the exit codes.`

async function schedule(
  cluster: Cluster,
  name: string,
  cron: string,
  words: readonly string[],
  flags: ScheduleFlags,
): Promise<number> {
  const { output } = cluster
  if (isMiscounted(words))
    throw new Failure(
      'usage',
      "expected a name and a cron expression in quotes before --, as in: holdfast schedule NAME '0 2 * * *' -- ls. Nothing was started",
    )
  if (flags.timeZone === undefined && !isInterval(cron.trim())) checkZoneVariables(cron, process.env)
  const { client, runner, options } = await openService(cluster, name, words, {
    ...flags,
    isService: false,
    drainMs: flags.drain ?? Infinity,
  })
  const execute = async (lock: ClientLock, subject: string): Promise<void> => {
    if ((await runner.execute({ lock, subject })) === 'expiring')
      throw new Error('the command was stopped because the lock was being lost')
    // The run is done even if a signal or the loss of the lock has followed the command's exit.
    if (await releaseAsDone(lock, output)) output.remark(`${subject}: done`)
  }
  const { timeZone } = flags
  let subject: string | null = null
  const running = withFlagNames(() =>
    client.schedule(
      name,
      cron,
      ({ lock, run }) => execute(lock, (subject = `run ${run.name}, attempt ${run.attempt}`)),
      {
        ...options,
        timeZone,
        catchUpMs: flags.catchUp,
        jitterMs: flags.jitter,
        startDeadlineMs: flags.startDeadline,
        maxAttempts: flags.maxAttempts,
        // The client's own errors name their runs, except for a shutdown.
        onError: (error) => runner.report(error, isHoldfastError(error) && error.code !== 'aborted' ? null : subject),
      },
    ),
  )
  // The schedule drains without a limit, because the runner decides when the drain ends.
  const { interrupted } = runner
  interrupted.addEventListener('abort', () => RunningSchedule.interrupt(running, interrupted.reason))
  // The times depend on the job's history, and a signal must not have to wait for that read.
  void RunningSchedule.upcoming(running, nextRunsShown).then((times) => {
    if (!runner.isStopping) for (const line of describeNextRuns(name, times, timeZone ?? 'UTC')) output.remark(line)
  })
  return runner.serve(running, RunningSchedule.whenEnded(running))
}

async function work(cluster: Cluster, group: string, words: readonly string[], flags: WorkFlags): Promise<number> {
  const list = flags.names ?? flags.count
  if (list === undefined)
    throw new Failure('usage', 'give the partitions with -n COUNT or --names A,B. Nothing was started')
  if (isMiscounted(words))
    throw new Failure(
      'usage',
      'expected a group, and no other argument, before --, as in: holdfast work GROUP --names eu,us -- ls. Nothing was started',
    )
  // The command of a partition never finishes, so there is nothing to drain.
  const { client, runner, options } = await openService(cluster, group, words, {
    ...flags,
    isService: true,
    drainMs: 0,
  })
  const execute = (lock: ClientLock, partition: string): Promise<unknown> =>
    runner.execute({ lock, subject: `partition ${partition}`, variables: { HOLDFAST_PARTITION: partition } })
  const worker = withFlagNames(() =>
    client.partitions(group, list, ({ lock, partition }) => execute(lock, String(partition)), {
      ...options,
      maxPartitions: flags.maxPartitions,
      healthyAfterMs: flags.healthyAfter,
      onError: (error, partition) => runner.report(error, partition === null ? null : `partition ${partition}`),
    }),
  )
  warnOfUnsplitNames(flags.names ?? [], cluster.output)
  cluster.output.remark(`joining the group ${printable(group)}`)
  const code = await runner.serve(worker, RunningWorker.whenEnded(worker))
  if (!options.signal.aborted)
    throw new Failure('refused', `left the group ${printable(group)} because of the error above`)
  return code
}

/** `0-11` and `eu us` are valid names, but as the only name they were probably meant as a list. */
function warnOfUnsplitNames([name, ...others]: readonly string[], output: Output): void {
  if (name === undefined || others.length > 0 || !/^\d+(?:-|\.\.)\d+$|[\s;]/.test(name)) return
  output.remark(
    `warning: "${printable(name)}" is a single partition. Separate names with commas, or use -n for numbered partitions`,
  )
}

/** Whether there are too many or too few arguments before the `--`. */
function isMiscounted(words: readonly string[]): boolean {
  const dashes = process.argv.indexOf('--')
  return dashes !== -1 && words.length !== process.argv.length - dashes - 1
}

async function openService(
  cluster: Cluster,
  name: string,
  words: readonly string[],
  flags: ServiceFlags & Supervision,
) {
  const { output } = cluster
  const { isService, drainMs } = flags
  const signals = cluster.keepUntilClosed(new SignalHandler({ ignoresHangup: isUnderNohup || flags.forwardReload }))
  const { ttl: ttlMs, maxHold: maxHoldMs, grace: graceMs, linger: lingerMs, forwardReload: forwardsReload } = flags
  const command = commandAfterDashes(words)
  // A command that cannot be started or supervised must fail now, and not at its first run.
  const prepared = await prepare({ command, ttlMs, maxHoldMs, graceMs, lingerMs, isService, forwardsReload, output })
  prepared.watchdog.done()
  const onTrouble = ({ kind, message }: Trouble): void => {
    if (kind !== 'paused') output.remark(printable(message))
  }
  const client = cluster.openClient({ ttlMs, owner: flags.owner, onTrouble })
  printWarningsAsRemarks(output)
  warnOfJoinedHeaders(cluster)
  const probeKey = cluster.hasKeyFile ? () => client.leader(name) : null
  const runner = new CommandRunner({ prepared, drainMs, probeKey, signals, output })
  return { client, runner, options: { ...holdLimitsOf(flags), retryMs: flags.retryDelay, signal: runner.interrupted } }
}

/** The client emits its advice on a schedule as process warnings, which Node.js would not print as JSON. */
function printWarningsAsRemarks(output: Output): void {
  const printers = process.listeners('warning')
  process.removeAllListeners('warning')
  process.on('warning', (warning) => {
    if (warning.name === 'HoldfastWarning') output.remark(`warning: ${printable(warning.message)}`)
    else for (const print of printers) print(warning)
  })
}

const flagNames: Readonly<Record<string, string>> = {
  when: '<cron>',
  'when.timeZone': '--time-zone',
  partitions: '--names',
}

/** The client's errors name its own options, which the user of a command has never seen. */
function withFlagNames<Result>(start: () => Result): Result {
  try {
    return start()
  } catch (error) {
    if (!isHoldfastError(error) || error.code !== 'invalid_option') throw error
    const text = descriptionOf(error).replace(/^[\w.]+(?=:)/, (option) => flagNames[option] ?? option)
    throw new Failure('usage', `${printable(text.replace(/\.$/, ''))}. Nothing was started`, { cause: error })
  }
}
