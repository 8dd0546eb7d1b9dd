// The seeds of the multiplexed-connection simulation that run with every `npm test`. Each runs twice and must produce
// the same trace. Together they must cover every rare event.
import t from 'tap'
import { callsEventKinds, noCallsEvents } from './rare-events.ts'
import { runCallsSeed } from './run.ts'
import { SharedServers } from './servers.ts'

const seeds = [41, 46, 47, 61, 62, 69, 70, 87, 88, 500141]

t.setTimeout(600_000)

const servers = new SharedServers()
const events = noCallsEvents()
t.teardown(() => servers.close())

t.test('S1 S2 multiplexed calls keep every guarantee, however their connections break', async (t) => {
  for (const seed of seeds) {
    const run = await runCallsSeed(seed, servers, { twice: true })
    t.ok(run.grants > 0, `seed ${seed}: ${run.calls} calls, ${run.grants} grants`)
    for (const kind of callsEventKinds) events[kind] += run.events[kind]
  }
})

t.test(
  'connections break at every critical moment, such as after a grant was written and before it was read',
  async (t) => {
    for (const kind of callsEventKinds) t.ok(events[kind] > 0, `${events[kind]} ${kind}`)
  },
)
