// A copy of the build that contains a whole sample behind switches, and runs tests with any of its mutants active.
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { dirname, join, relative } from 'node:path'
import { root } from '../../../support/checkout.ts'
import { BuildCopy } from '../build-copy.ts'
import type { TestSelection } from '../catchers.ts'
import { groupOf } from '../groups.ts'
import type { Edit } from '../../../support/edits.ts'
import { runTest } from '../test-process.ts'
import type { TestResult } from '../test-process.ts'
import { javaScriptOf } from './javascript.ts'
import { withSwitches } from './sample.ts'
import type { RandomMutant } from './sample.ts'

/** Shrinking a counterexample would only cost time. */
const noShrinking: Edit = {
  file: 'test/support/fast-check.ts',
  find: 'seed: propertySeed',
  put: 'seed: propertySeed, endOnFailure: true',
}

/** A mutant hangs a test that prints nothing for this long, and for `hangFactor` times its longest silence without it. */
const hangMinMs = 3000
const hangFactor = 5
/** The silence that ends a run whose test has no baseline yet. Such a run never kills a mutant. */
const silenceMaxMs = { quick: 15_000, long: 90_000, release: 900_000 }

export interface SwitchedResult extends TestResult {
  /** The mutants that the process reached, active or not, in the order in which it first reached them. */
  readonly reached: readonly RandomMutant[]
}

export interface TestRunner {
  /** Runs a test without a mutant, at most once. */
  baselineOf(test: TestSelection): Promise<SwitchedResult>
  run(test: TestSelection, active: readonly RandomMutant[]): Promise<SwitchedResult>
}

export class SwitchedBuild implements TestRunner, Disposable {
  readonly #copy = new BuildCopy()
  readonly #mutants: ReadonlyMap<string, RandomMutant>
  readonly #baselines = new Map<string, Promise<SwitchedResult>>()

  constructor(sample: readonly RandomMutant[]) {
    this.#mutants = new Map(sample.map((mutant) => [mutant.id, mutant]))
    const files = new Set(sample.map(({ file }) => file))
    this.#copy.apply([noShrinking, ...Array.from(files, (file) => switchesIn(file, sample))])
  }

  baselineOf(test: TestSelection): Promise<SwitchedResult> {
    const result = this.#baselines.get(keyOf(test)) ?? this.#run(test, [], silenceMaxMs.release)
    this.#baselines.set(keyOf(test), result)
    return result
  }

  async run(test: TestSelection, active: readonly RandomMutant[]): Promise<SwitchedResult> {
    const baseline = await this.#baselines.get(keyOf(test))
    if (baseline === undefined) return this.#run(test, active, silenceMaxMs[groupOf(test.file).tier])
    return this.#run(test, active, Math.max(hangMinMs, baseline.silenceMs * hangFactor))
  }

  [Symbol.dispose](): void {
    this.#copy[Symbol.dispose]()
  }

  async #run(test: TestSelection, active: readonly RandomMutant[], limitMs: number): Promise<SwitchedResult> {
    const directory = mkdtempSync(join(this.#copy.root, 'run-'))
    const log = join(directory, 'reached')
    writeFileSync(log, '')
    const result = await runTest(this.#copy.root, test, (silentMs) => silentMs >= limitMs, {
      MUTANTS_ACTIVE: active.map(({ id }) => id).join(),
      MUTANTS_LOG: log,
      TEST_RUNS: 'reduced',
      // A test that is killed at its first failure leaves its temporary files behind.
      TMPDIR: directory,
      // A mutant can allocate without end.
      NODE_OPTIONS: '--max-old-space-size=1500',
    })
    const ids = new Set(readFileSync(log, 'utf8').split('\n'))
    rmSync(directory, { recursive: true, force: true, maxRetries: 3 })
    return { reached: [...ids].flatMap((id) => this.#mutants.get(id) ?? []), ...result }
  }
}

function keyOf({ file, title }: TestSelection): string {
  return JSON.stringify([file, title])
}

function switchesIn(file: string, sample: readonly RandomMutant[]): Edit {
  const find = readFileSync(join(root, file), 'utf8')
  const mutants = sample.filter((mutant) => mutant.file === file)
  const switchPath = relative(dirname(file), 'test/search/mutants/random/switch.ts')
  const switched = withSwitches(javaScriptOf(file).code, mutants)
  // An import takes effect from anywhere in a module, and at the end it cannot displace a hashbang.
  return { file, find, put: `${switched}\nimport { isMutantActive } from '${switchPath}';\n` }
}
