// Ensures that processes started by a test do not outlive it, even if the test is killed.
import { spawn } from 'node:child_process'
import type { ChildProcess, SpawnOptions } from 'node:child_process'
import type { Socket } from 'node:net'

/** Like `spawn` of Node.js, for a process that is killed when this one is gone. */
export const spawnForTest = ((command: string, ...rest: [string[], object]) => {
  const child = spawn(command, ...rest)
  endWithTest(child)
  return child
}) as typeof spawn

/** Sends `signal` to the child when this process exits. A watcher shell detects the exit when its stdin closes. */
export function endWithTest(child: ChildProcess, signal: 'SIGINT' | 'SIGTERM' | 'SIGKILL' = 'SIGKILL'): void {
  if (child.pid === undefined) return
  const watcher = whenTestIsGone(`kill -${signal.slice('SIG'.length)} ${child.pid}`)
  child.once('exit', () => watcher.kill('SIGKILL'))
}

/** Runs a shell command when this process is gone, however it ended. Killing the returned process prevents that. */
export function whenTestIsGone(command: string, options: Pick<SpawnOptions, 'cwd' | 'env'> = {}): ChildProcess {
  // Use a separate process group, so that a signal to the test's group does not kill the watcher.
  const watcher = spawn('sh', ['-c', `read -r _; ${command}`], {
    ...options,
    stdio: ['pipe', 'ignore', 'ignore'],
    detached: true,
  })
  watcher.unref()
  ;(watcher.stdin as Socket).unref()
  return watcher
}
