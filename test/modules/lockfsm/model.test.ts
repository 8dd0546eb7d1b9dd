import t from 'tap'
import { fc } from '../../support/fast-check.ts'
import { runCount } from '../../support/run-count.ts'
import { anyCrowding, anyLimits, anyVersion, checkAgainstModel, checkGuarantees, checkReloads } from './properties.ts'
import { anyWorld } from './world.ts'

t.test('the table returns the same result as the reference model for every command', async (t) => {
  await fc.assert(fc.property(anyWorld, anyVersion, anyCrowding, checkAgainstModel), { numRuns: runCount(200) })
  t.pass()
})

t.test('S1 S2 S5 L2 results respect mutual exclusion, increasing tokens, queue order and validForMs', async (t) => {
  await fc.assert(fc.property(anyWorld, anyLimits, checkGuarantees), { numRuns: runCount(200) })
  t.pass()
})

t.test('H25 a copy that is saved and loaded at any time, in any order, behaves like the original', async (t) => {
  await fc.assert(fc.property(anyWorld, anyLimits, checkReloads), { numRuns: runCount(200) })
  t.pass()
})
