// Signals the processes of a replica.
import { childrenOf } from '../../support/processes/command-line.ts'
import type { RunningProcess } from '../../support/processes/command-line.ts'

/** Without a gap, the kernel would merge the signals. */
const forwardingMs = 50

/** Delivers one stop twice, as a launcher such as `uv run` does when its whole process group is signaled. */
export function signalTwice(...processes: readonly RunningProcess[]): void {
  for (const each of processes) each.signal('SIGTERM')
  // Other work could delay a timer until the CLI takes the repeat for a second stop.
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, forwardingMs)
  for (const each of processes) each.signal('SIGTERM')
}

/** Stops processes and all their descendants, like a paused virtual machine. Returns a function that signals them all. */
export function freeze(processes: readonly RunningProcess[]): (signal: 'SIGCONT' | 'SIGKILL') => void {
  const frozen: number[] = []
  // A stopped parent can neither start a child nor reap one, so its list of children stays valid.
  for (let pids = processes.filter(({ hasEnded }) => !hasEnded).map(({ pid }) => pid); pids.length > 0;) {
    for (const pid of pids) send(pid, 'SIGSTOP')
    frozen.push(...pids)
    pids = childrenOf(pids)
  }
  return (signal) => {
    for (const pid of frozen.toReversed()) send(pid, signal)
  }
}

function send(pid: number, signal: NodeJS.Signals): void {
  try {
    process.kill(pid, signal)
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ESRCH') throw error
  }
}
