// Handles the signals sent to `holdfast`. Before a command runs, a termination signal aborts the wait for the lock.
// Afterwards every signal is forwarded to the command. The handler never exits this process, which exits when its
// command does.
import { constants } from 'node:os'
import { HoldfastError } from '../../client/types/errors.ts'

export const terminationSignals: readonly NodeJS.Signals[] = ['SIGINT', 'SIGTERM', 'SIGHUP', 'SIGQUIT']
export const forwardedSignals: readonly NodeJS.Signals[] = [...terminationSignals, 'SIGUSR1', 'SIGUSR2', 'SIGWINCH']
const jobControlSignals: readonly NodeJS.Signals[] = ['SIGTSTP', 'SIGCONT']

/** The termination signals that any `SignalHandler` has caught. */
const caught = new Set<NodeJS.Signals>()

export type SignalReceiver = (signal: NodeJS.Signals) => void

export class SignalHandler implements Disposable {
  readonly #ended = new AbortController()
  #first: NodeJS.Signals | null = null
  #receiver: SignalReceiver | null = null
  readonly #listener = (signal: NodeJS.Signals): void => this.#handle(signal)

  readonly #ignoresHangup: boolean

  /** With `ignoresHangup`, SIGHUP is still forwarded, but does not ask this process to stop. */
  constructor({ ignoresHangup = false } = {}) {
    this.#ignoresHangup = ignoresHangup
    for (const signal of [...forwardedSignals, ...jobControlSignals]) process.on(signal, this.#listener)
  }

  isTermination(signal: NodeJS.Signals): boolean {
    return terminationSignals.includes(signal) && !(signal === 'SIGHUP' && this.#ignoresHangup)
  }

  /** Leaves Ctrl-Z and `fg` to the kernel, which stops and resumes the whole process group. */
  restoreJobControl(): void {
    for (const signal of jobControlSignals) process.off(signal, this.#listener)
  }

  /** Aborts at the first termination signal that arrives while no receiver is set. An interrupted run records the reason. */
  get ended(): AbortSignal {
    return this.#ended.signal
  }

  /** The exit code for the termination signal that aborted `ended`, or null if there was none. */
  get code(): number | null {
    return this.#first === null ? null : signalCode(this.#first)
  }

  /** Forwards all later signals to `receiver`. Null stops the forwarding. */
  deliverTo(receiver: SignalReceiver | null): void {
    this.#receiver = receiver
  }

  /** Aborts `ended` as if this signal had arrived with no receiver set. Null means a normal exit without a signal. */
  end(signal: NodeJS.Signals | null): void {
    if (signal !== null) caught.add(signal)
    if (!this.#ended.signal.aborted) this.#first = signal
    this.#ended.abort(new HoldfastError('aborted', signal === null ? 'holdfast is exiting' : `stopped by ${signal}`))
  }

  [Symbol.dispose](): void {
    for (const signal of [...forwardedSignals, ...jobControlSignals]) process.off(signal, this.#listener)
  }

  #handle(signal: NodeJS.Signals): void {
    if (this.isTermination(signal)) caught.add(signal)
    if (this.#receiver !== null) return this.#receiver(signal)
    if (signal === 'SIGTSTP') process.kill(process.pid, 'SIGSTOP')
    if (this.isTermination(signal)) this.end(signal)
  }
}

/** Returns the caught signal that the exit code stands for, except for SIGQUIT, which would dump core. */
export function signalToRaise(exitCode: number): NodeJS.Signals | null {
  return [...caught].find((signal) => signalCode(signal) === exitCode && signal !== 'SIGQUIT') ?? null
}

/**
 * Ends this process by the caught signal that its exit code stands for, if there is one. A shell reports 128 + n either
 * way, but bash continues a script after Ctrl-C unless its child died of SIGINT.
 */
export function raiseCaughtSignal(exitCode: number): void {
  const signal = signalToRaise(exitCode)
  if (signal === null) return
  process.removeAllListeners(signal)
  process.kill(process.pid, signal)
}

/** Returns the exit code that shells report for a process terminated by this signal. */
export function signalCode(signal: NodeJS.Signals | number): number {
  return 128 + (typeof signal === 'number' ? signal : constants.signals[signal])
}
