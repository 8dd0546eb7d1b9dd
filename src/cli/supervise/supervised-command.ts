// Supervises a child command that runs under a lock.
//
// The command gets SIGTERM one grace period before the lock's deadline, and its whole process tree is killed at the
// deadline. The watchdog enforces this if this process cannot. Processes that the command leaves behind keep the lock
// until they exit. If a loss or a signal stops them instead, their work is incomplete, so the command has not succeeded.
//
// A worker may stop a hundred commands at once, in the thread that renews its locks. Their signals cannot wait, so they
// use the quick methods of the process tree. Each full scan waits for a turn of its own (turns.ts).
import { constants } from 'node:os'
import { setTimeout as sleep } from 'node:timers/promises'
import { categoryOf, clusterOfLock, elapsedMs, isRevocation, systemClock } from '../../client/internal.ts'
import type { ClientLock, Lock } from '../../client/internal.ts'
import { dueAction, remainingOf } from './deadline.ts'
import type { Deadline } from './deadline.ts'
import { durationText } from '../output/durations.ts'
import { printable } from '../output/table.ts'
import { enclosingEnvironment } from '../common/enclosing-runs.ts'
import { GroupSignals } from './group-signals.ts'
import { launch, leaderOf } from './launch.ts'
import type { LaunchOptions } from './launch.ts'
import { environmentWithoutKey, markVariable, ProcessTree, scanEveryMs, sendSignal } from './process-tree.ts'
import type { Leader, Member } from './process-tree.ts'
import { signalCode } from './signals.ts'
import type { Exit } from './spawner.ts'
import { startTracking } from './tracking.ts'
import { awaitTurn } from './turns.ts'
import type { WatchdogLink } from './watchdog-link.ts'

export interface CommandOptions extends LaunchOptions {
  readonly lock: Pick<Lock, 'name' | 'token' | 'signal' | 'remainingMs'> &
    Partial<Pick<ClientLock, 'run' | 'mode' | 'fence' | 'sequence'>> & {
      readonly locks?: readonly Pick<Lock, 'name' | 'token'>[]
    }
  /** Further environment variables for the command. */
  readonly variables?: Readonly<Record<string, string>>
  readonly graceMs: number
  /** How long leftover processes may keep running after the command has exited by itself. */
  readonly lingerMs: number
  /** Replaces `lingerMs` if the command's exit code is not 0. */
  readonly lingerAfterFailureMs?: number | undefined
  /** Whether an agent that the command leaves behind, such as gpg-agent, is neither awaited nor killed. */
  readonly disownsAgents: boolean
  /** A wait for leftover processes is reported after this time. */
  readonly quietLingerMs?: number | undefined
  /** Whether a reload signal also goes to the descendants that handle it, and not only to the main process. */
  readonly forwardsReload: boolean
  readonly warn: (message: string) => void
  /** Reports something that needs no action. Cron mails any output, so this is shown only at a terminal. */
  readonly inform: (message: string) => void
  readonly watchdog: WatchdogLink
}

export type CommandResult =
  /**
   * The command exited by itself. If signal n terminated it, the code is 128 + n. So it is if the command exited with 0,
   * but signal n stopped its leftover processes, and `leftoversStoppedBy` then names that signal.
   */
  | { readonly kind: 'ended'; readonly code: number; readonly leftoversStoppedBy?: NodeJS.Signals }
  /** The lock was lost. The command was terminated, unless it had not started or some processes survived SIGKILL. */
  | { readonly kind: 'lost'; readonly isUnstarted?: true; readonly hasSurvivors?: true }

/** A deadline that moved by less than this is not sent to the watchdog again. */
const sameDeadlineMs = 20
/**
 * How long to wait for killed processes once the lock has ended. One may be blocked on disk I/O in the kernel; after
 * this time it is left to the watchdog.
 */
