// Decides how often the checks that scan a whole lock table run. Running them after every entry dominates the run time
// and only pinpoints the faulty entry: wrong counters, differing records and broken indexes persist until the next
// check, and one always runs at the end. Transient errors, such as a free lock with a waiter, are caught by the one
// simulation in eight that checks every entry, and by the checks that always do (lifetimes.ts, responses.ts, reads.ts).
import type { Random } from '../../../support/random.ts'

export interface CheckFrequency {
  /** The invariants of the lock table are checked once per this many entries. */
  readonly entries: number
  /** Members are compared, and checkpoint digests recomputed, once per this many checkpoint markers. */
  readonly marks: number
}

export const everyEntry: CheckFrequency = { entries: 1, marks: 1 }

export function drawCheckFrequency(random: Random): CheckFrequency {
  return random.chance(1 / 8) ? everyEntry : { entries: 16, marks: 8 }
}
