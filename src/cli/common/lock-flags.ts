// The lock flags that `run` and `acquire` share, and their conversion to client options: maximum hold time, lock delay,
// multi-lock, shared mode, semaphore permits, run-once jobs and the queue position.
import { Option } from 'commander'
import { lockDelayMaxMs, permitsMax, runAttemptsMax, ttlMaxMs, ttlMinMs } from '../../client/internal.ts'
import type { AcquireOptions, HoldingOptions, RunOptions, ShareOptions } from '../../client/internal.ts'
import type { Output } from '../output/output.ts'
import { printable } from '../output/table.ts'
import { Failure } from './failures.ts'
import { count, duration, plainText } from './flags.ts'

export interface HoldLimitFlags {
  readonly maxHold?: number
  readonly lockDelay?: number
}

export interface MultiLockFlags {
  readonly also?: readonly string[]
}

export interface OnceFlags extends Pick<RunOptions, 'once' | 'maxAttempts'> {
  readonly retryDelay?: number
  readonly keep?: boolean | undefined
}

export interface ModeFlags {
  readonly shared?: true
  readonly limit?: number
  readonly permits?: number
}

export interface PositionFlags {
  readonly showPosition?: true
}

export function showPositionOption(): Option {
  return new Option(
    '--show-position',
    'if the request has to wait, print its queue position and sequence number on stderr',
  )
}

export function positionReportOf(name: string, flags: PositionFlags, output: Output): Pick<AcquireOptions, 'onQueued'> {
  if (flags.showPosition !== true) return {}
  return {
    onQueued: ({ sequence, position }) => {
      const place = position === null ? '' : ` at position ${position}`
      output.remark(`waiting for ${printable(name)}${place}, with sequence number ${sequence}`)
    },
  }
}

export function holdLimitOptions(): readonly Option[] {
  return [
    new Option('--max-hold <duration>', 'maximum hold time; the lock expires after it even if renewed').argParser(
      duration({ minMs: ttlMinMs, maxMs: ttlMaxMs }),
    ),
    new Option(
      '--lock-delay <duration>',
      'keep the lock unavailable for this long if it ends without a release',
    ).argParser(duration({ maxMs: lockDelayMaxMs })),
  ]
}

export function holdLimitsOf({ maxHold, lockDelay }: HoldLimitFlags): HoldingOptions {
  return { maxHoldMs: maxHold, lockDelayMs: lockDelay }
}

export function alsoOption(): Option {
  return new Option('--also <name>', 'another lock to acquire atomically with the first (multi-lock); repeatable')
    .conflicts(['shared', 'limit', 'permits', 'once'])
    .argParser((name: string, before: readonly string[] | undefined) => [...(before ?? []), plainText(name)])
}

export function modeOptions(): readonly Option[] {
  return [
    new Option('--shared', 'acquire in shared (read) mode, as in a read-write lock').conflicts('limit'),
    new Option(
      '--limit <count>',
      'use the lock as a semaphore with this many permits; all clients must use the same limit',
    ).argParser(count({ min: 1, max: permitsMax })),
    new Option('--permits <count>', 'with --limit: number of permits to acquire (default: 1)').argParser(
      count({ min: 1, max: permitsMax }),
    ),
  ]
}

export function modeOf({ shared, limit, permits }: ModeFlags): ShareOptions {
  return { ...(shared === true ? { mode: 'shared' } : {}), limit, permits }
}

export function onceOptions(): readonly Option[] {
  return [
    new Option(
      '--once <run>',
      'name of a job run, such as a date; once one client completes the run, the others skip it',
    )
      .conflicts(['shared', 'limit'])
      .argParser(plainText),
    new Option('--max-attempts <count>', 'with --once: maximum number of attempts for the run (default: 3)').argParser(
      count({ min: 1, max: runAttemptsMax }),
    ),
    new Option(
      '--retry-delay <duration>',
      'with --once: backoff after a failed attempt, on all hosts; doubles each time (default: 15s for `run`, otherwise 0)',
    ).argParser(duration({ maxMs: ttlMaxMs })),
    new Option(
      '--keep',
      'with --once: never evict the run from the history; for runs that are requested at every start',
    ),
  ]
}

export function runOf({ once, maxAttempts, retryDelay, keep }: OnceFlags, retryDefaultMs = 0): RunOptions {
  if (once !== undefined) return { once, maxAttempts, retryMs: retryDelay ?? retryDefaultMs, keep }
  const given = { '--max-attempts': maxAttempts, '--retry-delay': retryDelay, '--keep': keep }
  for (const [flag, value] of Object.entries(given))
    if (value !== undefined) throw new Failure('usage', `${flag} requires --once. Nothing was sent`)
  return {}
}
