// Starts the watchdog process and sends it messages over a pipe. If the watchdog dies early or stops responding, a new
// one is started and the messages are replayed, so the command is unguarded only until then.
import type { ChildProcess } from 'node:child_process'
import { finished } from 'node:stream/promises'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { backoffMs } from '../../client/runtime/backoff.ts'
import { monitorLiveness } from '../../client/runtime/liveness.ts'
import { isSystemError } from '../output/output.ts'
import type { Deadline } from './deadline.ts'
import type { Leader, TrackedProcess } from './process-tree.ts'
import { killReport, signalReport, victimReport, writeMessage } from './watchdog-messages.ts'
import type { WatchdogMessage } from './watchdog-messages.ts'
import { takeWatchdog } from './watchdog-process.ts'

const restartBackoff = { firstMs: 200, maxMs: 5000 }
/** Bounds the wait for the last output of a watchdog that hangs. */
const exitMaxMs = 2000

/** The watchdog cannot start because its program or Node.js is missing or damaged, and not for lack of resources. */
export class BrokenInstallationError extends Error {}

export class WatchdogLink {
  readonly #sent = new Map<WatchdogMessage['kind'], WatchdogMessage>()
  readonly #warn: (message: string) => void
  #process: ChildProcess
  #replacements = 0
  #isDone = false
  #hasKilled = false
  #hasKilledProcesses = false
  #wasSignaled = false

  private constructor(mark: string, warn: (message: string) => void) {
    this.#warn = warn
    this.#sent.set('mark', { kind: 'mark', mark })
    this.#process = this.#start()
  }

  /** Resolves when the watchdog is listening. Rejects if it cannot be started. `warn` reports each replacement. */
  static async start(mark: string, warn: (message: string) => void): Promise<WatchdogLink> {
    const link = new WatchdogLink(mark, warn)
    const started = link.#process
    await new Promise<void>((resolve, reject) => {
      started.once('error', (error) => {
        const isBroken = isSystemError(error, 'ENOENT') || isSystemError(error, 'EACCES')
        reject(isBroken ? new BrokenInstallationError(error.message) : error)
      })
      started.once('exit', (code, signal) => {
        if (signal !== null) reject(new Error(`the watchdog was ended by ${signal} before it was ready`))
        else reject(new BrokenInstallationError(`the watchdog exited with code ${code} before it was ready`))
      })
      started.stdout?.once('data', () => resolve())
    }).catch((error: unknown) => {
      link.done()
      throw error
    })
    return link
  }

  get pid(): number | null {
    return this.#process.pid ?? null
  }

  /** Whether the watchdog has killed the command at a deadline. It writes its report before it sends the signal. */
  async hasKilled(): Promise<boolean> {
    // Only the second turn is certain to follow another poll of the pipe.
    await nextTurn()
    await nextTurn()
    return this.#hasKilled
  }

  /** Like `hasKilled`, but false if all processes had already exited. It may wait for the watchdog's exit, so call `done` first. */
  async hasKilledProcesses(): Promise<boolean> {
    if (await this.hasKilled()) await this.#lastOutput()
    return this.#hasKilledProcesses
  }

  /** Whether the watchdog has received a termination signal. It waits for the watchdog's exit, so call `done` first. */
  async wasSignaled(): Promise<boolean> {
    await this.#lastOutput()
    return this.#wasSignaled
  }

  sendLeader(leader: Leader): void {
    this.#send({ kind: 'leader', leader })
  }

  /** Sends nothing if the processes are the same as last time. */
  sendTracked(processes: readonly TrackedProcess[]): void {
    const message = { kind: 'tracked', processes } as const
    const last = this.#sent.get('tracked')
    if (last === undefined || writeMessage(last) !== writeMessage(message)) this.#send(message)
  }

  sendReaped(): void {
    if (this.#isDone) return
    // The list is no longer updated, so its pids may have been reused by the time of a replay.
    this.#sent.delete('tracked')
    this.#send({ kind: 'reaped' })
  }

  /** `processes` are all that have been disowned so far, because a replacement gets only the last of these messages. */
  sendDisowned(processes: readonly TrackedProcess[]): void {
    this.#send({ kind: 'disowned', processes })
  }

  sendDeadline({ at, remainingMs }: Deadline): void {
    this.#send({ kind: 'deadline', at, remainingMs })
  }

  /** Tells the watchdog to exit, because all processes of the command are gone. */
  done(): void {
    if (this.#isDone) return
    this.#isDone = true
    this.#send({ kind: 'done' })
    this.#process.stdin?.end()
  }

  async #lastOutput(): Promise<void> {
    const { stdout } = this.#process
    if (stdout) await finished(stdout, { writable: false, signal: AbortSignal.timeout(exitMaxMs) }).catch(() => {})
  }

  #send(message: WatchdogMessage): void {
    this.#sent.set(message.kind, message)
    this.#process.stdin?.write(writeMessage(message))
  }

  #start(): ChildProcess {
    const started = takeWatchdog()
    this.#monitor(started)
    // Ignore pipe errors: the `exit` event already reports that the watchdog has died.
    started.stdin.on('error', () => {})
    for (const message of this.#sent.values()) started.stdin.write(writeMessage(message))
    return started
  }

  #monitor(watchdog: ChildProcess): void {
    let responses = 0
    let isReplaced = false
    const replace = (why: string): void => {
      liveness.cancel()
      // A failure can cause two events. A second replacement would get no deadlines, and kill the command.
      if (isReplaced) return
      isReplaced = true
      watchdog.kill('SIGKILL')
      setTimeout(
        () => {
          if (this.#isDone) return
          this.#warn(`the watchdog process ${why}; starting another`)
          this.#process = this.#start()
        },
        backoffMs(restartBackoff, this.#replacements++),
      ).unref()
    }
    const liveness = monitorLiveness({
      replacements: this.#replacements,
      ping: () => watchdog.stdin?.write(writeMessage({ kind: 'ping' })),
      progress: () => responses,
      onSilent: (silentMs) => replace(`has not responded for ${silentMs} ms`),
    })
    watchdog.stdout?.on('data', (output: Buffer) => {
      responses++
      this.#hasKilled ||= output.includes(killReport)
      this.#hasKilledProcesses ||= output.includes(victimReport)
      this.#wasSignaled ||= output.includes(signalReport)
    })
    watchdog.once('error', (error) => replace(`failed (${error.message})`))
    watchdog.once('exit', (code, signal) => replace(`ended (${signal ?? `exit code ${code}`})`))
  }
}
