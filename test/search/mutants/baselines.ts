// Runs tests without a mutant, each at most once. A test that fails even then says nothing about a mutant.
import { BuildCopy } from './build-copy.ts'
import type { TestSelection } from './catchers.ts'
import { groupOf } from './groups.ts'
import { runTest } from './test-process.ts'
import type { TestResult } from './test-process.ts'

const silenceMaxMs = 900_000

export class Baselines implements Disposable {
  /** The files that failed when they ran as a whole. */
  readonly failingFiles = new Set<string>()
  readonly #results = new Map<string, Promise<TestResult>>()
  /** A suite's `before` step rewrites the build, so each such step has its own copy. */
  readonly #copies = new Map<unknown, BuildCopy>()

  resultOf(test: TestSelection): Promise<TestResult> {
    const key = JSON.stringify([test.file, test.title])
    return this.#results.getOrInsertComputed(key, () => this.#run(test))
  }

  [Symbol.dispose](): void {
    for (const copy of this.#copies.values()) copy[Symbol.dispose]()
  }

  async #run(test: TestSelection): Promise<TestResult> {
    const { before } = groupOf(test.file)
    const copy = this.#copies.getOrInsertComputed(before, () => new BuildCopy())
    await copy.prepare(test.file)
    const result = await runTest(copy.root, test, (silentMs) => silentMs >= silenceMaxMs)
    if (result.kind !== 'passed' && test.title === null) this.failingFiles.add(test.file)
    return result
  }
}
