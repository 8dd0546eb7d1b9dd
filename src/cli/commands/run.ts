// `holdfast run NAME -- command`: acquires the lock, runs the command, releases the lock, and exits with the command's
// exit code. The code in supervise/ ensures that the command is dead before another client can hold the lock.
import { isatty } from 'node:tty'
import { Help, Option } from 'commander'
import type { Command } from 'commander'
import { elapsedMs, howEnded, isHoldfastError, retryDefaultMs, systemClock, ttlMaxMs } from '../../client/internal.ts'
import type { LockClient, LockGroup } from '../../client/internal.ts'
import { withCluster } from '../common/connection.ts'
import type { Cluster } from '../common/connection.ts'
import { durationText } from '../output/durations.ts'
import { exitCodes } from '../common/exit-codes.ts'
import { describePause } from '../../base/pause-text.ts'
import { Failure, failureOf, waitsForItself } from '../common/failures.ts'
import {
  count,
  duration,
  durationOrForever,
  forwardReloadOption,
  graceOption,
  lingerOption,
  ownerOption,
  ttlOption,
  withExamples,
} from '../common/flags.ts'
import type { ConnectionFlags } from '../common/flags.ts'
import type { CommandResult } from '../supervise/supervised-command.ts'
import {
  alsoOption,
  holdLimitsOf,
  holdLimitOptions,
  onceOptions,
  runOf,
  modeOf,
  modeOptions,
  positionReportOf,
  showPositionOption,
} from '../common/lock-flags.ts'
import type { HoldLimitFlags, MultiLockFlags, ModeFlags, OnceFlags, PositionFlags } from '../common/lock-flags.ts'
import { isEnclosingRun } from '../common/enclosing-runs.ts'
import { isUnderNohup } from '../supervise/inheritance.ts'
import { signalCode, SignalHandler } from '../supervise/signals.ts'
import { startSpawnThread } from '../supervise/spawn-thread.ts'
import { printable } from '../output/table.ts'
import { commandAfterDashes, prepare, runUnderLock } from '../supervise/under-lock.ts'
import type { PreparedCommand, UnderLockOptions } from '../supervise/under-lock.ts'
import { holderState, ownerText, withheldText } from '../output/lock-tables.ts'

export interface RunFlags extends ConnectionFlags, ModeFlags, OnceFlags, HoldLimitFlags, MultiLockFlags, PositionFlags {
  readonly ttl: number
  readonly wait: number
  /** Without this, each run that cron starts during a pause would wait, and all would execute after the resume. */
  readonly skipsIfPaused?: boolean
  readonly minHold: number
  readonly grace?: number
  readonly linger?: number
  readonly forwardReload: boolean
  readonly owner?: string
  readonly conflictCode: number
}

/**
 * The default wait with `--once`. It is long, so that standby machines are still there to take over a failed run (H51).
 */
const standbyWaitMs = 86_400_000

export function addRun(program: Command): void {
  const command = withExamples(
    program.command('run'),
    'holdfast run nightly-report -- ./report.sh',
    'holdfast run --ttl 10s --wait 5m deploy -- make deploy',
    'holdfast run --limit 3 --wait 1h encode -- ./encode.sh   # semaphore: three at a time across all hosts',
    'holdfast run --once "$(date +%F)" --retry-delay 35m backup -- ./backup.sh   # once a day, on any one host',
  )
    .summary('run a command while holding a lock')
    .description(about)
    .usage('[options] <name> -- <command> [args...]')
    .argument('<name>', 'lock name')
    .argument('<command...>', 'command to run and its arguments, after --')
    .addOption(ttlOption())
    .addOption(waitOption('10s'))
    .addOption(showPositionOption())
    .addOption(minHoldOption())
    .addOption(graceOption())
    .addOption(lingerOption({ isService: false }))
    .addOption(forwardReloadOption())
    .addOption(ownerOption())
    .addOption(
      new Option('--conflict-code <code>', 'exit code when another client holds the lock')
        .default(exitCodes.not_acquired.code)
        .argParser(count({ min: 0, max: 255 })),
    )
  for (const option of [...holdLimitOptions(), alsoOption(), ...modeOptions(), ...onceOptions()])
    command.addOption(option)
  command.addHelpText('after', details)
  withCluster(command, async (cluster, name: string, words: readonly string[], flags: RunFlags) => {
    const standsBy = flags.once !== undefined && command.getOptionValueSource('wait') === 'default'
    return run(
      cluster,
      name,
      commandAfterDashes(words),
      standsBy ? { ...flags, wait: standbyWaitMs, skipsIfPaused: true } : flags,
    )
  })
}

