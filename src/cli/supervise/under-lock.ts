// Runs a command under a lock, from the grant to the release. `run` and `elect` use all of it, and
// command-runner.ts uses its parts.
import { existsSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { isatty } from 'node:tty'
import { uniqueId } from '../../base/unique-id.ts'
import { reportOf } from '../../client/internal.ts'
import type { AttemptReport, ClientLock, StopRequest } from '../../client/internal.ts'
import { defaultGraceMs, graceMaxMs } from './deadline.ts'
import { durationText } from '../output/durations.ts'
import { Failure, failureOf } from '../common/failures.ts'
import { findCommand, interpreterOf } from './find-command.ts'
import { terminalSession } from './launch.ts'
import { warnOfZombies } from './pid1.ts'
import { startSupervised } from './supervised-command.ts'
import type { CommandResult, CommandOptions, SupervisedCommand } from './supervised-command.ts'
import type { Output } from '../output/output.ts'
import { signalCode } from './signals.ts'
import type { SignalHandler } from './signals.ts'
import { spawnDirectly } from './spawner.ts'
import type { Spawner } from './spawner.ts'
import { printable } from '../output/table.ts'
import { WatchdogLink } from './watchdog-link.ts'

/** A validated command and its running watchdog, prepared before the lock is acquired. */
export interface PreparedCommand {
  readonly command: readonly string[]
  readonly graceMs: number
  readonly lingerMs: number
  readonly lingerAfterFailureMs: number
  readonly disownsAgents: boolean
  readonly forwardsReload: boolean
  readonly mark: string
  readonly watchdog: WatchdogLink
}

type HeldLock = CommandOptions['lock'] &
  Pick<ClientLock, 'release'> & {
    /** How long the last lock of a multi-lock remains held, also if another is lost. */
    readonly lastRemainingMs?: () => number
  }

export interface UnderLockOptions {
  readonly lock: HeldLock
  readonly prepared: PreparedCommand
  /** The command of a job needs `startSpawnThread`. */
  readonly spawn?: Spawner | undefined
  readonly signals: SignalHandler
  readonly output: Output
}

/** How long to wait for the cluster to confirm the release. It is short because it delays the process exit. */
const releaseMaxMs = 5000
const renewalPollMs = 10
/** A user at a terminal is told sooner than a log why the command's exit has not ended `run`. */
const terminalQuietLingerMs = 1000

/**
 * Returns the command after `--`, which is required so that the command's flags are not parsed as ours. Also detects a
 * lock name or command that is missing because a shell variable was unset.
 */
export function commandAfterDashes(
  words: readonly string[],
  line: readonly string[] = process.argv,
): readonly string[] {
  const dashes = line.indexOf('--')
  if (dashes !== -1 && line.length - dashes - 1 === words.length && words.length > 0) return words
  const isYarn1 = process.env['npm_config_user_agent']?.startsWith('yarn/1.') === true
  const yarnHint = isYarn1 ? '. Yarn 1 removes the --, so run node_modules/.bin/holdfast directly' : ''
  const why =
    dashes === -1
      ? `the command must follow --, as in: holdfast run NAME -- ls -l${yarnHint}`
      : `${dashes === line.length - 1 ? 'the command after --' : 'the name before --'} is missing; check for an unset shell variable`
  throw new Failure('usage', `${why}. Nothing was started`)
}

export async function prepare(options: {
  readonly command: readonly string[]
  readonly ttlMs: number
  readonly maxHoldMs?: number | undefined
  readonly graceMs: number | undefined
  readonly lingerMs: number | undefined
  /** Whether the command is meant to keep running, as that of a leader or a partition is. */
  readonly isService?: boolean
  readonly forwardsReload: boolean
  readonly output: Output
}): Promise<PreparedCommand> {
  const { command, output, lingerMs = Infinity, forwardsReload, maxHoldMs = Infinity } = options
  // The orphans of a crashed service must not keep it from being replaced. Its failure is reported in any case.
  const lingerAfterFailureMs = options.lingerMs ?? (options.isService === true ? 0 : Infinity)
  // The command of a service may start a daemon, which is then the work that needs the lock.
  const disownsAgents = options.isService !== true
  if ((options.graceMs ?? 0) > maxHoldMs / 2)
    throw new Failure('usage', '--grace must be at most half of --max-hold. Nothing was started')
  const ttlMs = Math.min(options.ttlMs, maxHoldMs)
  const { graceMs = defaultGraceMs(ttlMs) } = options
  if (graceMs > graceMaxMs(ttlMs))
    throw new Failure(
      'usage',
      `--grace must be at most half of --ttl (${durationText(graceMaxMs(ttlMs))}). Nothing was started`,
    )
  requireExecutable(command[0] ?? '')
  try {
    const guard = await startWatchdog((message) => output.remark(message))
    return { command, graceMs, lingerMs, lingerAfterFailureMs, disownsAgents, forwardsReload, ...guard }
  } catch (error) {
    throw new Failure('cannot_run', `cannot start the watchdog process: ${String(error)}. The lock was not acquired`)
  }
}

/** Starts the watchdog for one execution of a command, whose processes will carry the mark. */
export async function startWatchdog(
  warn: (message: string) => void,
): Promise<Pick<PreparedCommand, 'mark' | 'watchdog'>> {
  const mark = uniqueId().replaceAll('-', '')
  return { mark, watchdog: await WatchdogLink.start(mark, warn) }
}

/**
 * Fails early if the command cannot run. Otherwise a lock with a minimum hold would enter cooldown with no work done.
 */
function requireExecutable(name: string): void {
  const found = findCommand(name)
  if (found.kind === 'no_such_command')
    throw new Failure(found.kind, `command not found: ${printable(name)}. The lock was not acquired`)
  if (found.kind === 'cannot_run')
    throw new Failure(found.kind, `${printable(name)} cannot be executed. The lock was not acquired`)
  const interpreter = interpreterOf(found.path)
  if (interpreter === null || existsSync(interpreter)) return
  const hint = interpreter.endsWith('\r') ? ' (the file has Windows line endings)' : ''
  throw new Failure(
    'no_such_command',
    `interpreter ${printable(interpreter)} of ${printable(name)} does not exist${hint}. The lock was not acquired`,
  )
}

/** Runs the command. When this resolves, the lock has been released or lost. */
export async function runUnderLock(options: UnderLockOptions): Promise<CommandResult> {
  const { lock, prepared, spawn = spawnDirectly, signals, output } = options
  await waitForRenewal(lock, prepared.graceMs, signals.ended)
  // A termination signal arrived together with the grant, so do not start the command.
  if (signals.ended.aborted) {
    prepared.watchdog.done()
    await release(lock, reportOf(null, { isShutdown: true, cause: 'stopped before the command started' }), output)
    return { kind: 'ended', code: signals.code ?? 0 }
  }
  // If this process was suspended after the grant, another client may hold the lock by now. Do not start the command.
  if (isLost(lock)) {
    prepared.watchdog.done()
    await release(lock, reportOf('the lock was lost before the command started', null), null)
    return { kind: 'lost', isUnstarted: true }
  }
  const warn = (message: string): void => output.remark(message)
  const inform = isatty(2) ? warn : (): void => {}
  const quietLingerMs = isatty(2) ? terminalQuietLingerMs : undefined
  using _zombies = warnOfZombies(warn)
  const sharedSession = terminalSession()
  if (sharedSession !== null) signals.restoreJobControl()
  let supervised: SupervisedCommand
  try {
    supervised = await startSupervised({ ...prepared, lock, sharedSession, spawn, quietLingerMs, warn, inform })
  } catch (error) {
    prepared.watchdog.done()
    await release(lock, reportOf(`the command could not be started: ${String(error)}`, null), output)
    throw startFailure(prepared.command[0] ?? '', error)
  }
  const { end, stop } = await forwardSignals(supervised, signals)
  if (end.kind === 'ended' && end.leftoversStoppedBy !== undefined)
    warn(`the command exited with 0, but ${end.leftoversStoppedBy} stopped its leftover processes, so it has failed`)
  else if (stop === 'SIGHUP' && end.kind === 'ended' && end.code === signalCode(stop))
    warn('the command was ended by SIGHUP. To outlive the terminal, use `setsid holdfast ...`')
  const isRun = (lock.run ?? null) !== null
  const report = reportOf(end.kind === 'ended' && end.code !== 0 ? `exit code ${end.code}` : null, stopOf(end, stop))
  if (isRun && report.outcome === 'done') await releaseAsDone(lock, output)
  // Also try to release a lost lock, but do not report a failure to do so.
  else await release(lock, report, end.kind === 'lost' ? null : output)
  if (!isRun || stop === undefined || end.kind !== 'ended' || end.code !== 0) return end
  // Exit code 0 would tell the caller that the run is done.
  output.remark(`the command exited with 0 after ${stop}, so its run does not count as done`)
  return { kind: 'ended', code: signalCode(stop) }
}

/**
 * Waits for one renewal if the grant arrived with only the grace period left, because the command would get SIGTERM at
 * once. The wait also ends if the lock is lost or `stop` aborts.
 */
export async function waitForRenewal(lock: HeldLock, graceMs: number, stop: AbortSignal): Promise<void> {
  let remainingMs = lock.remainingMs()
  while (remainingMs <= graceMs && !stop.aborted && !isLost(lock)) {
    const beforeMs = remainingMs
    await sleep(renewalPollMs)
    remainingMs = lock.remainingMs()
    if (remainingMs > beforeMs) return
  }
}

/** Whether the lock has expired, or was revoked and must be released. */
function isLost(lock: HeldLock): boolean {
  return lock.remainingMs() <= 0 || lock.signal.aborted
}

/**
 * Forwards signals until the command has ended. Returns its result, and the first termination signal that
 * reached it or stopped its leftovers. A request to stop that the command's own exit code cannot reflect aborts `signals.ended`.
 */
async function forwardSignals(
  supervised: SupervisedCommand,
  signals: SignalHandler,
): Promise<{ readonly end: CommandResult; readonly stop: NodeJS.Signals | undefined }> {
  const stops: NodeJS.Signals[] = []
  const deliver = (signal: NodeJS.Signals): void => {
    if (!signals.isTermination(signal)) return supervised.deliver(signal)
    if (!supervised.isPastExit) stops.push(signal)
    if (supervised.isPastExit || supervised.isLosingLock) signals.end(signal)
    supervised.interrupt(signal)
  }
  signals.deliverTo(deliver)
  const end = await supervised.end()
  signals.deliverTo(null)
  // A SIGHUP that the command survived was a request to reload.
  const request = stops.find((signal) => signal !== 'SIGHUP')
  if (end.kind === 'lost' && request !== undefined) signals.end(request)
  return { end, stop: stops[0] ?? (end.kind === 'ended' ? end.leftoversStoppedBy : undefined) }
}

function stopOf(end: CommandResult, signal: NodeJS.Signals | undefined): StopRequest | null {
  if (end.kind === 'lost')
    return { isShutdown: false, cause: 'the command was stopped because the lock was being lost' }
  return signal === undefined ? null : { isShutdown: true, cause: `stopped by ${signal}` }
}

/**
 * Builds the failure for a command that was found but could not be spawned: it was removed, or is not a valid program.
 */
function startFailure(name: string, error: unknown): Failure {
  const isMissing = error instanceof Error && 'code' in error && error.code === 'ENOENT'
  const why = error instanceof Error ? error.message : String(error)
  return new Failure(
    isMissing ? 'no_such_command' : 'cannot_run',
    `${printable(name)} could not be started: ${printable(why)}. The lock was released`,
    { cause: error },
  )
}

/**
 * Marks the run as done, trying for all of `--timeout`, even past the lock's deadline: otherwise the job runs again.
 * Returns whether the cluster has confirmed it.
 */
export async function releaseAsDone(lock: HeldLock, output: Output): Promise<boolean> {
  try {
    await lock.release({ outcome: 'done' })
    return true
  } catch (error) {
    output.remark(
      `the command succeeded, but its completion was not confirmed, so it may run again: ${failureOf(error).message}`,
    )
    return false
  }
}

/**
 * Releases the lock and only warns on failure, since the command has ended. With `--once`, the next waiter retries the
 * run.
 */
async function release(lock: HeldLock, report: AttemptReport, output: Output | null): Promise<void> {
  const remainingMs = lock.lastRemainingMs?.() ?? lock.remainingMs()
  if (remainingMs <= 0) return
  try {
    await lock.release({ ...report, timeoutMs: Math.max(1, Math.min(releaseMaxMs, remainingMs)) })
  } catch (error) {
    const left = durationText(remainingMs)
    output?.remark(
      `${lock.name} may still be held; it expires in ${left}. The release failed: ${failureOf(error).message}`,
    )
  }
}
