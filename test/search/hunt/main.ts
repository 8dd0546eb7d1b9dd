// `npm test -- hunt` searches for bugs with fresh seeds. It prints a command that repeats each failure, and exits with 1
// if there was one. Ctrl-C ends it early, with the same summary.
//
// - `--minutes N` is the time that it takes. The default is 10.
// - `--only NAME ...` selects searches: properties, sim, sim-core, sim-table, sim-dense, sim-calls, sim-disk, sim-members,
//   sim-calm, sim-redis, sim-liveness, sim-overload, explore, chaos.
// - `--jobs J` runs J searches at once. The default is the number of cores.
import { setMaxListeners } from 'node:events'
import { availableParallelism } from 'node:os'
import { checkFlag, readFlags } from '../../support/commands/flags.ts'
import { hunt } from './hunt.ts'
import { searchesFor } from './searches.ts'

const { values, positionals: names } = readFlags(import.meta.url, {
  options: {
    minutes: { type: 'string', default: '10' },
    only: { type: 'boolean', default: false },
    jobs: { type: 'string', default: String(availableParallelism()) },
  },
  allowPositionals: true,
})
const minutes = Number(values.minutes)
const jobs = Number(values.jobs)
// Timers overflow after 24 days.
checkFlag(minutes > 0 && minutes <= 30_000, `--minutes must be a positive number up to 30000, not ${values.minutes}`)
checkFlag(Number.isInteger(jobs) && jobs > 0, `--jobs must be a positive whole number, not ${values.jobs}`)
checkFlag(values.only === names.length > 0, 'Give the names of searches after --only')
const all = searchesFor(minutes)
const known = all.map(({ name }) => name)
for (const name of names) checkFlag(known.includes(name), `There is no search "${name}". Use ${known.join(', ')}`)
const searches = all.filter(({ name }) => !values.only || names.includes(name))

// Each job listens for the end of the hunt.
setMaxListeners(jobs + 10)
const interrupt = new AbortController()
// A signal can arrive twice, from the terminal and from npm, and the second must not prevent the cleanup.
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(signal, () => interrupt.abort())
console.log(`Hunting for ${minutes} min with ${jobs} jobs: ${searches.map(({ name }) => name).join(', ')}`)
const failed = await hunt(searches, { ms: minutes * 60_000, jobs, signal: interrupt.signal, print: console.log })
const couldRun = searches.some(({ obstacle }) => (obstacle ?? null) === null)
process.exitCode = failed > 0 ? 1 : interrupt.signal.aborted ? 130 : couldRun ? 0 : 2
