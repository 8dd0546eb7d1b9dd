// The seeds of the liveness simulation that run in CI.
import t from 'tap'
import { SharedServers } from '../calls/servers.ts'
import { runLivenessSeed } from './run.ts'

t.setTimeout(600_000)

t.test('L1 L2 L3 L4 clients make progress while faults stay', async (t) => {
  const servers = new SharedServers()
  t.teardown(() => servers.close())
  const majorities = new Set<string>()
  for (let seed = 1; seed <= 7; seed++) majorities.add((await runLivenessSeed(seed, servers)).majority)
  t.same([...majorities].sort(), ['healthy', 'slow', 'uniform'])
})
