// A whole seed of the deployment drill. Unlike the short seed, it starts the replicas before the new package is installed.
import t from 'tap'
import { prepareClients } from './clients.ts'
import { playSeed } from './seed.ts'

t.setTimeout(1_800_000)

t.test('every application keeps correct data through every kind of event', { timeout: 1_800_000 }, async (t) =>
  playSeed(t, await prepareClients(t), { seed: 785_286_549 }),
)
