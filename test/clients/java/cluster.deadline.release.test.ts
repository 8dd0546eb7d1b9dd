// Runs the Java client through every cluster cell of the conformance suite, on every route.
// Each cell starts a JVM, which fills two cores, so this file runs alone.
import t from 'tap'
import { runClusterCells } from '../conformance/cluster/driver.ts'
import { adapter } from '../../support/toolchains/java.ts'

t.setTimeout(1_800_000)

t.test('the client passes the cluster cells', { timeout: 900_000 }, async (t) => {
  // With nine JVMs that start at once on two cores, a first TLS handshake takes so long that it counts as an outage.
  t.same(await runClusterCells(t, { ...adapter, concurrency: 1 }), [], 'the adapter has every feature')
})
