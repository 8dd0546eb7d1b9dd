// Decides which mutants of a sample the tests kill. A mutant is killed if it alone fails a test that passes without it.
//
// Most mutants fail one of a few likely test files, so each is first tried alone against those. Running every other file
// for each remaining mutant would take hours. The remaining mutants therefore run together, and a failure is narrowed down
// to one of them. One mutant can mask another in such a run, which can only lower the score.
import { basename } from 'node:path'
import type { TestSelection } from '../catchers.ts'
import type { RandomMutant } from './sample.ts'
import type { SwitchedResult, TestRunner } from './switched-build.ts'

const likelyFilesMax = 3

export interface Kill extends TestSelection {
  readonly mutant: RandomMutant
  readonly hasHung: boolean
}

export class Measurement {
  /** The mutants that no test has killed so far. */
  readonly alive: Set<RandomMutant>
  readonly reached = new Set<RandomMutant>()
  /** The files that fail without a mutant, and so say nothing about one. */
  readonly failingFiles = new Set<string>()
  readonly #runner: TestRunner
  readonly #onKill: (kill: Kill) => void

  constructor(sample: readonly RandomMutant[], runner: TestRunner, onKill: (kill: Kill) => void) {
    this.alive = new Set(sample)
    this.#runner = runner
    this.#onKill = onKill
  }

  /** Tries a mutant against the likeliest of these files. Each of them also runs once without a mutant. */
  async tryAlone(mutant: RandomMutant, files: readonly string[]): Promise<void> {
    const candidates = []
    for (const file of files) {
      const { kind, reached } = await this.#runner.baselineOf({ file, title: null })
      if (kind === 'passed' && reached.includes(mutant)) candidates.push({ file, rank: rankOf(file, mutant, reached) })
    }
    for (const { file } of candidates.sort((a, b) => b.rank - a.rank).slice(0, likelyFilesMax))
      if (await this.#killOne({ file, title: null }, [mutant])) return
  }

  /** Runs a file with the live mutants together, until it passes with those that remain. */
  async tryTogether(file: string, mutants: readonly RandomMutant[] = [...this.alive]): Promise<void> {
    const active = mutants.filter((mutant) => this.alive.has(mutant))
    if (active.length === 0) return
    const wholeFile = { file, title: null }
    const result = await this.#run(wholeFile, active)
    if (result.kind === 'passed') return

    const suspects = result.reached.filter((mutant) => active.includes(mutant))
    if (result.title !== null && (await this.#narrow({ file, title: result.title }, suspects)))
      return this.tryTogether(file, active)
    // The failure may depend on the earlier tests of the file.
    if (await this.#narrow(wholeFile, suspects)) return this.tryTogether(file, active)
    if ((await this.#runner.baselineOf(wholeFile)).kind !== 'passed') this.failingFiles.add(file)
    // The failure takes several mutants.
    else if (active.length > 1) for (const half of halvesOf(active)) await this.tryTogether(file, half)
  }

  /** Looks among the suspects of a failure for one that fails the test alone. Returns whether it has killed one. */
  async #narrow(test: TestSelection, suspects: readonly RandomMutant[]): Promise<boolean> {
    if ((await this.#runner.baselineOf(test)).kind !== 'passed') return false
    // The mutant that was reached last before the failure is the likeliest cause.
    return (await this.#killOne(test, suspects.slice(-1))) || this.#killOne(test, suspects.slice(0, -1))
  }

  /** Bisects the suspects against a test that passes without them. Returns whether it has killed one. */
  async #killOne(test: TestSelection, suspects: readonly RandomMutant[]): Promise<boolean> {
    const [first] = suspects
    if (first === undefined) return false
    const { kind, title, reached } = await this.#run(test, suspects)
    const involved = reached.filter((mutant) => suspects.includes(mutant))
    if (kind === 'passed' || involved.length === 0) return false
    if (suspects.length === 1) {
      // A stall of the machine looks like a hang, so that has to happen twice.
      if (kind === 'hung' && (await this.#run(test, suspects)).kind === 'passed') return false
      // Another job may have killed the mutant meanwhile.
      if (this.alive.delete(first)) this.#onKill({ mutant: first, file: test.file, title, hasHung: kind === 'hung' })
      return true
    }
    const [earlier, later] = halvesOf(involved)
    return (await this.#killOne(test, later)) || this.#killOne(test, earlier)
  }

  async #run(test: TestSelection, active: readonly RandomMutant[]): Promise<SwitchedResult> {
    const result = await this.#runner.run(test, active)
    for (const mutant of result.reached) this.reached.add(mutant)
    return result
  }
}

/** A test file ranks highest if it is named after the mutated file, and otherwise by how much of that file it reaches. */
function rankOf(testFile: string, { file }: RandomMutant, reached: readonly RandomMutant[]): number {
  if (basename(testFile).startsWith(`${basename(file, '.ts')}.`)) return Number.MAX_SAFE_INTEGER
  const inFile = reached.filter((mutant) => mutant.file === file).length
  // The fraction breaks ties in favor of the test that is most specific.
  return inFile + inFile / (reached.length + 1)
}

function halvesOf<Item>(items: readonly Item[]): readonly [readonly Item[], readonly Item[]] {
  const middle = Math.floor(items.length / 2)
  return [items.slice(0, middle), items.slice(middle)]
}
