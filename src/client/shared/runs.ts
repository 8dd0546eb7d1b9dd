import type { limits } from '../../api/limits.ts'
import type { HeldRun } from './errors.ts'
import { invalid, mustBe } from './invalid.ts'
import type { RunOptions, ShareOptions } from './types.ts'

export const runAttemptsMax: (typeof limits)['runAttemptsMax'] = 1000
const runBytesMax = 128

/** Extracts the run from a grant or holder in an API response; null if it has none. */
export function heldRunIn({
  run,
  attempt,
}: {
  run?: string | undefined
  attempt?: number | undefined
}): HeldRun | null {
  return run === undefined || attempt === undefined ? null : { name: run, attempt }
}

/** Throws `invalid_option` if `once` or `maxAttempts` is invalid or conflicts with the lock mode. */
export function checkRun({ once, maxAttempts, mode = 'exclusive', limit }: RunOptions & ShareOptions): void {
  if (once === undefined) {
    if (maxAttempts !== undefined) throw invalid('maxAttempts', 'makes sense only with `once`')
    return
  }
  checkRunName(once)
  if (mode !== 'exclusive' || limit !== undefined)
    throw invalid('once', 'needs the lock alone: a run has one holder at a time')
  if (
    maxAttempts !== undefined &&
    !(Number.isInteger(maxAttempts) && maxAttempts >= 1 && maxAttempts <= runAttemptsMax)
  )
    throw mustBe('maxAttempts', `a whole number from 1 to ${runAttemptsMax}`, maxAttempts)
}

export function checkRunName(name: unknown): void {
  const isText = typeof name === 'string' && name !== '' && name === name.trim()
  if (isText && Buffer.byteLength(name) <= runBytesMax && !/[\p{Cc}\p{Cs}\ufeff]/u.test(name)) return
  const rule = `the name of a run (1 to ${runBytesMax} bytes, no control characters, no white space at either end)`
  throw mustBe('once', rule, name)
}

// Re-exported for the CLI.
export type { RunInfo } from './errors.ts'
export type { RunOptions } from './types.ts'
