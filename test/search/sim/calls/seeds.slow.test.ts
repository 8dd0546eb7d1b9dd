// The seeds of the simulation of real clients that run in CI. Together they must cover every rare event.
import t from 'tap'
import type { Test } from 'tap'
import { holdingMethods } from './methods.ts'
import { callsEventKinds, noCallsEvents } from './rare-events.ts'
import { runCallsSeed } from './run.ts'
import { SharedServers } from './servers.ts'

const seeds = [41, 3, 46, 54, 61, 62, 69, 70, 89, 500141]
/** Every fourth seed is about leases. */
const leaseSeeds = [4, 8, 12, 16, 20, 24, 28, 32, 36, 40, 44, 48, 68]

t.setTimeout(600_000)

const servers = new SharedServers()
const events = noCallsEvents()
const unusedMethods = new Set(holdingMethods)
t.teardown(() => servers.close())

/** With `twice`, both runs must produce the same trace. */
async function run(t: Test, seed: number, twice: boolean): Promise<void> {
  const result = await runCallsSeed(seed, servers, { twice })
  t.ok(result.grants > 0, `seed ${seed}: ${result.calls} calls, ${result.grants} grants`)
  for (const kind of callsEventKinds) events[kind] += result.events[kind]
  for (const method of result.methods) unusedMethods.delete(method)
}

t.test('S1 S2 multiplexed calls keep every guarantee, however their connections break', async (t) => {
  for (const seed of seeds) await run(t, seed, seed === seeds[0])
})

t.test(
  'S5 every holder is notified of a lost lock before another client has it, also if a thread is blocked',
  async (t) => {
    for (const seed of leaseSeeds) await run(t, seed, seed === leaseSeeds[0])
  },
)

t.test(
  'connections break at every critical moment, such as after a grant was written and before it was read',
  async (t) => {
    for (const kind of callsEventKinds) t.ok(events[kind] > 0, `${events[kind]} ${kind}`)
  },
)

t.test('programs hold locks through every public method that can hold one', async (t) => {
  t.same([...unusedMethods], [])
})
