// Spawns a supervised command, in the session that suits it.
//
// Without a terminal, the command gets its own session and process group, which one system call can kill. But a new
// session has no /dev/tty for password prompts, and no job control. At a terminal, the command therefore stays in the
// process group of `run`, as under flock(1). Its processes then need another mark that, like a session id, survives
// `env -i` and the exit of their parent. That mark is the soft limit RLIMIT_LOCKS, which every child inherits and Linux
// does not enforce. Where prlimit(1) cannot set it, the command gets its own session at a terminal too.
import { findCommand } from './find-command.ts'
import { inheritedStdio, isUnderNohup } from './inheritance.ts'
import { markAsLimit } from './process-tree.ts'
import type { Leader } from './process-tree.ts'
import { ProcFs } from './procfs.ts'
import { withOriginalBytes } from './raw-arguments.ts'
import type { Spawned, Spawner } from './spawner.ts'

export interface LaunchOptions {
  readonly command: readonly string[]
  readonly mark: string
  /** The result of `terminalSession`. */
  readonly sharedSession: number | null
  readonly spawn: Spawner
}

/** Returns the session of this process if it has a terminal that a command can share, or else null. */
export function terminalSession(): number | null {
  const processes = ProcFs.ofThisSystem()
  const self = processes?.read(process.pid)
  const canShare = self?.hasTerminal === true && processes?.lockLimitOf(self.pid)?.hard === 'unlimited'
  return canShare && wrapper('prlimit').length > 0 ? self.session : null
}

export function launch({ command, mark, sharedSession, spawn }: LaunchOptions, env: NodeJS.ProcessEnv): Spawned {
  const prlimit = sharedSession === null ? [] : wrapper('prlimit', `--locks=${markAsLimit(mark)}:`, '--')
  const [name = '', ...args] = [...prlimit, ...(isUnderNohup ? wrapper('nohup') : []), ...withOriginalBytes(command)]
  return spawn({ name, args, options: { stdio: inheritedStdio, detached: sharedSession === null, env } })
}

/** Describes a process that has just been launched. */
export function leaderOf(pid: number, { sharedSession }: LaunchOptions): Leader {
  return { pid, startedAt: ProcFs.ofThisSystem()?.read(pid)?.startedAt ?? 0, sharedSession }
}

/** Returns the words that start a system program which replaces itself with the command, or none if it is missing. */
function wrapper(name: string, ...args: readonly string[]): readonly string[] {
  const found = findCommand(name, `/usr/bin:/bin:${process.env['PATH'] ?? '/usr/local/bin'}`)
  return found.kind === 'found' ? [found.path, ...args] : []
}
