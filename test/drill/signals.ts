// Delivers one stop twice, as a launcher such as `uv run` does when its whole process group is signaled.
import type { RunningProcess } from '../support/processes/command-line.ts'

/** Without a gap, the kernel would merge the signals. */
const forwardingMs = 50

export function signalTwice(...processes: readonly RunningProcess[]): void {
  for (const each of processes) each.signal('SIGTERM')
  // Other work could delay a timer until the CLI takes the repeat for a second stop.
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, forwardingMs)
  for (const each of processes) each.signal('SIGTERM')
}
