// Runs the Go client through every conformance cell, and checks that the cells find its deliberate defects.
import t from 'tap'
import { runMatrix, startTestbed } from '../conformance/driver.ts'
import { expectDefect } from '../conformance/mutant-test.ts'
import { recipes } from '../conformance/protocol.ts'
import { buildAdapter } from '../../support/toolchains/go.ts'
import { mutants } from './mutants.ts'

t.setTimeout(1_800_000)
const options = { timeout: 900_000 }

const testbed = await startTestbed(t)

t.test('the client passes every cell', { ...options }, async (t) => {
  // A Go program cannot shift its own wall clock.
  const adapter = await runMatrix(t, testbed, { name: 'Go', command: await buildAdapter(t), lacks: ['shiftClock'] })
  t.same(adapter.recipes, recipes)
})

t.test('the cells find every mutant', { ...options }, async (t) => {
  // Compiling beside the cells would make them miss their deadlines.
  const subjects = []
  for (const mutant of mutants) subjects.push({ ...mutant, command: await buildAdapter(t, mutant.edits) })
  t.jobs = subjects.length
  for (const subject of subjects)
    void t.test(`a client that ${subject.name} fails "${subject.fault}"`, { ...options, buffered: true }, (t) =>
      expectDefect(t, testbed, subject),
    )
})
