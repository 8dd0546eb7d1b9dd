// Tests the mutation harness: runs a few mutants without the simulator, and checks how results are saved, resumed and
// printed. `npm test -- mutants` runs all mutants.
import t from 'tap'
import { appendFileSync } from 'node:fs'
import { join } from 'node:path'
import { build, root } from '../support/compiled.ts'
import { temporaryDirectory } from '../support/temporary-directory.ts'
import { mutants, sample } from './catalog.ts'
import type { Mutant } from './mutant.ts'
import { row, summary, survived } from './table.ts'
import { tryMutant } from './trial.ts'
import { ResultStore } from './result-store.ts'
import { BuildCopy } from './build-copy.ts'

const [first] = sample
if (first === undefined) throw new Error('there is a sample')
const caught = { title: 'a test', file: 'raft/election.test.js' }

t.test('the tests of the mutated code catch every mutant of the sample', async (t) => {
  build()
  const workshop = new BuildCopy(root)
  t.teardown(() => workshop.dispose())
  const verdicts = new ResultStore(temporaryDirectory(t))
  const options = { repository: root, seeds: 0, withTests: true, verdicts, resume: false }
  const found = []
  for (const mutant of sample) found.push(await tryMutant(mutant, workshop, options))
  t.equal(found.length, 6)
  t.same(found.filter(survived).map(row), [])
})

t.test('saved results survive a restart, even if the last line is incomplete', async (t) => {
  const directory = temporaryDirectory(t)
  const before = new ResultStore(directory)
  const said = before.saveTests(first, caught)
  const hunted = before.saveSimulator(first, { budget: 60, seeds: 7, why: 'S1' })
  appendFileSync(join(directory, '.holdfast/mutants.jsonl'), '{"mutant":')
  const after = new ResultStore(directory)
  t.same(after.tests(first), said)
  t.same(after.simulator(first, 60), hunted)
})

t.test('a result only counts for the same edits, and for the simulator only for the same seeds', async (t) => {
  const verdicts = new ResultStore(temporaryDirectory(t))
  const other: Mutant = { ...first, edits: [{ file: 'src/x.ts', find: 'a', put: 'b' }] }
  verdicts.saveTests(first, caught)
  t.equal(verdicts.tests(first)?.caught?.title, 'a test')
  t.equal(verdicts.tests(other), null)
  verdicts.saveTests(first, null)
  t.equal(verdicts.tests(first), null, 'a mutant that survived is tried again')
  verdicts.saveSimulator(first, { budget: 60, seeds: 7, why: 'S1' })
  t.equal(verdicts.simulator(other, 60), null)
  t.equal(verdicts.simulator(first, 7)?.seeds, 7)
  t.equal(verdicts.simulator(first, 6), null, 'fewer seeds would not have found it')
  t.equal(verdicts.simulator({ ...first, faults: 'disk' }, 60), null)
  verdicts.saveSimulator(first, { budget: 60, seeds: null, why: '' })
  t.equal(verdicts.simulator(first, 60)?.seeds, null)
  t.equal(verdicts.simulator(first, 61), null, 'the next seed might find it')
  t.equal(verdicts.cleared(first), 60, 'seeds that passed are not repeated')
  t.equal(verdicts.cleared(other), 0)
})

t.test(
  'the summary counts mutants that the simulator missed as more seeds than it ran, and names survivors',
  async (t) => {
    const verdicts = new ResultStore(temporaryDirectory(t))
    const [a, b, c] = mutants
      .filter(({ unseen }) => unseen === undefined)
      .slice(0, 3)
      .map((mutant, position) => ({
        mutant,
        tests: verdicts.saveTests(mutant, position === 0 ? caught : null),
        simulator: verdicts.saveSimulator(mutant, { budget: 60, seeds: [null, 9, null][position] ?? null, why: '' }),
      }))
    if (a === undefined || b === undefined || c === undefined) throw new Error('there are three')
    t.same([a, b, c].map(survived), [false, false, true])
    t.match(
      summary([a, b, c], 60),
      /3 mutants: 1 caught by a test, 1 by the simulator within 60 seeds, 1 survived both/,
    )
    t.match(summary([a, b, c], 60), /median of seeds: above 60 over the 3 in reach of the simulator/)
    t.match(summary([a, b], 60), /median of seeds: 9 /)
    t.match(row(c), /\| - \| >60 \|/)
  },
)
