// The first seeds about long outages in the simulation of real clients. CI runs only the other kinds of seeds.
import t from 'tap'
import { runCallsSeed } from './run.ts'
import { SharedServers } from './servers.ts'

t.setTimeout(600_000)

t.test('L1 C28 after long outages, sessions keep no abandoned request, and watches have missed no event', async (t) => {
  const servers = new SharedServers()
  t.teardown(() => servers.close())
  for (const seed of [2, 10, 18, 26]) t.ok((await runCallsSeed(seed, servers, { twice: seed === 2 })).grants > 0)
})
