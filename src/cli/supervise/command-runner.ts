// Runs one command again and again as the work of a schedule or a partition group, possibly several times at once.
// `schedule` and `work` use it. The client acquires and releases the locks, and each process is supervised as under `run`.
import { once } from 'node:events'
import { realpathSync, statSync } from 'node:fs'
import { categoryOf, describeFailure, systemClock, systemTimers } from '../../client/internal.ts'
import type { ClientLock } from '../../client/internal.ts'
import { Failure } from '../common/failures.ts'
import { isSystemError } from '../output/output.ts'
import type { Output } from '../output/output.ts'
import { printable } from '../output/table.ts'
import { isKeyRejection, KeyRotation } from './key-rotation.ts'
import { warnOfZombies } from './pid1.ts'
import { Shutdown } from './shutdown.ts'
import type { SignalHandler } from './signals.ts'
import { startSpawnThread } from './spawn-thread.ts'
import { spawnDirectly } from './spawner.ts'
import { startSupervised } from './supervised-command.ts'
import type { SupervisedCommand } from './supervised-command.ts'
import { awaitTurn } from './turns.ts'
import { startWatchdog, waitForRenewal } from './under-lock.ts'
import type { PreparedCommand } from './under-lock.ts'
import { BrokenInstallationError } from './watchdog-link.ts'
import type { WatchdogLink } from './watchdog-link.ts'

export interface RunnerOptions {
  readonly prepared: Omit<PreparedCommand, 'mark' | 'watchdog'>
  readonly drainMs: number
  /** Sends a request with the key. Null if the key does not come from a file, and so cannot change. */
  readonly probeKey: (() => Promise<unknown>) | null
  readonly signals: SignalHandler
  readonly output: Output
}

export interface Execution {
  readonly lock: ClientLock
  /** Starts each message, such as `partition 3`. */
  readonly subject: string
  readonly variables?: Readonly<Record<string, string>>
}

export class CommandRunner {
  readonly #options: RunnerOptions
  readonly #running = new Set<SupervisedCommand>()
  /** The locks of all executions, including those whose commands are still being started. */
  readonly #locks = new Set<ClientLock>()
  readonly #shutdown: Shutdown
  readonly #keyRotation: KeyRotation | null
  /** The error that ends this process. */
  #fatal: unknown = null

