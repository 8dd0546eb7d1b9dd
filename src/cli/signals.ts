// Handles the signals that `holdfast` gets. Until a command runs, a signal that means "end" ends the wait for the lock.
// After that, every signal goes to the command, which decides what it means. Nothing here ends this process: it ends
// when its command does.
import { constants } from 'node:os'

export const endingSignals: readonly NodeJS.Signals[] = ['SIGINT', 'SIGTERM', 'SIGHUP', 'SIGQUIT']
const others: readonly NodeJS.Signals[] = ['SIGUSR1', 'SIGUSR2', 'SIGWINCH', 'SIGTSTP', 'SIGCONT']

export type SignalReceiver = (signal: NodeJS.Signals) => void

export class SignalHandler implements Disposable {
  readonly #ended = new AbortController()
  #first: NodeJS.Signals | null = null
  #receiver: SignalReceiver | null = null
  readonly #listener = (signal: NodeJS.Signals): void => this.#handle(signal)

  constructor() {
    for (const signal of [...endingSignals, ...others]) process.on(signal, this.#listener)
  }

  /** Aborts at the first signal that means "end" and that no receiver got. */
  get ended(): AbortSignal {
    return this.#ended.signal
  }

  /** The exit code for that signal; null if there was none. */
  get code(): number | null {
    return this.#first === null ? null : signalCode(this.#first)
  }

  /** From now on `receiver` gets all signals. Null ends that. */
  deliverTo(receiver: SignalReceiver | null): void {
    this.#receiver = receiver
  }

  /** Acts as if this signal had come and there were no receiver. Null is a normal end, without a signal. */
  end(signal: NodeJS.Signals | null): void {
    if (!this.#ended.signal.aborted) this.#first = signal
    this.#ended.abort()
  }

  [Symbol.dispose](): void {
    for (const signal of [...endingSignals, ...others]) process.off(signal, this.#listener)
  }

  #handle(signal: NodeJS.Signals): void {
    if (this.#receiver !== null) return this.#receiver(signal)
    if (signal === 'SIGTSTP') process.kill(process.pid, 'SIGSTOP')
    if (endingSignals.includes(signal)) this.end(signal)
  }
}

/** The exit code that shells use for the end by a signal. */
export function signalCode(signal: NodeJS.Signals): number {
  return 128 + constants.signals[signal]
}
