// Checks that the conformance suite finds every deliberate defect.
import t from 'tap'
import { clientMutants } from './client-mutants.ts'
import { startTestbed } from './driver.ts'
import { testMutant } from './mutant-test.ts'

t.setTimeout(600_000)

const testbed = await startTestbed(t)

// Hundreds of waiters need the CPU: a starved client sends too few requests to exceed a rate.
for (const hasWaiters of [false, true])
  void t.test(hasWaiters ? 'cells with many waiters' : 'other cells', { timeout: 400_000 }, async (t) => {
    const mutants = clientMutants.filter(({ fault }) => fault.startsWith('own waiters') === hasWaiters)
    t.jobs = mutants.length
    for (const mutant of mutants) testMutant(t, testbed, mutant)
  })
