// Runs one mutant against the tests, then the simulator. A run that hangs counts as caught only if the unmutated code
// takes at most a tenth of the time. Otherwise it gets more time, because the machine may just be slow.
import type { Mutant } from './mutant.ts'
import { searchSeeds } from './seeds.ts'
import type { SeedSearchResult, SeedRange } from './seeds.ts'
import { runTest, testsFor } from './unit-tests.ts'
import type { TestResult } from './unit-tests.ts'
import type { Caught, SimulatorResult, SavedSimulatorResult, SavedTestResult, ResultStore } from './result-store.ts'
import type { BuildCopy } from './build-copy.ts'

const firstSilenceMs = 120_000
const slowerThanOriginal = 10
/** The maximum delay of `setTimeout`. */
const endlessMs = 2 ** 31 - 1

export interface TrialOptions {
  readonly repository: string
  /** The maximum number of seeds; 0 means that the simulator is not used. */
  readonly seeds: number
  readonly withTests: boolean
  readonly verdicts: ResultStore
  /** Whether earlier results are reused. */
  readonly resume: boolean
}

export interface TrialResult {
  readonly mutant: Mutant
  /** Null if the tests were not run. */
  readonly tests: SavedTestResult | null
  readonly simulator: SavedSimulatorResult | null
}

export async function tryMutant(mutant: Mutant, copy: BuildCopy, options: TrialOptions): Promise<TrialResult> {
  const { verdicts, seeds, resume, withTests, repository } = options
  const usesSimulator = seeds > 0 && mutant.unseen === undefined
  let tests = resume ? verdicts.tests(mutant) : null
  let simulator = resume && usesSimulator ? verdicts.simulator(mutant, seeds) : null
  copy.apply(mutant.edits)
  try {
    if (withTests) {
      const lastTime = verdicts.tests(mutant)?.caught?.file ?? null
      tests ??= verdicts.saveTests(mutant, await firstTestToFail(mutant, copy, { repository, lastTime }))
    }
    if (usesSimulator) simulator ??= verdicts.saveSimulator(mutant, await seedsToFail(mutant, copy.root, options))
    return { mutant, tests, simulator }
  } finally {
    copy.restore(mutant.edits)
  }
}

async function firstTestToFail(
  mutant: Mutant,
  copy: BuildCopy,
  { repository, lastTime }: { readonly repository: string; readonly lastTime: string | null },
): Promise<Caught> {
  const { root } = copy
  const all = testsFor(root, mutant)
  const inOrder = lastTime !== null && all.includes(lastTime) ? [...new Set([lastTime, ...all])] : all
  for (const file of inOrder) {
    const run = (directory: string, silenceMs: number): Promise<TestResult> => runTest(directory, file, silenceMs)
    const verdict = await runWithAdaptiveTimeout(run, { root, repository })
    if (verdict.kind === 'passed' || !(await passesWithout(mutant, file, copy))) continue
    return { title: verdict.kind === 'failed' ? verdict.title : `${file}, which did not end`, file }
  }
  return null
}

/** Whether the test passes on unmutated code. If it does not, its failure says nothing about the mutant. */
async function passesWithout({ edits }: Mutant, test: string, copy: BuildCopy): Promise<boolean> {
  const known = copy.passes.get(test)
  if (known !== undefined) return known
  copy.restore(edits)
  const { kind } = await runTest(copy.root, test, endlessMs)
  copy.passes.set(test, kind === 'passed')
  copy.apply(edits)
  return kind === 'passed'
}

async function seedsToFail(mutant: Mutant, root: string, options: TrialOptions): Promise<SimulatorResult> {
  const { repository, seeds, verdicts, resume } = options
  const faults: SeedRange['faults'] = mutant.faults ?? 'all'
  // Loop so that the search can continue after a seed that timed out but was only slow.
  for (let from = resume ? verdicts.cleared(mutant) + 1 : 1; from <= seeds;) {
    const range: SeedRange = { from, to: seeds, faults }
    const first = await searchSeeds(root, range, firstSilenceMs)
    if (first.kind === 'clean') break
    if (first.kind === 'failed') return { budget: seeds, seeds: first.seed, why: first.why }
    const one = { from: first.seed, to: first.seed, faults }
    const again = await runWithAdaptiveTimeout((directory, silenceMs) => searchSeeds(directory, one, silenceMs), {
      root,
      repository,
    })
    if (again.kind === 'failed') return { budget: seeds, seeds: again.seed, why: again.why }
    if (again.kind === 'stuck') return { budget: seeds, seeds: again.seed, why: 'did not end' }
    from = first.seed + 1
  }
  return { budget: seeds, seeds: null, why: '' }
}

/**
 * Runs the mutant. On a timeout, times the unmutated code, and reruns the mutant with a longer limit if that was slow
 * too.
 */
async function runWithAdaptiveTimeout<T extends TestResult | SeedSearchResult>(
  run: (root: string, silenceMs: number) => Promise<T>,
  { root, repository }: { readonly root: string; readonly repository: string },
): Promise<T> {
  const first = await run(root, firstSilenceMs)
  if (first.kind !== 'stuck') return first
  const began = performance.now()
  await run(repository, endlessMs)
  const originalMs = performance.now() - began
  if (originalMs * slowerThanOriginal <= firstSilenceMs) return first
  return run(root, originalMs * slowerThanOriginal)
}
