// Supervises a child command that runs under a lock. The command has its own session and process group. It inherits the
// terminal's file descriptors but not its job control, so reading from the terminal does not stop it.
//
// The command gets SIGTERM one grace period before the lock's deadline, and its whole process tree is killed at the
// deadline. Processes that it leaves behind on exit are also terminated, so that none runs once the lock is free. The
// watchdog enforces this if this process cannot.
import { spawn } from 'node:child_process'
import type { ChildProcess } from 'node:child_process'
import { isRevocation, systemClock } from '../../client/internal.ts'
import type { ClientLock, Instant, Lock } from '../../client/internal.ts'
import { dueAction, remainingOf } from './deadline.ts'
import type { Deadline } from './deadline.ts'
import { environmentWithoutKey, markVariable, ProcessTree, scanEveryMs, sendSignal } from './process-tree.ts'
import { signalCode } from './signals.ts'
import type { WatchdogLink } from './watchdog-link.ts'

export interface CommandOptions {
  readonly command: readonly string[]
  readonly lock: Pick<Lock, 'name' | 'token' | 'signal' | 'remainingMs'> &
    Partial<Pick<ClientLock, 'run' | 'mode' | 'fence'>> & { readonly tokens?: readonly number[] }
  readonly graceMs: number
  readonly mark: string
  readonly watchdog: WatchdogLink
}

export type CommandResult =
  /** The command exited by itself. If signal n terminated it, the code is 128 + n. */
  | { readonly kind: 'ended'; readonly code: number }
  /** The supervisor terminated the command because the lock was lost. */
  | { readonly kind: 'lost' }

/** A deadline that moved by less than this is not sent to the watchdog again. */
const sameDeadlineMs = 20
/**
 * How long to wait for killed processes to exit. One may be blocked on disk I/O in the kernel; after this time it is
 * left to the watchdog.
 */
const killingMaxMs = 10_000

/** Starts the command. Rejects if it cannot be spawned. */
export async function startSupervised(options: CommandOptions): Promise<SupervisedCommand> {
  const { command, watchdog } = options
  const [name = '', ...args] = command
  watchdog.sendDeadline(deadlineOf(options))
  const child = spawn(name, args, { stdio: 'inherit', detached: true, env: environmentFor(options) })
  // Send the pid before any await, so that the watchdog can find the command if this process is killed now.
  if (child.pid !== undefined) watchdog.sendLeader(child.pid)
  await new Promise((resolve, reject) => {
    child.once('spawn', resolve)
    child.once('error', reject)
  })
  return new SupervisedCommand(options, child)
}

export class SupervisedCommand {
  readonly #options: CommandOptions
  readonly #tree: ProcessTree
  readonly #exit: Promise<CommandResult>
  #timer: NodeJS.Timeout | null = null
  /** The last deadline sent to the watchdog. */
  #lastSent: Deadline | null = null
  /**
   * The deadline at the time the command got SIGTERM, because the lock was revoked or not renewed. Later renewals do
   * not extend it.
   */
  #finalDeadline: Deadline | null = null
  #killedAt: Instant | null = null
  #giveUp: () => void = () => {}
  #hasExited = false

