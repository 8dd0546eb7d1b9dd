// The watchdog process, connected to `holdfast run` by a pipe. It kills the command immediately if `run` dies without
// sending `done`, and at the deadline if `run` is suspended or too slow to do so itself. It has its own session, so
// signals from the terminal or to the process group of `run` do not reach it. If both processes are killed, the command
// keeps running, and only the lock's expiry and the fencing token protect the resource.
//
// `run` polls /proc for the command's processes, and the clock for a suspension of the machine. The watchdog polls only
// while `run` is silent and after the command's exit, because a host may have a hundred idle watchdogs.
import { elapsedMs, systemClock } from '../../client/runtime/clock.ts'
import { dueAction, remainingOf } from './deadline.ts'
import type { Deadline } from './deadline.ts'
import { ProcessTree, scanEveryMs, trackEveryMs, watchdogTitle } from './process-tree.ts'
import { killReport, readMessage, signalReport, victimReport } from './watchdog-messages.ts'
import type { WatchdogMessage } from './watchdog-messages.ts'

/**
 * How long to keep sending SIGKILL. A process that survives this long is blocked in the kernel on a disk or network
 * file system, and dies when that call returns.
 */
const killingMaxMs = 60_000
/** The interval between scans for a command that may still be starting. */
const startingScanMs = 100
/** `run` sends a ping twice in this time, unless it is suspended or hangs. */
const silenceMs = 1000

let tree: ProcessTree | null = null
/** The time at which to kill the command. Null before the command starts and after it has been killed. */
let deadline: Deadline | null = null
/** `run` sends the first deadline, then spawns the command, then sends its pid. */
let command: 'not started' | 'starting' | 'started' | 'reaped' = 'not started'
let isRunGone = false
let isKilling = false
let hasReportedVictims = false
let timer: NodeJS.Timeout | null = null
/** Null while the polling is left to `run`. */
let tracking: NodeJS.Timeout | null = null
let unread = ''
const silence = setTimeout(startPolling, silenceMs).unref()

process.title = watchdogTitle
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP', 'SIGQUIT'] as const)
  process.on(signal, () => process.stdout.write(signalReport))
for (const signal of ['SIGUSR1', 'SIGUSR2', 'SIGPIPE', 'SIGTSTP'] as const) process.on(signal, () => {})
process.stdin.setEncoding('utf8')
process.stdin.on('data', read)
process.stdin.on('end', endOfPipe)
process.stdin.on('error', endOfPipe)
process.stdout.on('error', () => {})
process.stdout.write('ready\n')

function read(text: string | Buffer): void {
  const lines = `${unread}${text.toString()}`.split('\n')
  unread = lines.pop() ?? ''
  for (const line of lines) {
    const message = readMessage(line)
    if (message !== null) handle(message)
  }
  if (command !== 'reaped') stopPolling()
  checkDeadline()
}

function startPolling(): void {
  if (tracking !== null || command === 'not started') return
  tracking = setInterval(() => tree?.track(), trackEveryMs)
  setImmediate(checkDeadline)
  tree?.track()
}

function stopPolling(): void {
  if (tracking !== null) clearInterval(tracking)
  tracking = null
  silence.refresh()
}

function handle(message: WatchdogMessage): void {
  switch (message.kind) {
    case 'mark':
      tree = new ProcessTree(message.mark)
      return
    case 'leader':
      command = 'started'
      tree?.started(message.leader)
      return
    case 'tracked':
      tree?.adopt(message.processes)
      return
    case 'disowned':
      tree?.disown(message.processes)
      return
    case 'reaped':
      command = 'reaped'
      tree?.leaderReaped()
      startPolling()
      return
    case 'deadline':
      if (command === 'not started') command = 'starting'
      deadline = message
      return
    case 'ping':
      process.stdout.write('pong\n')
      return
    case 'done':
      tree = null
      // Node.js handles signals after I/O, and one that has already arrived must still be reported.
      setImmediate(() => process.exit(0))
  }
}

function endOfPipe(): void {
  if (tree === null) return
  isRunGone = true
  kill()
}

function checkDeadline(): void {
  if (timer !== null) clearTimeout(timer)
  if (deadline === null) return
  const remainingMs = remainingOf(deadline, systemClock.now())
  const due = dueAction({ remainingMs, graceMs: 0, isTerminated: false })
  if (due.kind === 'check_again') {
    // Timers fire before I/O is polled. Use `setImmediate`, so that a later deadline waiting in the pipe is read first.
    timer = setTimeout(() => setImmediate(checkDeadline), tracking === null ? remainingMs : due.afterMs)
    return
  }
  // The deadline has passed. When `run` resumes, it will find the command dead and exit.
  deadline = null
  process.stdout.write(killReport)
  kill()
}

/** Sends SIGKILL repeatedly until all processes of the command are gone. */
function kill(): void {
  if (isKilling) return
  isKilling = true
  const since = systemClock.now()
  const again = (): void => {
    const victims = tree?.kill() ?? []
    if (victims.length > 0 && !hasReportedVictims) {
      hasReportedVictims = true
      process.stdout.write(victimReport)
    }
    // Once `run` is gone, init reaps the command, and its pid may be reused.
    if (isRunGone) tree?.leaderReaped()
    const isTooLong = elapsedMs({ from: since, to: systemClock.now() }) > killingMaxMs
    // A process that is still being spawned has no mark yet, and loading its binary from a slow disk can take long.
    const isGone = tree === null || (tree.isGone && command !== 'starting')
    if (!isGone && !isTooLong) {
      setTimeout(again, tree?.isGone === true ? startingScanMs : scanEveryMs)
      return
    }
    isKilling = false
    if (isRunGone) process.exit(0)
  }
  again()
}
