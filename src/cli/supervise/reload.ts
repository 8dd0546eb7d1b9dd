// Decides which processes of a command get a signal that asks a server to reload or to reopen its logs. By default such a
// signal ends a process, so a command that handles it must not lose the workers that do not.
//
// A program that handles the signal decides itself which of its children get it. A shell cannot, because it runs no trap
// until its foreground command has ended. So the signal also goes to the programs that a wrapper script runs in the
// foreground. Those share the script's stdin. A shell gives /dev/null to a program in the background, and its trap can
// signal that program itself.
import { constants } from 'node:os'
import type { Member } from './process-tree.ts'

/**
 * The reload signals. Some programs catch one only to clean up and exit, as gzip, git, Go, Java and Ruby do with SIGHUP,
 * and Node.js catches SIGUSR1 to open its debugger. /proc does not tell such a handler from one that reloads. But those
 * programs also catch one of the fatal signals that are listed here, which a server has no reason to do.
 */
const fatalSignals: Partial<Record<NodeJS.Signals, readonly NodeJS.Signals[]>> = {
  SIGHUP: ['SIGILL', 'SIGPIPE', 'SIGXCPU'],
  SIGUSR1: ['SIGILL', 'SIGPIPE', 'SIGXCPU', 'SIGSEGV'],
  SIGUSR2: ['SIGILL', 'SIGPIPE', 'SIGXCPU'],
}

/** These also catch the signals only to exit, but catch none of the fatal ones. */
const exitingPrograms = new Set(['rsync', 'ssh'])

/** zsh is missing, because its background programs can share its stdin too. */
const shells = new Set(['sh', 'ash', 'bash', 'busybox', 'dash', 'ksh', 'ksh93', 'mksh'])

export interface CommandProcesses {
  readonly members: readonly Member[]
  readonly mainPid: number
  /** Returns the file name of a process's executable, or null if it cannot be read. */
  executableOf(pid: number): string | null
  /** Returns a value that is equal for processes that share their stdin, or null if it cannot be read. */
  stdinOf(pid: number): string | null
}

export interface Reload {
  readonly recipients: readonly Member[]
  /** The processes that may handle the signal, but may also be harmed by it. They do not get it. */
  readonly doubtful: readonly Member[]
}

/** Returns null unless the signal is a reload signal that the main process handles, or may handle. */
export function planReload(signal: NodeJS.Signals, command: CommandProcesses): Reload | null {
  const fatal = fatalSignals[signal]
  const mayHandle = (member: Member): boolean => member.isHidden || catches(member, signal)
  const main = command.members.find(({ pid }) => pid === command.mainPid)
  if (fatal === undefined || main === undefined || !mayHandle(main)) return null
  const wrapped = startedByShell(main, command).filter(mayHandle)
  const mayBeHarmed = (member: Member): boolean =>
    member.isHidden ||
    fatal.some((other) => catches(member, other)) ||
    exitingPrograms.has(command.executableOf(member.pid) ?? '')
  const stdin = command.stdinOf(main.pid)
  const foreground = wrapped.filter((member) => !mayBeHarmed(member) && command.stdinOf(member.pid) === stdin)
  return { recipients: [main, ...foreground], doubtful: wrapped.filter(mayBeHarmed) }
}

/** Returns the children of a shell, and those of the shells among them. Any other program has none. */
function startedByShell({ pid }: Member, command: CommandProcesses): readonly Member[] {
  if (!shells.has(command.executableOf(pid) ?? '')) return []
  const children = command.members.filter(({ parent }) => parent === pid)
  return children.flatMap((child) => [child, ...startedByShell(child, command)])
}

export function catches({ caughtSignals }: Member, signal: NodeJS.Signals): boolean {
  return (caughtSignals & (1 << (constants.signals[signal] - 1))) !== 0
}
