// Runs the Java client through every conformance cell.
import t from 'tap'
import { runMatrix, startTestbed } from '../conformance/driver.ts'
import { recipes } from '../conformance/protocol.ts'
import { adapter } from '../../support/toolchains/java.ts'

t.setTimeout(1_800_000)
const options = { timeout: 900_000 }

const testbed = await startTestbed(t)

t.test('the client passes every cell', { ...options }, async (t) => {
  t.same((await runMatrix(t, testbed, adapter)).recipes, recipes)
})
