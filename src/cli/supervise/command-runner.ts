// Runs one command again and again as the work of a schedule or a partition group, possibly several times at once.
// `schedule` and `work` use it. The client acquires and releases the locks, and each process is supervised as under `run`.
import { once } from 'node:events'
import { categoryOf, describeFailure } from '../../client/internal.ts'
import type { ClientLock } from '../../client/internal.ts'
import { Failure } from '../common/failures.ts'
import type { Output } from '../output/output.ts'
import { printable } from '../output/table.ts'
import { warnOfZombies } from './pid1.ts'
import type { SignalHandler } from './signals.ts'
import { startSupervised } from './supervised-command.ts'
import type { SupervisedCommand } from './supervised-command.ts'
import { startWatchdog, waitForRenewal } from './under-lock.ts'
import type { PreparedCommand } from './under-lock.ts'

export interface RunnerOptions {
  readonly prepared: Omit<PreparedCommand, 'mark' | 'watchdog'>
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
  /** The error that ends this process. */
  #fatal: unknown = null

  constructor(options: RunnerOptions) {
    this.#options = options
    options.signals.deliverTo((signal) => this.#handle(signal))
  }

  /**
   * Runs the command until all its processes are gone. Resolves with `done` if it exited with 0 by itself, and with
   * `expiring` if it was stopped before the deadline of a lock that is not lost yet. Otherwise it rejects.
   */
  async execute({ lock, subject, variables = {} }: Execution): Promise<'done' | 'expiring'> {
    const { prepared, output } = this.#options
    const warn = (message: string): void => output.remark(`${printable(subject)}: ${message}`)
    const guard = await startWatchdog(warn)
    let supervised: SupervisedCommand
    try {
      await waitForRenewal(lock, prepared.graceMs, lock.signal)
      lock.assertHeld()
      // Several commands cannot share a terminal, so each gets its own session.
      const options = { ...prepared, ...guard, lock, variables, sharedSession: null, warn, inform: warn }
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
      if (end.code !== 0) throw new Error(`exit code ${end.code}`)
      return 'done'
    }
    if (end.hasSurvivors)
      this.#fail(new Failure('lost', `${printable(lock.name)} was lost, but its command could not be stopped`))
    else
      warn(`${supervised.isKilled ? 'killed with SIGKILL' : 'stopped'}, because ${printable(this.#whyStopped(lock))}`)
    lock.signal.throwIfAborted()
    return 'expiring'
  }

  /** Prints an error of the work or the client. A service manager sees only exit codes, so a denial ends this process. */
  report(error: unknown, subject: string | null): void {
    const category = categoryOf(error)
    if (category === 'denied' || category === 'invalid') this.#fail(error)
    else this.#options.output.remark(printable(`${subject === null ? '' : `${subject}: `}${describeFailure(error)}`))
  }

  /** Waits for a termination signal, a fatal error or the end of the service, stops it, and returns the exit code. */
  async serve(service: { stop(): Promise<void> }, ended: Promise<void>): Promise<number> {
    const { signals, output } = this.#options
    using _zombies = warnOfZombies((message) => output.remark(message))
    if (!signals.ended.aborted) await Promise.race([once(signals.ended, 'abort'), ended])
    await service.stop()
    if (this.#fatal !== null) throw this.#fatal
    return signals.code ?? 0
  }

  #whyStopped({ signal }: ClientLock): string {
    if (!signal.aborted) return 'its lock was not renewed in time, or is about to reach --max-hold'
    const isShutdown = categoryOf(signal.reason) === 'canceled' && this.#options.signals.ended.aborted
    return isShutdown ? 'holdfast is shutting down' : describeFailure(signal.reason)
  }

  #fail(error: unknown): void {
    this.#fatal ??= error
    this.#options.signals.end(null)
  }

  /** A termination signal stops the commands through their locks, so that each gets SIGTERM and its grace period. */
  #handle(signal: NodeJS.Signals): void {
    const { signals } = this.#options
    if (signals.isTermination(signal)) signals.end(signal)
    else if (signal === 'SIGTSTP') process.kill(process.pid, 'SIGSTOP')
    else for (const command of this.#running) command.deliver(signal)
  }
}
