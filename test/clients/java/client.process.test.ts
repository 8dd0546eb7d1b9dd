// Runs the Java client's own checks, and a few short conformance cells with its jar. The release tier runs all cells.
import t from 'tap'
import { runConnectionCases } from '../conformance/connections/driver.ts'
import { runMatrix, startTestbed } from '../conformance/driver.ts'
import type { Plan } from '../conformance/driver.ts'
import { root } from '../../support/checkout.ts'
import { temporaryDirectory } from '../../support/temporary-directory.ts'
import { adapter, copyClient, run } from '../../support/toolchains/java.ts'

// With an empty cache, Maven first downloads its plugins.
t.setTimeout(900_000)
const options = { timeout: 900_000 }

t.test('`mvn verify` passes, with Error Prone, the JUnit tests and the formatter', { ...options }, async (t) => {
  const directory = temporaryDirectory(t)
  copyClient(directory)
  const output = await run(['mvn', '--batch-mode', `-Dholdfast.root=${root}`, 'verify'], directory)
  t.match(output, /Tests run: [1-9]\d+, Failures: 0, Errors: 0, Skipped: 0$/m)
  t.match(output, /Spotless\.Java is keeping \d+ files clean/)
})

t.test('the client passes the cells that wait for no lease', { ...options }, async (t) => {
  const events = ['work throws', 'closed', 'closed while waiting', 'lost grant', 'partitions: handover']
  events.push('session: closed session', 'queue position in a session')
  const select = (plans: readonly Plan[]) =>
    plans.filter(({ event, row }) => events.includes(event) && row.mode === 'exclusive')
  const testbed = await startTestbed(t)
  await runMatrix(t, testbed, { ...adapter, select })
  await runConnectionCases(t, testbed, {
    ...adapter,
    select: /rotation of all files|node's 400 that crosses|denial forbidden/,
  })
})
