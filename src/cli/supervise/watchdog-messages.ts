// The line-based protocol from `run` to its watchdog. If the pipe closes without a `done` message, `run` was killed.
import type { Instant } from '../../client/internal.ts'
import { isMark } from './process-tree.ts'
import type { Leader, TrackedProcess } from './process-tree.ts'

export type WatchdogMessage =
  /** The mark that every process of the command will have in its environment. */
  | { readonly kind: 'mark'; readonly mark: string }
  /** The command has been spawned. */
  | { readonly kind: 'leader'; readonly leader: Leader }
  /** The processes of the command have changed. */
  | { readonly kind: 'tracked'; readonly processes: readonly TrackedProcess[] }
  /** `run` has reaped the command's main process, so its pid may soon be reused. */
  | { readonly kind: 'reaped' }
  /** These processes no longer belong to the command, and must not be killed. */
  | { readonly kind: 'disowned'; readonly processes: readonly TrackedProcess[] }
  /** At the instant `at`, the lock was guaranteed for another `remainingMs`. Replaces earlier deadlines. */
  | { readonly kind: 'deadline'; readonly at: Instant; readonly remainingMs: number }
  /** Asks for a response, which shows that the watchdog is still reading its messages. */
  | { readonly kind: 'ping' }
  /** All processes of the command have exited. */
  | { readonly kind: 'done' }

/** What the watchdog writes back before it kills the command at a deadline. */
export const killReport = 'killing\n'
/** What the watchdog writes back after that, if any process of the command was still running. */
export const victimReport = 'killed\n'
/** What the watchdog writes back when it receives a termination signal. */
export const signalReport = 'signaled\n'

export function writeMessage(message: WatchdogMessage): string {
  switch (message.kind) {
    case 'mark':
      return `mark ${message.mark}\n`
    case 'leader':
      return `leader ${message.leader.pid} ${message.leader.startedAt} ${message.leader.sharedSession ?? '-'}\n`
    case 'tracked':
    case 'disowned':
      return `${message.kind} ${message.processes.map(writeProcess).join(';')}\n`
    case 'deadline':
      return `deadline ${message.at.monotonicMs} ${message.at.sinceBootMs ?? '-'} ${message.remainingMs}\n`
    case 'reaped':
    case 'ping':
    case 'done':
      return `${message.kind}\n`
  }
}

/** Parses a line without its newline. Returns null if it is not a valid message. */
export function readMessage(line: string): WatchdogMessage | null {
  const [kind, first = '', second = '', third = ''] = line.split(' ')
  if (kind === 'done' || kind === 'reaped' || kind === 'ping') return { kind }
  if (kind === 'mark' && isMark(first)) return { kind, mark: first }
  if (kind === 'leader' && Number(first) > 1 && third !== '') {
    const sharedSession = third === '-' ? null : Number(third)
    return { kind, leader: { pid: Number(first), startedAt: Number(second), sharedSession } }
  }
  if (kind === 'tracked' || kind === 'disowned')
    return { kind, processes: first.split(';').flatMap((text) => readProcess(text) ?? []) }
  if (kind !== 'deadline' || third === '') return null
  const at = { monotonicMs: Number(first), sinceBootMs: second === '-' ? null : Number(second) }
  return { kind, at, remainingMs: Number(third) }
}

function writeProcess({ pid, parent, group, session, startedAt, isHidden }: TrackedProcess): string {
  return [pid, parent, group, session, startedAt, Number(isHidden)].join(',')
}

function readProcess(text: string): TrackedProcess | null {
  if (!/^(?:\d+,){5}[01]$/.test(text)) return null
  const [pid = 0, parent = 0, group = 0, session = 0, startedAt = 0, hidden] = text.split(',').map(Number)
  return pid > 1 ? { pid, parent, group, session, startedAt, isHidden: hidden === 1 } : null
}
