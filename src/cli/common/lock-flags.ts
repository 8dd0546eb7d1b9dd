// The lock flags that `run` and `acquire` share, and their conversion to client options: maximum hold time, lock delay,
// multi-lock, shared mode, semaphore permits and run-once jobs.
import { Option } from 'commander'
import { lockDelayMaxMs, permitsMax, runAttemptsMax, ttlMaxMs, ttlMinMs } from '../../client/internal.ts'
import type { HoldingOptions, RunOptions, ShareOptions } from '../../client/internal.ts'
import { Failure } from './failures.ts'
import { count, duration, plainText } from './flags.ts'

export interface HoldLimitFlags {
  readonly maxHold?: number
  readonly lockDelay?: number
}

export interface MultiLockFlags {
  readonly also?: readonly string[]
}

export interface ModeFlags {
  readonly shared?: true
  readonly limit?: number
  readonly permits?: number
}

export function holdLimitOptions(): readonly Option[] {
  return [
    new Option('--max-hold <duration>', 'loses the lock after this long, however often it is renewed').argParser(
      duration({ minMs: ttlMinMs, maxMs: ttlMaxMs }),
    ),
    new Option('--lock-delay <duration>', 'if the lock ends without a release, nobody gets it for this long').argParser(
      duration({ maxMs: lockDelayMaxMs }),
    ),
  ]
}

export function holdLimitsOf({ maxHold, lockDelay }: HoldLimitFlags): HoldingOptions {
  return { maxHoldMs: maxHold, lockDelayMs: lockDelay }
}

export function alsoOption(): Option {
  return new Option('--also <name>', 'another lock to take in the same step, all or none; may be repeated')
    .conflicts(['shared', 'limit', 'permits', 'once'])
    .argParser((name: string, before: readonly string[] | undefined) => [...(before ?? []), plainText(name)])
}

export function modeOptions(): readonly Option[] {
  return [
    new Option('--shared', 'holds the lock beside others who use --shared, as readers do').conflicts('limit'),
    new Option(
      '--limit <count>',
      'holds the lock beside others, up to so many; all must use the same number',
    ).argParser(count({ min: 1, max: permitsMax })),
    new Option('--permits <count>', 'counts as so many of --limit (default: 1)').argParser(
      count({ min: 1, max: permitsMax }),
    ),
  ]
}

export function modeOf({ shared, limit, permits }: ModeFlags): ShareOptions {
  return { ...(shared === true ? { mode: 'shared' } : {}), limit, permits }
}

export function onceOptions(): readonly Option[] {
  return [
    new Option('--once <run>', 'name of a run, such as a date: of all who give it, only one has to succeed')
      .conflicts(['shared', 'limit'])
      .argParser(plainText),
    new Option('--max-attempts <count>', 'with --once: gives the run up after so many attempts (default: 3)').argParser(
      count({ min: 1, max: runAttemptsMax }),
    ),
  ]
}

export function runOf({ once, maxAttempts }: RunOptions): RunOptions {
  if (once === undefined && maxAttempts !== undefined)
    throw new Failure('usage', '--max-attempts makes sense only with --once. Nothing was sent')
  return { once, maxAttempts }
}
