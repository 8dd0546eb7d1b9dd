// Implements `npm run sim -- --table`: searches the lock table alone (lockfsm/search.ts).
import { runTableSeed } from '../lockfsm/search.ts'
import type { SeedRange } from './core/command.ts'

/** Runs seeds up to the first violation, which it shrinks and prints. Returns whether all passed. */
export function searchTable({ from, count, until, quiet }: SeedRange): boolean {
  let seed = from
  for (; seed < from + count && performance.now() < until; seed++) {
    const violation = runTableSeed(seed, { shrinks: true })
    if (violation !== null) {
      console.log(`seed ${seed} of the lock table: ${violation}\n  npm run sim -- --table --seed ${seed}`)
      return false
    }
    if (!quiet) console.log(`seed ${seed}: no violation`)
  }
  console.log(`${seed - from} seeds of the lock table, 0 failed`)
  return true
}
