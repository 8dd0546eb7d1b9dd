// The histories come in small batches, so that repeating the test that failed takes little time.
import t from 'tap'
import { fc, propertySeed } from '../../../support/fast-check.ts'
import { runCount } from '../../../support/run-count.ts'
import { checkAimedHistory, checkAimedViews } from './property.ts'

const batchSize = 25

async function checkBatch(batch: number, check: (seed: number) => void): Promise<void> {
  const anySeed = fc.noShrink(fc.noBias(fc.nat()))
  await fc.assert(fc.property(anySeed, check), { numRuns: batchSize, seed: 1000 * propertySeed + batch })
}

for (let batch = 1; batch <= runCount(50); batch++) {
  t.test(`the views agree with their references in the aimed histories of batch ${batch}`, async (t) => {
    await checkBatch(batch, checkAimedViews)
    t.pass()
  })
}

for (let batch = 1; batch <= runCount(20); batch++) {
  t.test(
    `S7 the invariants hold and checkpoints change no effect in the aimed histories of batch ${batch}`,
    async (t) => {
      await checkBatch(batch, checkAimedHistory)
      t.pass()
    },
  )
}
