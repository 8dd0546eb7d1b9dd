// Decides which processes of a command get a signal that asks a server to reload or to reopen its logs. By default such a
// signal ends a process, so a command that handles it must not lose the workers that do not.
import { constants } from 'node:os'
import type { Member } from './process-tree.ts'

/**
 * The reload signals. Some runtimes catch one in every program: Go, Java, Ruby and bash with an EXIT trap catch SIGHUP
 * only to exit, and Node.js catches SIGUSR1 to open its debugger. /proc does not tell such a handler from the program's
 * own. But those runtimes also catch the fault signal beside it, which programs rarely do.
 */
const faultSignals: Partial<Record<NodeJS.Signals, NodeJS.Signals>> = {
  SIGHUP: 'SIGILL',
  SIGUSR1: 'SIGSEGV',
  SIGUSR2: 'SIGILL',
}

export interface Reload {
  readonly recipients: readonly Member[]
  /** The processes that may handle the signal, but may also be harmed by it. They do not get it. */
  readonly doubtful: readonly Member[]
}

/** Returns null unless the signal is a reload signal that the main process handles, or may handle. */
export function planReload(signal: NodeJS.Signals, members: readonly Member[], mainPid: number): Reload | null {
  const fault = faultSignals[signal]
  const candidates = members.filter((member) => member.isHidden || catches(member, signal))
  if (fault === undefined || !candidates.some(({ pid }) => pid === mainPid)) return null
  const doubtful = candidates.filter((member) => member.pid !== mainPid && (member.isHidden || catches(member, fault)))
  return { recipients: candidates.filter((member) => !doubtful.includes(member)), doubtful }
}

export function catches({ caughtSignals }: Member, signal: NodeJS.Signals): boolean {
  return (caughtSignals & (1 << (constants.signals[signal] - 1))) !== 0
}
