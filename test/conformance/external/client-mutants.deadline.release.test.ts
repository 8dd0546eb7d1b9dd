// Checks that the conformance suite finds every deliberate defect.
import t from 'tap'
import { clientMutants } from './client-mutants.ts'
import { startTestbed } from './driver.ts'
import { testMutant } from './mutant-test.ts'

t.setTimeout(600_000)
t.jobs = clientMutants.length

const testbed = await startTestbed(t)
for (const mutant of clientMutants) testMutant(t, testbed, mutant)