const killingMaxMs = 10_000
/** Waits for lingering and for killed processes are reported after these times. Cron mails any output. */
const defaultQuietLingerMs = 10_000
const quietKillingMs = 2000
/** A wait that has lasted this long continues with fewer scans. */
const slowWaitMs = 1000
const slowScanEveryMs = 200
const namesMax = 10
/** Servers use these signals to reload or to reopen their logs. By default, they end a process. */
const reloadSignals: readonly NodeJS.Signals[] = ['SIGHUP', 'SIGUSR1', 'SIGUSR2']

/** Starts the command, and resolves before any signal handler can run. Rejects if it cannot be spawned. */
export async function startSupervised(options: CommandOptions): Promise<SupervisedCommand> {
  const { watchdog } = options
  watchdog.sendDeadline(deadlineOf(options))
  const spawned = launch(options, environmentFor(options))
  if (spawned.pid === null) throw await spawned.error
  const leader = leaderOf(spawned.pid, options)
  // Send the pid before any await, so that the watchdog can find the command if this process is killed now.
  watchdog.sendLeader(leader)
  return new SupervisedCommand(options, leader, spawned.onExit)
}

export class SupervisedCommand {
  readonly #options: CommandOptions
  readonly #leader: Leader
  readonly #tree: ProcessTree
  /** Null if the command has its own process group. */
  readonly #groupSignals: GroupSignals | null
  /** Resolves when the command has exited or has been sent SIGKILL, which it may survive. */
  readonly #exit: Promise<void>
  /** The pids that have been asked to stop. Many programs skip their cleanup when they are asked twice. */
  readonly #stopping = new Set<number>()
  /** How the main process has ended. Null while it runs. */
  #status: Exit | null = null
  #timer: NodeJS.Timeout | null = null
  /** The last deadline sent to the watchdog. */
  #lastSent: Deadline | null = null
  /**
   * The deadline at the time the command got SIGTERM, because the lock was revoked or not renewed. Later renewals do
   * not extend it.
   */
  #finalDeadline: Deadline | null = null
  #isKilled = false
  /** Whether the command seems to have left nothing to kill. Its deadline can still pass while `#exitScan` waits. */
  #hasEndedInTime = false
  /** The first signal that has asked this process not to wait for leftover processes. */
  #interruption: NodeJS.Signals | null = null
  #isPastExit = false
  /** Whether the first scan after the command's exit found that processes may remain. */
  #hadLeftovers = false
  /** Whether leftover processes have been sent a signal to stop them. */
  #hasStoppedLeftovers = false
  #resolveExit: () => void = () => {}
  /** The first scan after the exit of the main process. Null until that exit. */
  #exitScan: Promise<void> | null = null

