// `npm test -- drill --minutes N` plays fresh seeds until that time has passed, and `--seed N` plays one again. A seed
// fixes the events and the routes, but not the timing of the processes. README.md describes the drill.
import { randomInt } from 'node:crypto'
import { parseArgs } from 'node:util'
import t from 'tap'
import { prepareClients } from './clients.ts'
import { playSeed } from './seed.ts'

const { values } = parseArgs({ options: { minutes: { type: 'string' }, seed: { type: 'string' } } })
const minutes = Number(values.minutes ?? 0)
let seed = Number(values.seed ?? randomInt(1e9))
if (!(minutes >= 0) || !Number.isSafeInteger(seed)) {
  console.error('--minutes must be a number that is not negative, and --seed must be an integer.')
  process.exit(2)
}

t.setTimeout(0)
const clients = await prepareClients(t)
const endsAt = performance.now() + minutes * 60_000
do {
  await t.test(`npm test -- drill --seed ${seed}`, { timeout: 1_800_000 }, (t) => playSeed(t, clients, { seed }))
  seed++
} while (t.passing() && performance.now() < endsAt)
