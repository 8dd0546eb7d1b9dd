// Runs the Node.js client and both interfaces of the Python client through every cluster cell, on every route.
// The cells start their adapters in bursts that fill two cores, so this file runs alone.
import t from 'tap'
import { adapters } from '../adapters.ts'
import { runClusterCells } from './driver.ts'

t.setTimeout(2_700_000)

for (const [name, command] of Object.entries(adapters))
  t.test(`${name} passes the cluster cells`, { timeout: 900_000 }, async (t) => {
    // The Node.js client gets its hints on its multiplexed connections.
    const lacking = name === 'Node.js' ? ['notices'] : []
    t.same(await runClusterCells(t, { command }), lacking, 'no other cell is left out')
  })
