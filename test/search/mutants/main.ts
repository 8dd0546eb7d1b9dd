// `npm test -- mutants` applies one deliberate bug at a time to a copy of the build, and checks that a test catches it.
//
//   --only TEXT    only the mutants with this text in their names, or with this number or commit
//   --fixes        only the mutants that revert past fixes
//   --unrecorded   only the mutants that have no line in catchers.tsv
//   --update       write the tests that catch them to catchers.tsv
//   --searches     run no tests, but only the searches, and report the CPU time that each safety mutant takes
//   --seconds N    with --searches, the CPU time for each mutant; the default is 300
//   --from S       with --searches, the first seed; the default is 1
//   --jobs N       try N mutants at once; the default is one per core with --searches, and otherwise one more
//
// The exit code is 1 if a mutant survives, or if CI misses too many past fixes (test/search/mutants/README.md).
//
// `--random N` instead measures the tests with N mechanical mutants. A survivor does not fail that run.
//
//   --modules A,B  the directories or files in src to mutate, such as lockfsm or node,storage
//   --seed S       the seed of the sample; the default is 1
//   --tests A,B    the directories or files in test to run; the default is every in-process test of CI
//   --only A,B     only the mutants of the sample with these ids
import { availableParallelism } from 'node:os'
import { checkFlag, readFlags } from '../../support/commands/flags.ts'
import { whenInterrupted } from '../../support/commands/interrupted.ts'
import { root } from '../../support/checkout.ts'
import { Baselines } from './baselines.ts'
import { BuildCopy } from './build-copy.ts'
import { mutants } from './catalog.ts'
import { readCatchers, saveCatcher } from './catchers.ts'
import { groupOf } from './groups.ts'
import type { Mutant } from './mutant.ts'
import { measureRandomMutants } from './random/command.ts'
import { head, problems, row, summary } from './table.ts'
import type { TrialResult } from './table.ts'
import { tryMutant } from './trial.ts'
import { measureSearches } from './searches.ts'

const { values } = readFlags(import.meta.url, {
  options: {
    only: { type: 'string', default: '' },
    fixes: { type: 'boolean', default: false },
    unrecorded: { type: 'boolean', default: false },
    update: { type: 'boolean', default: false },
    searches: { type: 'boolean', default: false },
    seconds: { type: 'string', default: '300' },
    from: { type: 'string', default: '1' },
    jobs: { type: 'string' },
    random: { type: 'string' },
    modules: { type: 'string' },
    seed: { type: 'string' },
    tests: { type: 'string' },
  },
})
// Tests often wait for a process, or hang with their mutant, so one job for each core would leave the machine partly idle.
const jobs = Number(values.jobs ?? availableParallelism() + (values.searches ? 0 : 1))
checkFlag(Number.isInteger(jobs) && jobs >= 1, '--jobs needs a number of mutants to try at once')
const seconds = Number(values.seconds)
checkFlag(seconds > 0 && seconds <= 86_400, '--seconds needs a positive number of at most a day')
const from = Number(values.from)
checkFlag(Number.isSafeInteger(from) && from >= 0, '--from needs a whole number')
const catchers = readCatchers()
const chosen = mutants
  .filter(({ name, number, breaks }) => name.includes(values.only) || [`${number}`, breaks].includes(values.only))
  .filter(({ name, isPastFix = false }) => (isPastFix || !values.fixes) && !(values.unrecorded && catchers.has(name)))
  .filter(({ measuresSearches = false }) => measuresSearches || !values.searches)

// Exiting also removes the copies and kills the children.
whenInterrupted(() => process.exit(1))
// Each copy and each child has a listener for that.
process.setMaxListeners(0)
process.chdir(root)
const baselines = new Baselines()
const results: TrialResult[] = []
let outdated = 0
await (values.random === undefined ? tryCatalog() : tryRandomSample())

async function tryCatalog(): Promise<void> {
  for (const flag of ['modules', 'seed', 'tests'] as const)
    checkFlag(values[flag] === undefined, `--${flag} needs --random`)
  checkFlag(chosen.length > 0, 'no mutant matches these flags')
  const failures = values.searches ? await measureSearches(chosen, { from, seconds, jobs }) : await runTests()
  for (const failure of failures) console.log(failure)
  process.exitCode = Math.sign(failures.length)
}

async function tryRandomSample(): Promise<void> {
  for (const flag of ['fixes', 'unrecorded', 'update', 'searches'] as const)
    checkFlag(!values[flag], `--${flag} cannot be combined with --random`)
  const count = Number(values.random)
  checkFlag(Number.isSafeInteger(count) && count >= 1, '--random needs a number of mutants')
  const seed = Number(values.seed ?? 1)
  checkFlag(Number.isSafeInteger(seed) && seed >= 0, '--seed needs a whole number')
  const listOf = (text = ''): readonly string[] => text.split(/[,\s]+/).filter(Boolean)
  const modules = listOf(values.modules)
  checkFlag(modules.length > 0, '--random needs the code to mutate, such as --modules lockfsm')
  const tests = listOf(values.tests ?? 'test')
  await measureRandomMutants({ count, seed, modules, tests, ids: listOf(values.only), jobs })
}

/** Looks for a test that catches each mutant. Returns the reasons for which the run fails. */
async function runTests(): Promise<readonly string[]> {
  console.log(head)
  // Load can make a test of a real deadline fail, which would count as a catch.
  const alone = chosen.filter(({ name }) => {
    const recorded = catchers.get(name)
    return recorded !== undefined && ['leases', 'deadlines'].includes(groupOf(recorded.file).phase)
  })
  const queue = chosen.filter((mutant) => !alone.includes(mutant))
  await Promise.all(Array.from({ length: Math.min(jobs, queue.length) }, () => work(queue)))
  if (alone.length > 0) await work(alone)

  console.log(`\n${summary(results)} This run took ${Math.round(process.uptime())} s.`)
  if (outdated > 0 && !values.update) console.log(`Outdated lines in catchers.tsv: ${outdated}. Run with --update.`)
  return [
    ...problems(results, mutants),
    ...[...baselines.failingFiles].map((file) => `fails without a mutant: ${file}`),
  ]
}

/** Tries the waiting mutants one after the other in a private copy of the build. */
async function work(waiting: Mutant[]): Promise<void> {
  using copy = new BuildCopy()
  for (let mutant = waiting.shift(); mutant !== undefined; mutant = waiting.shift()) {
    const recorded = catchers.get(mutant.name)
    const caught = await tryMutant(mutant, { copy, baselines, recorded })
    results.push({ mutant, caught })
    console.log(row({ mutant, caught }))
    if (caught === null || (caught.file === recorded?.file && caught.title === recorded.title)) continue
    outdated++
    if (values.update) saveCatcher(mutant.name, caught)
  }
}
