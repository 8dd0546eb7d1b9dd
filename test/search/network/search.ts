// Plays seeds until the time has passed or a history has failed, and prints what they reached. It changes the firewall,
// so main.ts and the release test start it in a sandbox.
import t from 'tap'
import { exitWithParent } from '../chaos/sandbox.ts'
import { prepareClient } from './clients.ts'
import { parseOptions } from './options.ts'
import type { ClientName } from './plan.ts'
import { playSeed } from './seed.ts'
import type { Subject } from './seed.ts'
import { formatTallies, Tally } from './tally.ts'

exitWithParent()
process.channel?.unref()
const { minutes, firstSeed, clients, checkout } = parseOptions()

t.setTimeout(0)
const subjects = new Map<ClientName, Subject>()
for (const client of clients) {
  subjects.set(client, { command: await prepareClient(t, client, checkout), tally: new Tally() })
}

const endsAt = performance.now() + minutes * 60_000
let seed = firstSeed
do {
  await t.test(`npm test -- network --seed ${seed}`, { timeout: 600_000 }, (t) => playSeed(t, seed, subjects))
  seed++
} while (t.passing() && performance.now() < endsAt)

for (const line of formatTallies(new Map([...subjects].map(([client, { tally }]) => [client, tally])))) t.comment(line)
