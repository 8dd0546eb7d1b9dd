// A test file for hunt.release.test.ts. Its property fails with a value that depends on the seed.
import t from 'tap'
import { fc } from '../../support/fast-check.ts'

t.test('a test without a property', async (t) => t.fail('the hunt must not run this'))

t.test("a property's value (it depends on the seed)", async (t) => {
  t.fail(`drew ${(await fc.sample(fc.noBias(fc.nat()), { numRuns: 1 })).join()}`)
})
