import type { limits } from '../../api/limits.ts'
import { invalid, mustBe } from './invalid.ts'
import { checkLockName } from './options.ts'

const locksMax: typeof limits.locksPerRequestMax = 64

/** Validates the names of a multi-lock, and splits them into the first and the others. Throws `invalid_option`. */
export function checkLockNames(names: readonly string[]): readonly [string, readonly string[]] {
  if (!Array.isArray(names)) throw mustBe('locks', 'an array of names', names)
  if (names.length < 1 || names.length > locksMax)
    throw invalid('locks', `must be 1 to ${locksMax} names, not ${names.length}`)
  const [first = '', ...others]: readonly string[] = names
  for (const [index, name] of [first, ...others].entries()) {
    checkLockName(name)
    if (names.indexOf(name) < index) throw invalid('locks', `${JSON.stringify(name)} is named twice`)
  }
  return [first, others]
}

// Re-exported for the CLI.
export type { LockGroup } from './types.ts'