  constructor(options: CommandOptions, child: ChildProcess) {
    this.#options = options
    this.#tree = new ProcessTree(options.mark)
    if (child.pid !== undefined) this.#tree.started(child.pid)
    this.#exit = new Promise((resolve) => {
      child.once('exit', (code, signal) => {
        this.#hasExited = true
        this.#tree.leaderReaped()
        options.watchdog.sendReaped()
        resolve({ kind: 'ended', code: signal === null ? (code ?? 1) : signalCode(signal) })
      })
      this.#giveUp = () => resolve({ kind: 'lost' })
    })
    options.lock.signal.addEventListener('abort', this.#check)
    this.#check()
  }

  /** Whether the command itself has exited. Its descendants may still be running. */
  get hasExited(): boolean {
    return this.#hasExited
  }

  /** Resolves when all of the command's processes have exited, or the remaining ones cannot be killed. */
  async end(): Promise<CommandResult> {
    const end = await this.#exit
    // Decide the result before terminating leftover processes, because the lock may be lost during that cleanup.
    const isLost = this.#finalDeadline !== null || this.#killedAt !== null
    await this.#terminateLeftovers()
    if (this.#timer !== null) clearTimeout(this.#timer)
    this.#options.lock.signal.removeEventListener('abort', this.#check)
    if (this.#tree.isGone) this.#options.watchdog.done()
    return isLost ? { kind: 'lost' } : end
  }

  deliver(signal: NodeJS.Signals): void {
    // Control-Z: SIGTSTP has no effect on an orphaned process group, so stop the command with SIGSTOP. It resumes when
    // this process does. The lock is not renewed meanwhile, and the watchdog kills the command at the deadline.
    if (signal === 'SIGTSTP') {
      this.#tree.signal('SIGSTOP')
      process.kill(process.pid, 'SIGSTOP')
    } else if (signal === 'SIGCONT') this.#tree.signal('SIGCONT')
    else this.#tree.signalGroup(signal)
  }

  readonly #check = (): void => {
    if (this.#timer !== null) clearTimeout(this.#timer)
    if (this.#killedAt !== null) return
    const deadline = this.#deadline()
    this.#sendDeadline(deadline)
    const { graceMs } = this.#options
    const due = dueAction({ remainingMs: deadline.remainingMs, graceMs, isTerminated: this.#finalDeadline !== null })
    switch (due.kind) {
      case 'kill':
        this.#killedAt = deadline.at
        this.#tree.signal('SIGKILL')
        this.#timer = setTimeout(this.#giveUp, killingMaxMs)
        return
      case 'terminate':
        this.#finalDeadline = deadline
        this.#tree.signal('SIGTERM')
        // A stopped process does not handle SIGTERM until it is resumed.
        this.#tree.signal('SIGCONT')
        return this.#check()
      case 'check_again':
        this.#timer = setTimeout(this.#check, due.afterMs)
    }
  }

  #deadline(): Deadline {
    const deadline = deadlineOf(this.#options)
    if (this.#finalDeadline === null) return deadline
    return {
      at: deadline.at,
      remainingMs: Math.min(deadline.remainingMs, remainingOf(this.#finalDeadline, systemClock.now())),
    }
  }

  /** Sends the deadline to the watchdog only if it has changed, after a renewal or the loss of the lock. */
  #sendDeadline(deadline: Deadline): void {
    if (
      this.#lastSent !== null &&
      Math.abs(remainingOf(this.#lastSent, systemClock.now()) - deadline.remainingMs) < sameDeadlineMs
    )
      return
    this.#lastSent = deadline
    this.#options.watchdog.sendDeadline(deadline)
  }

  /**
   * Terminates the processes that the command left behind: SIGTERM, then SIGKILL after the grace period or lock loss.
   */
  async #terminateLeftovers(): Promise<void> {
    const grace = { at: systemClock.now(), remainingMs: this.#options.graceMs }
    const terminated = new Set<number>()
    // Usually the scan at the command's exit has already shown that nothing is left.
    while (!this.#tree.isGone) {
      const left = this.#tree.scan()
      if (this.#tree.isGone) return
      if (
        this.#killedAt !== null &&
        remainingOf({ at: this.#killedAt, remainingMs: killingMaxMs }, systemClock.now()) <= 0
      )
        return
      const mustKill = this.#killedAt !== null || remainingOf(grace, systemClock.now()) <= 0
      if (mustKill) this.#tree.signalFound(left, 'SIGKILL')
      else
        for (const { target } of left) {
          if (terminated.has(target)) continue
          terminated.add(target)
          sendSignal(target, 'SIGTERM')
          sendSignal(target, 'SIGCONT')
        }
      await new Promise((resolve) => setTimeout(resolve, scanEveryMs))
    }
  }
}

/**
 * Returns the command's deadline. A revoked lock is still held, so the command gets its grace period if time remains.
 */
function deadlineOf({ lock, graceMs }: CommandOptions): Deadline {
  // Read the clock before the remaining time, so that a delay between the two reads can only make the deadline earlier.
  const at = systemClock.now()
  if (!lock.signal.aborted) return { at, remainingMs: lock.remainingMs() }
  return { at, remainingMs: isRevocation(lock.signal.reason) ? Math.min(graceMs, lock.remainingMs()) : 0 }
}

/** Builds the command's environment. HOLDFAST_DEADLINE_MS uses the clock of /proc/uptime where that exists. */
function environmentFor(options: CommandOptions): NodeJS.ProcessEnv {
  const { lock, mark } = options
  const { at, remainingMs } = deadlineOf(options)
  const outer = process.env[markVariable]
  const { mode, fence = null } = lock
  return {
    ...environmentWithoutKey(),
    HOLDFAST_LOCK: lock.name,
    HOLDFAST_TOKEN: String(lock.token),
    // An undefined value also removes the variable if it was inherited from an enclosing `holdfast run`.
    HOLDFAST_TOKENS: lock.tokens?.join(' '),
    // The same value that `readingToken` in src/guard computes.
    HOLDFAST_READING_TOKEN: mode === 'shared' && fence !== null ? String(fence + 1) : undefined,
    HOLDFAST_ONCE: lock.run?.name,
    HOLDFAST_ATTEMPT: lock.run?.attempt.toString(),
    HOLDFAST_DEADLINE_MS: String(Math.floor((at.sinceBootMs ?? at.monotonicMs) + remainingMs)),
    [markVariable]: outer === undefined ? mark : `${outer}:${mark}`,
  }
}
