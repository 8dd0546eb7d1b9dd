// Terminates this process when its parent exits. npx does not forward signals, so killing `npx holdfast ..` would
// otherwise leave the lock held and its command running.
import { existsSync, readFileSync } from 'node:fs'
import { isPid1 } from './pid1.ts'
import { terminationSignals } from './signals.ts'

const pollMs = 250

/** The signals that stop a node. SIGHUP only makes it reload its files. */
export const nodeStopSignals: readonly NodeJS.Signals[] = ['SIGINT', 'SIGTERM']

/** Sends SIGTERM to this process when its parent process has exited, unless one of `stopSignals` came first. */
export function exitWithParent(stopSignals = terminationSignals): void {
  if (isPid1) return
  const parents = ancestorPids()
  const timer = setInterval(() => {
    if (ancestorPids() === parents) return
    clearInterval(timer)
    process.kill(process.pid, 'SIGTERM')
  }, pollMs).unref()
  // Control-C signals the parent and this process alike. Stop polling then: a second signal would abort a graceful
  // shutdown.
  for (const signal of stopSignals) {
    process.on(signal, () => {
      clearInterval(timer)
      if (process.listenerCount(signal) > 1) return
      process.removeAllListeners(signal)
      process.kill(process.pid, signal)
    })
  }
}

/** Like `exitWithParent`, but only if this process was started by npx. */
export function exitWithNpx(stopSignals = terminationSignals): void {
  if (isStartedByNpx()) exitWithParent(stopSignals)
}

export function isStartedByNpx(): boolean {
  // All descendants of npx inherit this variable, so also check that the parent or grandparent is npx.
  return process.env['npm_command'] === 'exec' && ancestorPids().split(' ').some(isNpx)
}

/**
 * Returns the parent's pid and, under npm, the grandparent's: npm starts programs in a shell, which may outlive npm.
 */
function ancestorPids(): string {
  const isInShell = process.env['npm_command'] !== undefined && existsSync('/proc/self/stat')
  return `${process.ppid} ${isInShell ? parentOf(process.ppid) : ''}`
}

function parentOf(pid: number | string): string {
  const stat = read(`/proc/${pid}/stat`)
  // Skip the process name, which is in parentheses and may itself contain spaces and parentheses.
  return stat.slice(stat.lastIndexOf(')') + 2).split(' ')[1] ?? ''
}

function isNpx(pid: string): boolean {
  return /^npm exec .*\bholdfast\b/.test(read(`/proc/${pid}/cmdline`))
}

function read(file: string): string {
  try {
    return readFileSync(file, 'latin1')
  } catch {
    return ''
  }
}
