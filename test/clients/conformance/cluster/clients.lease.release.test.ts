// Runs the Node.js client and both interfaces of the Python client through every cluster cell, on every route.
import t from 'tap'
import { adapters } from '../adapters.ts'
import { runClusterCells } from './driver.ts'

t.setTimeout(2_700_000)

for (const [name, command] of Object.entries(adapters))
  t.test(`${name} passes the cluster cells`, { timeout: 900_000 }, async (t) => {
    await runClusterCells(t, { command })
  })
