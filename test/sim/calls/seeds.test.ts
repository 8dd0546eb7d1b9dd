// The worlds with connections for many calls that run with every `npm test`. Each is played twice, which must give the
// same run. Together they must reach every rare event.
import t from 'tap'
import { callsEventKinds, noCallsEvents } from './events.ts'
import { playCalls } from './play.ts'
import { SharedServers } from './servers.ts'

const seeds = [41, 46, 47, 61, 62, 69, 70, 87, 88, 500141]

t.setTimeout(600_000)

const servers = new SharedServers()
const events = noCallsEvents()
t.teardown(() => servers.close())

t.test('S1 S2 calls that share connections keep every promise, however these break', async (t) => {
  for (const seed of seeds) {
    const run = await playCalls(seed, servers, { twice: true })
    t.ok(run.grants > 0, `seed ${seed}: ${run.calls} calls, ${run.grants} grants`)
    for (const kind of callsEventKinds) events[kind] += run.events[kind]
  }
})

t.test('connections break at every bad moment, such as after a grant was written and before it was read', async (t) => {
  for (const kind of callsEventKinds) t.ok(events[kind] > 0, `${events[kind]} ${kind}`)
})
