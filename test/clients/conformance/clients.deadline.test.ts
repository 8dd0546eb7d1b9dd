// Runs each event and each fault with one recipe. All these cells run at the same time, so
// they take little longer than one lease. clients.lease.release.test.ts runs the whole matrix.
import t from 'tap'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { edited } from '../../support/edits.ts'
import { adapters, pythonSources } from './adapters.ts'
import { clientMutants } from './client-mutants.ts'
import { runMatrix, startTestbed } from './driver.ts'
import type { Plan } from './driver.ts'
import { events as lockEvents } from './events.ts'
import { faults, outages } from './faults.ts'
import { testMutant } from './mutant-test.ts'
import { hasFeature } from './protocol.ts'
import type { Hello } from './protocol.ts'

t.setTimeout(600_000)

const isFault = ({ event }: Plan) => event in faults
const eachFault = (plans: readonly Plan[]) =>
  plans.filter((plan) => isFault(plan) && plan === plans.find(({ event }) => event === plan.event))
// Hundreds of waiting threads would take the CPU from the other cells.
const isCostly = (event: string) => event.startsWith('own waiters behind')
const eachOutage = (plans: readonly Plan[]) =>
  eachFault(plans).filter(({ event }) => event in outages && !isCostly(event))
const eachOtherFault = (plans: readonly Plan[]) => eachFault(plans).filter(({ event }) => !(event in outages))
const eachEvent = (plans: readonly Plan[]) =>
  plans.filter((plan) => plan.event in lockEvents && plan.row.recipe === 'withLock' && plan.row.mode === 'exclusive')
const cellsOf =
  (...events: readonly string[]) =>
  (plans: readonly Plan[]) =>
    plans.filter(({ event }) => events.includes(event))

// The Python interfaces share the code that handles faults. For Node.js, ../recipe-matrix/node.slow.test.ts has the events, and
// test/modules/client the responses. Each Node.js cell starts a renewal thread, and on a slow machine, dozens of threads that
// start at once would still be loading when their leases end.
const subjects = [
  {
    name: 'outages with Node.js',
    command: adapters['Node.js'],
    select: cellsOf('safety margin', 'paused client', 'several silent attempts in a row', 'replaced cluster'),
  },
  { name: 'outages with Python', command: adapters['blocking Python'], select: eachOutage },
  { name: 'other faults with Python', command: adapters['blocking Python'], select: eachOtherFault },
  { name: 'events with blocking Python', command: adapters['blocking Python'], select: eachEvent },
  {
    name: 'sessions with blocking Python',
    command: adapters['blocking Python'],
    select: cellsOf('session: lost session', 'session: closed session', 'queue position', 'large group'),
  },
  { name: 'events with asyncio', command: adapters.asyncio, select: eachEvent },
  {
    name: 'workers with blocking Python',
    command: adapters['blocking Python'],
    select: cellsOf(
      'partitions: outage',
      'partitions: work keeps failing',
      'schedule: grant of a superseded run',
      'schedule: start during an outage',
    ),
  },
  {
    name: 'workers with asyncio',
    command: adapters.asyncio,
    select: cellsOf('partitions: handover', 'partitions: revoked', 'schedule: work hangs', 'schedule: stopped'),
  },
]

const cheapMutants = clientMutants.filter(({ fault }) => fault === 'two processes')

t.test('the clients handle every event and fault', async (t) => {
  const testbed = await startTestbed(t)
  t.jobs = subjects.length + cheapMutants.length
  for (const subject of subjects) void t.test(subject.name, (t) => runMatrix(t, testbed, subject))
  for (const mutant of cheapMutants) testMutant(t, testbed, mutant)
})

t.test('an adapter runs the cells for modes and for closing unless it opts out', async (t) => {
  const featuresOf = (hello: Hello) =>
    (['endpoints', 'modes', 'close', 'shiftClock'] as const).filter((feature) => hasFeature(hello, feature))
  t.same(featuresOf({ recipes: [] }), ['modes', 'close'])
  t.same(featuresOf({ recipes: [], features: ['endpoints'], without: ['modes'] }), ['endpoints', 'close'])
})

t.test('every fault has a client mutant, and every mutant still applies', async (t) => {
  const withoutMutant = Object.keys(faults).filter((name) => !clientMutants.some(({ fault }) => fault === name))
  t.same(withoutMutant, [])
  for (const { client, edits } of clientMutants)
    for (const edit of edits)
      t.doesNotThrow(() => edited(readFileSync(join(pythonSources[client], edit.file), 'utf8'), [edit]))
})
