// Runs the example that compares a failover of Redis with one of Holdfast. The example asserts its own result.
import t from 'tap'
import { runExample } from '../../support/docs/run-example.ts'

t.setTimeout(300_000)

t.test('Redis with Sentinel grants a held lock twice across a failover, and Holdfast does not', async (t) => {
  const { code, said } = await runExample('redis-failover')
  t.equal(code, 0, said)
  t.match(said, /--- Redis.*: alice and bob\n--- Holdfast.*: alice\n--- Holdfast.*: (bob|none)\n/s)
})
