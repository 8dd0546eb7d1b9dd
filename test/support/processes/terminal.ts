// Runs a program on a pseudo-terminal. script(1) cannot do this under stalls, because it stops itself when it learns that
// its child was stopped.
import type { ChildProcessWithoutNullStreams, SpawnOptionsWithoutStdio } from 'node:child_process'
import { existsSync } from 'node:fs'
import { spawnForTest } from './end-with-test.ts'

/** The one on the PATH may be the shim of a version manager, which takes far longer to start. */
const python = existsSync('/usr/bin/python3') ? '/usr/bin/python3' : 'python3'
const relay = `
import os, pty, signal, sys
# Python ignores these signals, and the program would inherit that.
for number in signal.SIGPIPE, signal.SIGXFSZ: signal.signal(number, signal.SIG_DFL)
code = os.waitstatus_to_exitcode(pty.spawn(sys.argv[1:]))
sys.exit(code if code >= 0 else 128 - code)`

/** The returned process relays keystrokes and output. It exits with the program's code, or 128 + n after signal n. */
export function spawnOnTerminal(
  words: readonly string[],
  options: SpawnOptionsWithoutStdio,
): ChildProcessWithoutNullStreams {
  return spawnForTest(python, ['-I', '-S', '-c', relay, ...words], options)
}
