// The seed of the deployment drill that CI plays.
import t from 'tap'
import { prepareClients } from './clients.ts'
import { playSeed } from './seed.ts'

// With empty caches, Go first compiles the standard library.
t.setTimeout(900_000)

t.test('every application keeps correct data through an upgrade and a deployment', { timeout: 900_000 }, async (t) =>
  playSeed(t, await prepareClients(t), { seed: 1, isShort: true }),
)
