// Implements `npm run sim -- --core`: searches a range of seeds, or prints the history of one.
import { checkFlag } from '../../../support/commands/flags.ts'
import { asError } from '../../../../src/base/assert.ts'
import { replay, runCoreSeed, scenarioOf, shrinkHistory } from './run.ts'
import type { CoreRun } from './run.ts'
import { rareSituations, Situations } from './situations.ts'
import { formatHistory, parseHistory } from './steps.ts'
import type { Step } from './steps.ts'

export interface SeedRange {
  readonly from: number
  readonly count: number
  /** No seed starts after this time of `performance.now()`. */
  readonly until: number
  readonly quiet: boolean
}

/** Runs seeds up to the first violation, which it shrinks and prints. Returns whether all passed. */
export function searchCore({ from, count, until, quiet }: SeedRange): boolean {
  const situations = new Situations()
  const totals = { seeds: 0, steps: 0, leaders: 0, commits: 0 }
  for (let seed = from; seed < from + count && performance.now() < until; seed++) {
    const run = runCoreSeed(seed, situations)
    if (run.violation !== null) {
      printFailure(seed, run)
      return false
    }
    const { leaderOf, committed } = run.world.history
    totals.seeds++
    totals.steps += run.steps.length
    totals.leaders += leaderOf.size
    totals.commits += committed.length
    if (!quiet) console.log(`seed ${seed}: ${run.steps.length} steps, ${leaderOf.size} leaders`)
  }
  console.log(
    `${totals.seeds} seeds: ${totals.steps} steps, ${totals.leaders} leaders, ${totals.commits} commits, 0 failed`,
  )
  console.log(rareSituations.map((situation) => `${situations.counts.get(situation) ?? 0} ${situation}`).join(', '))
  if (situations.missing.length > 0) console.log(`not reached: ${situations.missing.join(', ')}`)
  return true
}

/** Prints the steps of a seed with their effects, or those of `history` in the seed's cluster. Returns whether they passed. */
export function printCoreSeed(seed: number, history: string | undefined): boolean {
  const run = history === undefined ? runCoreSeed(seed) : { steps: stepsOf(seed, history), violation: null }
  if (run.violation !== null) {
    printFailure(seed, run)
    return false
  }
  const { violation } = replay(scenarioOf(seed), run.steps, console.log)
  console.log(violation ?? `seed ${seed}: no violation in ${run.steps.length} steps`)
  return violation === null
}

function stepsOf(seed: number, history: string): readonly Step[] {
  try {
    return parseHistory(history, scenarioOf(seed).members)
  } catch (error) {
    checkFlag(false, asError(error).message)
  }
}

function printFailure(seed: number, failed: CoreRun): void {
  console.log(`seed ${seed} at step ${failed.steps.length}: ${failed.violation}`)
  const scenario = scenarioOf(seed)
  const { steps, violation } = shrinkHistory(failed, (candidate) => replay(scenario, candidate))
  console.log(`\nshrunk to ${steps.length} steps of ${scenario.members} members:`)
  replay(scenario, steps, console.log)
  console.log(`${violation}\n  npm run sim -- --core --seed ${seed} --history '${formatHistory(steps)}'`)
}
