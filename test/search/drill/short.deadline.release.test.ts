// A short seed of the deployment drill, which installs the new package before the replicas start. It omits Go and Java,
// whose builds and JVMs would take most of its time.
import t from 'tap'
import { interpretedClients } from './clients.ts'
import { playSeed } from './seed.ts'

t.test('the applications keep correct data through an upgrade and a deployment', { timeout: 900_000 }, (t) =>
  playSeed(t, interpretedClients(t), { seed: 1, isShort: true }),
)