function waitOption(byDefault: string): Option {
  return new Option('--wait <duration>', 'how long to wait for the lock; 0 tries once, `forever` waits indefinitely')
    .default(durationOrForever(byDefault), byDefault)
    .argParser(durationOrForever)
}

function minHoldOption(): Option {
  return new Option(
    '--min-hold <duration>',
    'minimum hold time; the lock stays unavailable this long even if the command exits earlier',
  )
    .default(0, '0')
    .argParser(duration({ maxMs: ttlMaxMs }))
}

const about = 'Acquire a lock, run the command, release the lock, and exit with the exit code of the command.'

/** Commander does not wrap this help text, so its lines must fit an 80-column terminal. */
const details = `
Signals:
  Signals are forwarded to the command. If the lock cannot be renewed, the
  command gets SIGTERM when only --grace is left until the lease deadline. At
  the deadline, by the local clock, the command and all its descendants get
  SIGKILL. If holdfast is killed, a watchdog process sends SIGKILL immediately;
  if holdfast is suspended, the watchdog sends it at the deadline.

  If signal n ends the command, holdfast exits with 128 + n. If holdfast itself
  got that signal, and it is SIGINT, SIGTERM or SIGHUP, it releases the lock and
  ends by the signal instead. Shells report 128 + n in both cases.

  If the lock is revoked, the command gets SIGTERM immediately and SIGKILL after
  --grace, and the lock is released as soon as the command has exited.

  When the command exits, its remaining descendants keep the lock until they
  have exited too. A signal, the loss of the lock or the end of --linger stops
  them with SIGTERM, and SIGKILL after --grace. In the first two cases, holdfast
  fails even if the command exited with 0. An agent, which has left the
  command's session and discards its stdin, stdout and stderr, is neither
  awaited nor stopped.

Run-once jobs:
  With --once, the run is complete when the command exits with 0 on one host.
  The other hosts wait (--wait defaults to 24h), then exit with 0 without
  running the command. Give each task its own name, or only one is executed.
  Each call makes at most one attempt, so two hosts make at most two. If the
  command or its host fails, the next waiter retries after --retry-delay. After
  --max-attempts, the waiters exit with ${exitCodes.refused.code}.
  Without --wait, a run of a paused job is skipped with exit code ${exitCodes.not_acquired.code}.
  A command that was sent SIGTERM, SIGINT, SIGHUP or SIGQUIT has not completed
  its run, even if it exits with 0; holdfast then ends by that signal (for
  SIGQUIT, with exit code 131). Such a stop uses no attempt, up to ten times per
  run, unless --max-attempts is 1.
  In a crontab, write % as \\%.

Environment of the command:
  HOLDFAST_LOCK         lock name
  HOLDFAST_TOKEN        fencing token; pass it to guarded reads and writes
  HOLDFAST_TOKENS       with --also: the tokens of all locks, in order
  HOLDFAST_SEQUENCE     sequence number of the request
  HOLDFAST_READING_TOKEN
                        with --shared: token to send with every read, instead
                        of HOLDFAST_TOKEN, which would fence off other readers
  HOLDFAST_ONCE         with --once: run name
  HOLDFAST_ATTEMPT      with --once: attempt number, starting at 1
  HOLDFAST_DEADLINE_MS  lease deadline when the command started, in
                        milliseconds since boot (as in /proc/uptime; on systems
                        without it, on the monotonic clock)

Exit codes, other than those of the command:
${(
  [
    'usage',
    'not_acquired',
    'lost',
    'unreachable',
    'outcome_unknown',
    'refused',
    'cannot_run',
    'no_such_command',
  ] as const
)
  .map(
    (ending) =>
      `  ${exitCodes[ending].code}  ${new Help().boxWrap(exitCodes[ending].meaning, 73).replaceAll('\n', '\n       ')}`,
  )
  .join('\n')}`

