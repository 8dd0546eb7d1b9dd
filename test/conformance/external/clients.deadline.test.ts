// Runs each event and each fault once for every implementation that handles it. All these cells run at the same time, so
// they take little longer than one lease. clients.deadline.release.test.ts runs the whole matrix.
import t from 'tap'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { edited } from '../../mutants/mutant.ts'
import { pythonEnvironment } from '../../python/python.ts'
import { adapters } from './adapters.ts'
import { clientMutants } from './client-mutants.ts'
import { runMatrix, startTestbed } from './driver.ts'
import type { Plan } from './driver.ts'
import { faults } from './faults.ts'

t.setTimeout(600_000)

const isFault = ({ event }: Plan) => event in faults
const eachFault = (plans: readonly Plan[]) =>
  plans.filter((plan) => isFault(plan) && plan === plans.find(({ event }) => event === plan.event))
const eachEvent = (plans: readonly Plan[]) =>
  plans.filter((plan) => !isFault(plan) && plan.row.recipe === 'withLock' && plan.row.mode === 'exclusive')

// The Python interfaces share the code that handles faults, and ../node.slow.test.ts has the events for Node.js.
const subjects = [
  { name: 'faults with Node.js', command: adapters['Node.js'], select: eachFault },
  { name: 'faults with Python', command: adapters['blocking Python'], select: eachFault },
  { name: 'events with blocking Python', command: adapters['blocking Python'], select: eachEvent },
  { name: 'events with asyncio', command: adapters.asyncio, select: eachEvent },
]

t.test('the clients handle every event and fault', async (t) => {
  const testbed = await startTestbed(t)
  t.jobs = subjects.length
  for (const subject of subjects) void t.test(subject.name, (t) => runMatrix(t, testbed, subject))
})

t.test('every fault has a client mutant, and every mutant still applies', async (t) => {
  t.same(new Set(clientMutants.map(({ fault }) => fault)), new Set(Object.keys(faults)))
  for (const edit of clientMutants.flatMap(({ edits }) => edits))
    t.doesNotThrow(() =>
      edited(readFileSync(join(pythonEnvironment.PYTHONPATH, 'holdfast', edit.file), 'utf8'), [edit]),
    )
})
