// The seeds of the liveness simulation that the release tier runs. histories.slow.test.ts runs in CI.
import t from 'tap'
import { SharedServers } from '../calls/servers.ts'
import { runLivenessSeed } from './run.ts'

t.setTimeout(600_000)

t.test('L1 L2 L3 L4 clients make progress while faults stay', async (t) => {
  const servers = new SharedServers()
  t.teardown(() => servers.close())
  const runs = []
  for (let seed = 1; seed <= 7; seed++) runs.push(await runLivenessSeed(seed, servers))
  t.ok(
    runs.some(({ transfers }) => transfers > 0),
    'a preferred leader has taken over',
  )
  const majorities = new Set(runs.map(({ majority }) => majority))
  t.same([...majorities].sort(), ['healthy', 'slow', 'uniform'])
})