  constructor(options: RunnerOptions) {
    const { drainMs, probeKey, signals, output } = options
    const warn = (message: string): void => output.remark(message)
    const time = { ...systemTimers, clock: systemClock }
    const hasRunningCommands = (): boolean => this.#running.size > 0
    const runs = (): readonly string[] =>
      [...this.#locks].flatMap(({ name, run }) => (run === null ? [] : printable(`run ${run.name} of job ${name}`)))
    this.#options = options
    this.#shutdown = new Shutdown({ requested: signals.ended, drainMs, runs, timers: time, warn })
    this.#keyRotation = probeKey && new KeyRotation({ probe: probeKey, hasRunningCommands, time, warn })
    signals.deliverTo((signal) => this.#handle(signal))
  }

  get isStopping(): boolean {
    return this.#options.signals.ended.aborted
  }

  /** Aborts when the commands must stop. The client stops them through their locks, so each gets its grace period. */
  get interrupted(): AbortSignal {
    return this.#shutdown.interrupted
  }

  /**
   * Runs the command until all its processes are gone. Resolves with `done` if it exited with 0 by itself, and with
   * `expiring` if it was stopped before the deadline of a lock that is not lost yet. Otherwise it rejects.
   */
  async execute(execution: Execution): Promise<'done' | 'expiring'> {
    this.#locks.add(execution.lock)
    try {
      return await this.#supervise(execution)
    } catch (error) {
      const reason = execution.lock.signal.aborted ? null : whyRestartIsNeeded(error)
      if (reason === null) throw error
      this.#fail(new Failure('cannot_run', `${printable(reason)}. Start holdfast again`, { cause: error }))
      // The fault is this host's, so the run passes on as at a shutdown, without using an attempt.
      this.#shutdown.interrupt()
      throw execution.lock.signal.reason ?? error
    } finally {
      this.#locks.delete(execution.lock)
    }
  }

  async #supervise({ lock, subject, variables = {} }: Execution): Promise<'done' | 'expiring'> {
    const { prepared, output } = this.#options
    const warn = (message: string): void => output.remark(`${printable(subject)}: ${message}`)
    await awaitTurn()
    const guard = await startWatchdog(warn)
    let supervised: SupervisedCommand
    try {
      using thread = lock.run === null ? null : await startSpawnThread()
      const spawn = thread?.spawn ?? spawnDirectly
      await awaitTurn()
      await waitForRenewal(lock, prepared.graceMs, lock.signal)
      lock.assertHeld()
      // Several commands cannot share a terminal, so each gets its own session.
      const options = { ...prepared, ...guard, lock, variables, sharedSession: null, spawn, warn, inform: warn }
      supervised = await startSupervised(options)
    } catch (error) {
      guard.watchdog.done()
      throw error
    }
    this.#running.add(supervised)
    warn(`started with token ${lock.token}`)
    const end = await supervised.end()
    this.#running.delete(supervised)
    if (end.kind === 'ended') {
      await this.#throwIfSignaledDirectly(guard.watchdog, warn)
      if (end.code !== 0) throw new Error(`exit code ${end.code}`)
      return 'done'
    }
    if (end.hasSurvivors)
      this.#fail(new Failure('lost', `${printable(lock.name)} was lost, but its command could not be stopped`))
    else
      warn(`${supervised.isKilled ? 'killed with SIGKILL' : 'stopped'}, because ${printable(this.#whyStopped(lock))}`)
    if (lock.run !== null && supervised.exitCode === 0 && this.#isShutdown(lock))
      warn('the command exited with 0, but its run was interrupted, so it is not done and may be executed again')
    lock.signal.throwIfAborted()
    return 'expiring'
  }

  /** Prints an error of the work or the client. A service manager sees only exit codes, so a denial ends this process. */
  report(error: unknown, subject: string | null): void {
    const category = categoryOf(error)
    if (isKeyRejection(error)) void this.#failUnlessKeyIsLate(error)
    else if (category === 'denied' || category === 'invalid') this.#fail(error)
    else this.#options.output.remark(printable(`${subject === null ? '' : `${subject}: `}${describeFailure(error)}`))
  }

  /** Waits for a termination signal, a fatal error or the end of the service, stops it, and returns the exit code. */
  async serve(service: { stop(): Promise<void> }, ended: Promise<void>): Promise<number> {
    const { signals, output } = this.#options
    using _zombies = warnOfZombies((message) => output.remark(message))
    using _shutdown = this.#shutdown
    if (!signals.ended.aborted) await Promise.race([once(signals.ended, 'abort'), ended])
    await service.stop()
    if (this.#fatal !== null) throw this.#fatal
    return signals.code ?? 0
  }

  /**
   * By default, systemd sends SIGTERM to every process of a service, which defeats a drain: the command may have stopped
   * halfway, whatever its exit code. The watchdog reveals such a signal, because it has its own session like the command.
   */
  async #throwIfSignaledDirectly(watchdog: WatchdogLink, warn: (message: string) => void): Promise<void> {
    const { drainMs, signals } = this.#options
    if (drainMs === 0 || !(await watchdog.wasSignaled()) || !signals.ended.aborted) return
    warn(
      'the signal was also sent to the child processes of holdfast, so the run does not count as done. ' +
        'To let a run finish, signal only holdfast itself; with systemd, set KillMode=mixed',
    )
    this.#shutdown.interrupt()
    throw this.interrupted.reason
  }

  #whyStopped(lock: ClientLock): string {
    if (!lock.signal.aborted) return 'its lock was not renewed in time, or is about to reach --max-hold'
    return this.#isShutdown(lock) ? 'holdfast is shutting down' : describeFailure(lock.signal.reason)
  }

  #isShutdown({ signal }: ClientLock): boolean {
    return categoryOf(signal.reason) === 'canceled' && this.interrupted.aborted
  }

  async #failUnlessKeyIsLate(rejection: unknown): Promise<void> {
    if (this.#keyRotation === null || !(await this.#keyRotation.awaitValidKey())) this.#fail(rejection)
  }

  #fail(error: unknown): void {
    this.#fatal ??= error
    this.#options.signals.end(null)
  }

  #handle(signal: NodeJS.Signals): void {
    const { signals } = this.#options
    if (signals.isTermination(signal)) {
      signals.end(signal)
      this.#shutdown.onSignal(signal)
    } else if (signal === 'SIGTSTP') process.kill(process.pid, 'SIGSTOP')
    else for (const command of this.#running) void this.#deliverInTurn(command, signal)
  }

  async #deliverInTurn(command: SupervisedCommand, signal: NodeJS.Signals): Promise<void> {
    await awaitTurn()
    if (this.#running.has(command)) command.deliver(signal)
  }
}

/** Explains a failed execution whose cause lasts as long as this process. Returns null for any other failure. */
function whyRestartIsNeeded(error: unknown): string | null {
  if (error instanceof BrokenInstallationError) return `cannot start the watchdog process any more: ${error.message}`
  if (!isWorkingDirectoryRemoved()) return null
  return `the command failed (${describeFailure(error)}), and the working directory has been removed`
}

/** `process.cwd` cannot tell, because it caches its result. */
function isWorkingDirectoryRemoved(): boolean {
  try {
    statSync('.')
    realpathSync.native('.')
    return false
  } catch (error) {
    return isSystemError(error, 'ENOENT') || isSystemError(error, 'ESTALE')
  }
}