async function run(cluster: Cluster, name: string, command: readonly string[], flags: RunFlags): Promise<number> {
  const { output } = cluster
  const signals = cluster.keepUntilClosed(new SignalHandler({ ignoresHangup: isUnderNohup }))
  const prepared = await prepare({
    command,
    ttlMs: flags.ttl,
    maxHoldMs: flags.maxHold,
    graceMs: flags.grace,
    lingerMs: flags.linger,
    forwardsReload: flags.forwardReload,
    output,
  })
  const client = cluster.openClient({ ttlMs: flags.ttl, owner: flags.owner })
  try {
    const end = await runLocked({ cluster, client, name, flags, prepared, signals })
    // Ctrl-C must stop the calling script even if it came too late for the command.
    const interrupted = signals.code === signalCode('SIGINT') ? signals.code : null
    if (end.kind === 'ended') return interrupted ?? end.code
    const why = end.why === undefined ? '' : ` (${printable(end.why)})`
    const message = `${printable(end.lock ?? name)} was lost${why}, ${stateAfterLoss(end)}`
    if (interrupted === null) throw new Failure('lost', message)
    output.remark(message)
    return interrupted
  } catch (error) {
    if (signals.code !== null && !(error instanceof Failure)) return signals.code
    if (isHoldfastError(error) && error.code === 'already_done') {
      if (isatty(2) || output.isJson) output.remark(failureOf(error).message)
      return 0
    }
    const isConflict = isHoldfastError(error) && (error.code === 'lock_held' || error.code === 'wait_timeout')
    if (isConflict && flags.conflictCode !== exitCodes.not_acquired.code) {
      // With `--conflict-code 0` a conflict is not an error. Print nothing unless on a terminal, so that cron sends no
      // mail.
      const { pause } = error.details
      const why =
        pause === undefined ? `was not acquired within ${durationText(flags.wait)}` : `is ${describePause(pause)}`
      if (flags.conflictCode !== 0 || isatty(2)) output.remark(printable(`${name} ${why}; nothing was started`))
      return flags.conflictCode
    }
    throw error
  }
}

function stateAfterLoss({ isUnstarted, hasSurvivors }: Extract<CommandResult, { kind: 'lost' }>): string {
  if (isUnstarted) return 'and the command was not started'
  if (hasSurvivors) return 'but the command could not be stopped, and may be running beside the next holder'
  return 'and the command is no longer running. Run it again if its work is incomplete'
}

/** How the command ended. After a lock loss it also has, if known, the name of the lost lock and the reason. */
type RunResult = CommandResult & { readonly lock?: string | undefined; readonly why?: string | undefined }

interface RunContext {
  readonly cluster: Cluster
  readonly client: LockClient
  readonly name: string
  readonly flags: RunFlags
  readonly prepared: PreparedCommand
  readonly signals: SignalHandler
}

async function runLocked({ cluster, client, name, flags, prepared, signals }: RunContext): Promise<RunResult> {
  const { output } = cluster
  const { minHold: minHoldMs } = flags
  const isSkipped = flags.skipsIfPaused === true && (await isPaused(cluster, name, signals.ended))
  const acquireOptions = {
    ...modeOf(flags),
    ...runOf(flags, retryDefaultMs),
    ...holdLimitsOf(flags),
    ...positionReportOf(name, flags, output),
    waitMs: isSkipped ? 0 : flags.wait,
    signal: signals.ended,
  }
  using thread = flags.once === undefined ? null : await startSpawnThread()
  using remarks = explainWait(cluster, name, flags.also)
  const runNow = async (lock: UnderLockOptions['lock']): Promise<RunResult> => {
    remarks[Symbol.dispose]()
    const grantedAt = systemClock.now()
    const end = await runUnderLock({ lock, prepared, spawn: thread?.spawn, signals, output })
    if (end.kind === 'ended') return end
    // The command is stopped a grace period plus a margin before `--max-hold`, so it may exit before the loss is
    // reported.
    const heldMs = elapsedMs({ from: grantedAt, to: systemClock.now() })
    const isOverdue = heldMs + prepared.graceMs >= 0.9 * (flags.maxHold ?? Infinity)
    return { ...end, ...lossOf(lock.signal.reason, isOverdue) }
  }
  if (flags.also !== undefined)
    return await runNow(asOneLock(await client.acquireAll([name, ...flags.also], { ...acquireOptions, minHoldMs })))
  return await runNow(await client.acquire(name, { ...acquireOptions, minHoldMs }))
}

