// Runs a program in a sandbox that leaves nothing behind, however it ends. On Linux it gets its own PID, mount and
// network namespaces: when the first process exits, the kernel kills the others and removes the mounts and networks.
// Where namespaces are not allowed, it runs in a process group that is killed at the end.
import { spawn, spawnSync } from 'node:child_process'
import type { ChildProcess } from 'node:child_process'

const isRoot = process.getuid?.() === 0
const unshare = [
  ...['unshare', ...(isRoot ? [] : ['--map-root-user'])],
  ...['--fork', '--kill-child', '--pid', '--mount-proc', '--mount', '--net', '--'],
  // `ip` stores namespace names in /run, so mount a private one. The shell remains as PID 1 and adopts orphans.
  ...['sh', '-c', 'mount -t tmpfs tmpfs /run && ip link set lo up && "$@"; exit $?', 'sh'],
]

/** Adds the directories of `ip` and `nft`, which are not in the PATH of ordinary users. */
const env = { ...process.env, PATH: `${process.env['PATH'] ?? ''}:/usr/sbin:/sbin` }

/** The system's error if namespaces cannot be used, otherwise null. */
export function whyNoNamespaces(): string | null {
  const trial = 'ip netns add trial && nsenter --net=/run/netns/trial nft list ruleset'
  const [program, ...args] = [...unshare, 'sh', '-c', trial]
  const { status, error, stderr } = spawnSync(program, args, { encoding: 'utf8', env })
  if (error !== undefined) return error.message
  return status === 0 ? null : stderr.trim().split('\n').at(-1) || `it ended with ${status}`
}

/** Returns the command that runs a Node.js program in its own namespaces. Killing the command ends all of them. */
export function inNamespaces(program: readonly string[]): readonly string[] {
  return [...unshare, process.execPath, ...program]
}

/**
 * Runs a Node.js program and returns its exit code. When it ends or `signal` fires, everything that it started is
 * killed.
 */
export function runInSandbox(
  program: readonly string[],
  { hasNamespaces, signal }: { readonly hasNamespaces: boolean; readonly signal: AbortSignal },
): Promise<number> {
  const [command = '', ...args] = hasNamespaces ? inNamespaces(program) : [process.execPath, ...program]
  // Use a separate process group, so that only this process receives the terminal's signals.
  const child = spawn(command, args, { stdio: ['ignore', 'inherit', 'inherit', 'ipc'], env, detached: true })
  const end = (): void => endGroup(child)
  signal.addEventListener('abort', end)
  process.once('exit', end)
  return new Promise((resolve, reject) => {
    child.once('error', reject)
    child.once('exit', (code) => {
      end()
      process.off('exit', end)
      resolve(code ?? 1)
    })
  })
}

/** Called by the sandboxed program: kills everything in the sandbox if the parent process goes away. */
export function exitWithParent(): void {
  process.once('disconnect', () => process.kill(0, 'SIGKILL'))
}

function endGroup({ pid }: ChildProcess): void {
  try {
    if (pid !== undefined) process.kill(-pid, 'SIGKILL')
  } catch {
    // The group is empty.
  }
}
