// One seed of the search of the lock table: a few histories for each of its properties. A history of a table alone costs far
// less than one with whole nodes.
import { asError } from '../../../src/base/assert.ts'
import { checkProperty, fc } from '../../support/fast-check.ts'
import { rethrowHarnessError } from '../../support/harness-error.ts'
import { createRandom } from '../../support/random.ts'
import { checkAimedHistory, checkAimedViews } from './aimed/property.ts'
import { anyWorkBudget, checkBacklogs } from './backlog-property.ts'
import { Disk } from './disk.ts'
import { checkEvictions } from './eviction-property.ts'
import { checkExtendedHistory } from './extended-property.ts'
import { extendedWorld } from './extended-world.ts'
import {
  anyCrowding,
  anyLimits,
  anyVersion,
  checkAgainstModel,
  checkCheckpoints,
  checkGuarantees,
  checkReloads,
} from './properties.ts'
import { checkRestores } from './restores/property.ts'
import { anyWorld, focusedWorld } from './world.ts'

const histories = fc.oneof({ weight: 4, arbitrary: focusedWorld }, anyWorld)

/** Returns the violation; null if there is none. With `shrinks`, the shortest failing history follows on the next line. */
export async function runTableSeed(seed: number, { shrinks = false } = {}): Promise<string | null> {
  const options = { seed, endOnFailure: !shrinks, plugins: [fc.unbiased()] }
  // The model finds the most, and costs the least.
  const failure = [
    await checkProperty(fc.property(histories, anyVersion, anyCrowding, checkAgainstModel), {
      numRuns: 30,
      ...options,
    }),
    await checkProperty(fc.property(histories, anyLimits, checkGuarantees), { numRuns: 6, ...options }),
    await checkProperty(fc.property(histories, anyLimits, checkReloads), { numRuns: 4, ...options }),
    await checkProperty(fc.property(focusedWorld, anyLimits, checkCheckpoints), { numRuns: 6, ...options }),
    await checkProperty(
      fc.property(extendedWorld, anyLimits, (history, limits) => checkExtendedHistory(history, limits)),
      { numRuns: 40, ...options },
    ),
    await checkProperty(
      fc.property(extendedWorld, anyLimits, (history, limits) =>
        checkExtendedHistory(history, limits, { disk: new Disk() }),
      ),
      { numRuns: 3, ...options },
    ),
    await checkProperty(
      fc.property(histories, anyWorkBudget, (entries, budget) => checkBacklogs(entries, budget)),
      { numRuns: 6, ...options },
    ),
    await checkProperty(
      fc.property(fc.noShrink(fc.nat()), (history) => checkRestores(createRandom(history))),
      { numRuns: 10, ...options },
    ),
    await checkProperty(
      fc.property(fc.noShrink(fc.nat()), (history) => checkEvictions(createRandom(history))),
      { numRuns: 1, ...options },
    ),
    await checkProperty(fc.property(fc.noShrink(fc.nat()), checkAimedHistory), { numRuns: 4, ...options }),
    await checkProperty(fc.property(fc.noShrink(fc.nat()), checkAimedViews), { numRuns: 2, ...options }),
  ].find(({ failed }) => failed)
  if (failure === undefined) return null
  rethrowHarnessError(failure.errorInstance, `seed ${seed} of the lock table`)
  const { message } = asError(failure.errorInstance)
  return shrinks ? `${message}\n${JSON.stringify(failure.counterexample)}` : message
}
