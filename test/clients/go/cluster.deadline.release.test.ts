// Runs the Go client through every cluster cell, on every route.
// The cells start their adapters in bursts that fill two cores, so this file runs alone.
import t from 'tap'
import { runClusterCells } from '../conformance/cluster/driver.ts'
import { buildAdapter } from '../../support/toolchains/go.ts'

t.setTimeout(1_800_000)

const command = await buildAdapter(t)

t.test('the client passes the cluster cells', { timeout: 900_000 }, async (t) => {
  t.same(await runClusterCells(t, { command }), [], 'the adapter has every feature')
})