  constructor(options: CommandOptions, leader: Leader, onExit: (listener: (exit: Exit) => void) => void) {
    this.#options = options
    this.#leader = leader
    this.#tree = new ProcessTree(options.mark)
    this.#tree.started(leader)
    this.#groupSignals = leader.sharedSession === null ? null : new GroupSignals(this.#forward)
    this.#exit = new Promise((resolve) => (this.#resolveExit = resolve))
    onExit((status) => {
      this.#status = status
      this.#exitScan = this.#scanAfterExit()
      this.#resolveExit()
    })
    options.lock.signal.addEventListener('abort', this.#check)
    this.#check()
  }

  /** Whether a signal that arrives now was sent after the command's exit. Its descendants may still be running. */
  get isPastExit(): boolean {
    return this.#isPastExit
  }

  /** Whether the command is being stopped because the lock is being lost. */
  get isLosingLock(): boolean {
    return this.#finalDeadline !== null || this.#isKilled
  }

  /** Whether the command was still running at its deadline, or at the end of its grace period. */
  get isKilled(): boolean {
    return this.#isKilled && !this.#hasEndedInTime
  }

  /** The exit code of the main process. Null while it runs, or if a signal ended it. */
  get exitCode(): number | null {
    return this.#status?.code ?? null
  }

  /** Resolves when all of the command's processes have exited, or the lock has ended and some cannot be killed. */
  async end(): Promise<CommandResult> {
    using _groupSignals = this.#groupSignals
    await this.#trackUntilExit()
    // A later loss of the lock does not concern the main process, so decide its result now.
    const isLost = this.isLosingLock
    const { exitCode } = this
    const signal = this.#status?.signal ?? null
    // After a suspension, the exit can precede the overdue timer, or follow a renewal that the watchdog got too late.
    const wasKilled = exitCode !== 0 && this.#options.watchdog.hasKilled()
    await this.#groupSignals?.catchUp()
    this.#isPastExit = true
    await this.#exitScan
    const mayLinger = !isLost && signal === null && this.#interruption === null
    const wait = mayLinger ? await this.#linger() : 'ended'
    // A signal to the group may have just reached the leftovers.
    if (this.#hadLeftovers) await this.#groupSignals?.catchUp()
    if (!this.#isGone) await this.#groupSignals?.reported
    await this.#terminateLeftovers()
    await this.#killLeftovers()
    if (this.#timer !== null) clearTimeout(this.#timer)
    this.#options.lock.signal.removeEventListener('abort', this.#check)
    if (!this.#isGone) return { kind: 'lost', hasSurvivors: true }
    this.#options.watchdog.done()
    if (isLost || (await wasKilled)) return this.#lost()
    const code = signal === null ? (exitCode ?? 1) : signalCode(signal)
    // With a limit on lingering, the user has declared that the result does not depend on the remaining processes.
    if (code !== 0 || wait === 'limit reached') return { kind: 'ended', code }
    return await this.#resultOfLeftovers()
  }

  /** The result of a command whose main process has succeeded. */
  async #resultOfLeftovers(): Promise<CommandResult> {
    if (await this.#options.watchdog.hasKilledProcesses()) return this.#lost()
    if (!this.#hasStoppedLeftovers) return { kind: 'ended', code: 0 }
    if (this.isLosingLock || this.#interruption === null) return this.#lost()
    return { kind: 'ended', code: signalCode(this.#interruption), leftoversStoppedBy: this.#interruption }
  }

  #lost(): CommandResult {
    if (this.#tree.mayBeIncomplete)
      this.#options.warn(
        '/proc hid a process of the command, whose children may still be running. To stop them too, use `setsid --wait holdfast ...`',
      )
    return { kind: 'lost' }
  }

  /** Delivers a signal that asks this process to stop. */
  interrupt(signal: NodeJS.Signals): void {
    // A command may handle Ctrl-C or SIGHUP and carry on, as a REPL or a server does. Its later exit is then a normal one.
    if (signal === 'SIGTERM' || this.#isPastExit) this.#interruption ??= signal
    // The leftovers may have got the signal too, and ended before this process could see them again.
    if (this.#isPastExit) this.#hasStoppedLeftovers ||= this.#hadLeftovers || this.#tree.quickScan().length > 0
    this.deliver(signal)
  }

  deliver(signal: NodeJS.Signals): void {
    if (this.#groupSignals !== null) {
      this.#tree.track()
      this.#groupSignals.examine(signal)
    } else if (signal === 'SIGTSTP') {
      // SIGTSTP has no effect on an orphaned process group, so stop the command with SIGSTOP. It resumes when this
      // process does. The lock is not renewed meanwhile, and the watchdog kills the command at the deadline.
      this.#tree.signal(this.#tree.scan(), 'SIGSTOP')
      process.kill(process.pid, 'SIGSTOP')
    } else if (signal === 'SIGCONT') this.#tree.signal(this.#tree.scan(), signal)
    else this.#forward(signal, false)
  }

  async #trackUntilExit(): Promise<void> {
    using _tracking = startTracking((snapshot) => this.#options.watchdog.sendTracked(this.#tree.track(snapshot)))
    await this.#exit
  }

  async #scanAfterExit(): Promise<void> {
    const isGroupEmpty = !sendSignal(-this.#leader.pid, 0)
    this.#hasEndedInTime = isGroupEmpty && !this.#isKilled && this.#status?.signal !== constants.signals.SIGKILL
    await awaitTurn()
    this.#tree.leaderReaped()
    this.#hadLeftovers = !this.#tree.isGone
    this.#hasEndedInTime &&= this.#tree.isGone
    // The watchdog would repeat the scan.
    if (this.#hadLeftovers) this.#options.watchdog.sendReaped()
    else this.#options.watchdog.done()
  }

  get #hasExited(): boolean {
    return this.#status !== null
  }

  get #isGone(): boolean {
    return this.#hasExited && this.#tree.isGone
  }

  /** Sends a signal to the command's process group, except for the processes that already have it. */
  readonly #forward = (signal: NodeJS.Signals, hasReachedGroup: boolean): void => {
    const shared = this.#groupSignals?.group
    const all = this.#tree.scan().filter(({ group }) => group === shared || group === this.#leader.pid)
    for (const member of all)
      if (signal === 'SIGTERM' || (signal === 'SIGINT' && catches(member, signal))) this.#stopping.add(member.pid)
    const due = all.filter((member) => member.group !== shared || !(hasReachedGroup || this.#tree.isNested(member)))
    const main = due.find(({ pid }) => pid === this.#leader.pid)
    const survivesReload = main === undefined ? this.#hasExited && this.#interruption === null : mayCatch(main, signal)
    if (reloadSignals.includes(signal) && survivesReload) this.#reload(main, due, signal)
    else this.#tree.signal(due, signal)
  }

  /**
   * A handler in a descendant may reload, or may clean up and exit, and nothing tells which. Killing work is worse than
   * missing a reload, so only the main process gets the signal unless the user asks for more. After that process
   * has exited, the same holds for its leftovers.
   */
  #reload(main: Member | undefined, members: readonly Member[], signal: NodeJS.Signals): void {
    const { forwardsReload, warn } = this.#options
    const others = members.filter((member) => member !== main && mayCatch(member, signal))
    const forwarded = others.filter((member) => forwardsReload && catches(member, signal))
    if (main !== undefined) sendSignal(main.pid, signal)
    for (const { pid } of forwarded) sendSignal(pid, signal)
    const withheld = others.filter((member) => !forwarded.includes(member))
    if (withheld.length === 0) return
    const advice = withheld.every(({ isHidden }) => isHidden)
      ? '/proc hides their handlers, so the command must pass the signal on'
      : 'Use --forward-reload if they need it and the command does not pass it on'
    const action = main === undefined ? `did not send ${signal}` : `sent ${signal} to the command, but not`
    warn(`${action} to these processes, which it might end: ${namesOf(withheld)}. ${advice}`)
  }

  readonly #check = (): void => {
    if (this.#timer !== null) clearTimeout(this.#timer)
    if (this.#isKilled) return
    const deadline = this.#deadline()
    this.#sendDeadline(deadline)
    const { graceMs } = this.#options
    const due = dueAction({ remainingMs: deadline.remainingMs, graceMs, isTerminated: this.#finalDeadline !== null })
    switch (due.kind) {
      case 'kill':
        return this.#kill()
      case 'terminate':
        this.#finalDeadline = deadline
        if (!this.#hasExited) this.#stopping.clear()
        this.#terminate(this.#tree.quickScan())
        return this.#check()
      case 'check_again':
        this.#timer = setTimeout(this.#check, due.afterMs)
    }
  }

  #kill(): void {
    this.#isKilled = true
    // At a terminal there is only one command, and it has no group of its own that would catch a missed process.
    const killed = this.#groupSignals === null ? this.#tree.quickKill() : this.#tree.kill()
    this.#hasEndedInTime &&= killed.length === 0
    this.#reportStopped(killed, 'SIGKILL')
    this.#resolveExit()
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

  /** Sends SIGTERM to the members that are not stopping yet. The children of a stopping process may do its cleanup. */
  #terminate(members: readonly Member[]): void {
    for (const { pid, parent } of members) if (this.#stopping.has(parent)) this.#stopping.add(pid)
    const due = members.filter((member) => !this.#stopping.has(member.pid) && !this.#tree.isNested(member))
    // Signaling whole groups would also reach the processes that are already stopping.
    if (this.#stopping.size === 0) this.#tree.signal(due, 'SIGTERM')
    else for (const { pid } of due) sendSignal(pid, 'SIGTERM')
    // A stopped process does not handle SIGTERM until it is resumed.
    if (due.length > 0) this.#tree.signal(members, 'SIGCONT')
    for (const { pid } of due) this.#stopping.add(pid)
    this.#reportStopped(due, 'SIGTERM')
  }

  /** Lets leftover processes finish under the lock, such as the compressor in `tee >(xz >file)`. */
  async #linger(): Promise<'ended' | 'limit reached'> {
    const { lingerAfterFailureMs = this.#options.lingerMs, quietLingerMs, inform, warn } = this.#options
    const lingerMs = this.exitCode === 0 ? this.#options.lingerMs : lingerAfterFailureMs
    const daemons = this.#tree.disownDaemons()
    if (daemons.length > 0) inform(`the command left daemons that keep running without the lock: ${namesOf(daemons)}`)
    this.#stopping.clear()
    const limit = lingerMs === Infinity ? 'until they exit' : `for up to ${durationText(lingerMs)}`
    const mustStop = (): boolean => this.isLosingLock || this.#interruption !== null
    const mayWait = (waitedMs: number): boolean => {
      if (this.#options.disownsAgents) this.#disownAgents()
      return waitedMs < lingerMs && !mustStop()
    }
    await this.#waitWhile(mayWait, {
      afterMs: quietLingerMs ?? defaultQuietLingerMs,
      report: (names) =>
        warn(
          `waiting for leftover processes: ${names}. They keep the lock ${limit}. ` +
            'If their work need not finish, end them in the command, or limit the wait with --linger',
        ),
    })
    return this.#isGone || mustStop() ? 'ended' : 'limit reached'
  }

  #disownAgents(): void {
    const agents = this.#tree.disownAgents()
    if (agents.length === 0) return
    this.#options.watchdog.sendDisowned(this.#tree.disowned)
    this.#options.warn(`the command left detached processes that keep running without the lock: ${namesOf(agents)}`)
  }

  #terminateLeftovers(): Promise<void> {
    return this.#waitWhile((waitedMs, members) => {
      if (this.#isKilled) return false
      this.#terminate(members)
      return waitedMs < this.#options.graceMs
    })
  }

  /** Keeps the lock for as long as it can while a process survives SIGKILL, as that of another user does. */
  async #killLeftovers(): Promise<void> {
    const { lock, warn } = this.#options
    if (!this.#isGone && !this.#isKilled) this.#reportStopped(this.#tree.kill(), 'SIGKILL')
    let heldForMs = 0
    await this.#waitWhile(
      (waitedMs, members) => {
        if (members.length > 0) this.#hasStoppedLeftovers = true
        this.#tree.kill()
        if (lock.remainingMs() > 0) heldForMs = waitedMs
        return waitedMs < heldForMs + killingMaxMs
      },
      {
        afterMs: quietKillingMs,
        report: (names) =>
          warn(
            `cannot stop ${names}. The lock is not released early, but it can expire. Stop these processes as their user or as root`,
          ),
      },
    )
  }

  /** Scans until the command is gone or `step` returns false. A slow wait is reported once. */
  async #waitWhile(
    step: (waitedMs: number, members: readonly Member[]) => boolean,
    slow?: { readonly afterMs: number; readonly report: (names: string) => void },
  ): Promise<void> {
    // Usually the scan at the command's exit has already shown that nothing is left.
    if (!this.#isGone) await awaitTurn()
    const from = systemClock.now()
    let isReported = false
    while (!this.#isGone) {
      const members = this.#tree.scan()
      const waitedMs = elapsedMs({ from, to: systemClock.now() })
      if (this.#isGone || !step(waitedMs, members)) return
      // The step may have disowned some.
      const remaining = members.filter((member) => !this.#tree.isDisowned(member))
      if (slow !== undefined && !isReported && waitedMs >= slow.afterMs && remaining.length > 0) {
        isReported = true
        slow.report(namesOf(remaining))
      }
      await sleep(waitedMs >= slowWaitMs && remaining.length > 0 ? slowScanEveryMs : scanEveryMs)
      await awaitTurn()
    }
  }

  /** Records and names the signaled processes, if they are leftovers. */
  #reportStopped(members: readonly Member[], signal: NodeJS.Signals): void {
    if (!this.#hasExited || members.length === 0) return
    this.#hasStoppedLeftovers = true
    this.#options.warn(`sent ${signal} to leftover processes, whose work may be incomplete: ${namesOf(members)}`)
  }
}

function catches({ caughtSignals }: Member, signal: NodeJS.Signals): boolean {
  return (caughtSignals & (1 << (constants.signals[signal] - 1))) !== 0
}

function mayCatch(member: Member, signal: NodeJS.Signals): boolean {
  return member.isHidden || catches(member, signal)
}

function namesOf(members: readonly Member[]): string {
  const names = members
    .slice(0, namesMax)
    .map(({ name, pid }) => `${printable(name)} (${pid > 0 ? `pid ${pid}` : `in group ${-pid}`})`)
  return `${names.join(', ')}${members.length > namesMax ? ` and ${members.length - namesMax} more` : ''}`
}

/**
 * Returns the command's deadline. A lock that is revoked or being given up is still held, so the command gets its grace
 * period if time remains.
 */
function deadlineOf({ lock, graceMs }: CommandOptions): Deadline {
  // Read the clock before the remaining time, so that a delay between the two reads can only make the deadline earlier.
  const at = systemClock.now()
  if (!lock.signal.aborted) return { at, remainingMs: lock.remainingMs() }
  const isStillHeld = isRevocation(lock.signal.reason) || categoryOf(lock.signal.reason) === 'canceled'
  return { at, remainingMs: isStillHeld ? Math.min(graceMs, lock.remainingMs()) : 0 }
}

/** Builds the command's environment. HOLDFAST_DEADLINE_MS uses the clock of /proc/uptime where that exists. */
function environmentFor(options: CommandOptions): NodeJS.ProcessEnv {
  const { lock, mark } = options
  const { at, remainingMs } = deadlineOf(options)
  const outer = process.env[markVariable]
  const { mode, fence = null } = lock
  return {
    ...environmentWithoutKey(),
    ...enclosingEnvironment(lock.locks ?? [lock], clusterOfLock(lock.locks?.[0] ?? lock)),
    ...options.variables,
    HOLDFAST_LOCK: lock.name,
    HOLDFAST_TOKEN: String(lock.token),
    // An undefined value also removes the variable if it was inherited from an enclosing `holdfast run`.
    HOLDFAST_TOKENS: lock.locks?.map(({ token }) => token).join(' '),
    HOLDFAST_SEQUENCE: lock.sequence?.toString(),
    // The same value that `readingToken` in src/guard computes.
    HOLDFAST_READING_TOKEN: mode === 'shared' && fence !== null ? String(fence + 1) : undefined,
    HOLDFAST_ONCE: lock.run?.name,
    HOLDFAST_ATTEMPT: lock.run?.attempt.toString(),
    HOLDFAST_DEADLINE_MS: String(Math.floor((at.sinceBootMs ?? at.monotonicMs) + remainingMs)),
    [markVariable]: outer === undefined ? mark : `${outer}:${mark}`,
  }
}