function lossOf(reason: unknown, isOverdue: boolean): RunResult {
  const details = isHoldfastError(reason) && reason.code === 'lock_lost' ? reason.details : {}
  const { lock, endedBy = isOverdue ? 'max_hold' : null } = details
  const why = endedBy === 'max_hold' ? '--max-hold was reached' : howEnded(details, '').why
  return { kind: 'lost', lock, why: why === '' ? undefined : why }
}

/**
 * Presents a multi-lock as one lock, with the name and token of the first. It is lost when any of its locks is lost.
 */
function asOneLock(group: LockGroup): UnderLockOptions['lock'] {
  const [first] = group.locks
  if (first === undefined) throw new Error('a group has a lock')
  return {
    name: first.name,
    token: first.token,
    sequence: first.sequence,
    locks: group.locks,
    signal: group.signal,
    remainingMs: () => group.remainingMs(),
    lastRemainingMs: () => Math.max(...group.locks.map((lock) => lock.remainingMs())),
    release: ({ timeoutMs } = {}) => group.release({ timeoutMs }),
  }
}

/** How long to wait before explaining a wait. Most locks are free, and most acquires finish sooner than this. */
const quietMs = 2000

/**
 * Tells a user at a terminal why an acquire takes long: who holds the lock, or that no node responds. Logs and cron
 * mail get the message only for a nested `run` on the same lock. Dispose of the result when the wait ends.
 */
function explainWait(cluster: Cluster, name: string, others: readonly string[] = []): Disposable {
  const waitEnded = new AbortController()
  const explain = async (): Promise<void> => {
    const reasons = await Promise.all([name, ...others].map((each) => waitReason(cluster, each, waitEnded.signal)))
    const why = reasons.find((reason) => reason !== null) ?? null
    if (why !== null && !waitEnded.signal.aborted) cluster.output.remark(why)
  }
  const timer =
    isatty(2) || [name, ...others].some((each) => isEnclosingRun(each))
      ? setTimeout(() => void explain(), quietMs)
      : undefined
  return {
    [Symbol.dispose]: () => {
      clearTimeout(timer)
      waitEnded.abort()
    },
  }
}

/** A failure of this read is left to the acquire that follows it. */
async function isPaused(cluster: Cluster, name: string, signal: AbortSignal): Promise<boolean> {
  const lock = await cluster.operations.lock(name, { signal, timeoutMs: 2000 }).catch(() => null)
  return lock?.pause !== undefined
}

async function waitReason(cluster: Cluster, name: string, signal: AbortSignal): Promise<string | null> {
  try {
    const lock = await cluster.operations.lock(name, { signal, timeoutMs: quietMs })
    const [holder] = lock.holders
    const withheld = withheldText(lock)
    if (holder === undefined) return withheld === null ? null : `waiting: ${printable(name)} is ${withheld}`
    if (isEnclosingRun(name, holder.token)) return `${printable(name)}: ${waitsForItself}`
    const state = holderState(holder)
    if (holder.mode === 'resting') return `waiting: ${printable(name)} is ${state}`
    return `waiting: ${printable(name)} is held by ${printable(ownerText(holder, 'an unnamed client'))} (token ${holder.token})${state === null ? '' : `: ${state}`}`
  } catch (error) {
    if (!isHoldfastError(error)) throw error
    return `still trying: ${failureOf(error).message}`
  }
}
