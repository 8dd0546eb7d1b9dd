// Runs the cheapest cluster cells with the Node.js client. clients.deadline.release.test.ts runs all of them.
import t from 'tap'
import { adapters } from '../adapters.ts'
import { runClusterCells } from './driver.ts'

t.setTimeout(300_000)

const select =
  /^(watch of a prefix|order of a lock's events|multi-lock that waits for one lock|member that joins and leaves|metadata that a view follows)$/

t.test(
  'the Node.js client watches locks, acquires them and joins a group through a gateway',
  { timeout: 300_000 },
  async (t) => {
    await runClusterCells(t, { command: adapters['Node.js'], select, routes: ['gateway'] })
  },
)
