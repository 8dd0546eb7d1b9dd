// Finds a test that catches a mutant: one that fails or hangs with it, and passes without it.
import type { Baselines } from './baselines.ts'
import type { BuildCopy } from './build-copy.ts'
import { filesNamed, likelyFiles, otherFiles } from './candidates.ts'
import type { TestSelection } from './catchers.ts'
import { cheapestFirst, groupOf, installNeeds } from './groups.ts'
import type { Mutant } from './mutant.ts'
import { runTest } from './test-process.ts'

/** A test hangs if it prints nothing for this long, and for `hangFactor` times its longest silence without a mutant. */
const hangMinMs = 10_000
const hangFactor = 10

export interface Catch extends TestSelection {
  readonly hasHung: boolean
}

export interface TrialOptions {
  readonly copy: BuildCopy
  readonly baselines: Baselines
  /** The test that is known to catch the mutant. */
  readonly recorded: TestSelection | undefined
}

/** Returns null if the mutant survives. */
export async function tryMutant(mutant: Mutant, options: TrialOptions): Promise<Catch | null> {
  const { copy, recorded } = options
  copy.apply(mutant.edits)
  for (const test of testsFor(mutant, recorded)) {
    const caught = await tryTest(test, options)
    if (caught === null) continue
    // If a test catches the mutant only after the earlier tests of its file, its title is of no use.
    const needsWholeFile =
      test.title === null && test.file === recorded?.file && [null, caught.title].includes(recorded.title)
    return needsWholeFile ? { ...caught, title: null } : { ...caught, title: test.title ?? caught.title }
  }
  return null
}

/** The recorded test comes first, also if its file has moved to another tier. The search leaves the release tier for last. */
function* testsFor(mutant: Mutant, recorded: TestSelection | undefined): Generator<TestSelection> {
  const isInCi = (file: string): boolean => groupOf(file).tier !== 'release'
  const namesakes = recorded === undefined ? [] : cheapestFirst(filesNamed(recorded.file))
  if (recorded !== undefined) {
    if (namesakes.includes(recorded.file) && (isInCi(recorded.file) || !mutant.isSafety)) yield recorded
    for (const file of namesakes) if (file !== recorded.file && isInCi(file)) yield { ...recorded, file }
  }
  const likely = cheapestFirst([...namesakes, ...likelyFiles(mutant)])
  const inCi = [...likely, ...cheapestFirst(otherFiles(mutant))].filter(isInCi)
  for (const file of new Set([...inCi, ...likely])) yield { file, title: null }
}

async function tryTest(test: TestSelection, { copy, baselines }: TrialOptions): Promise<Catch | null> {
  await installNeeds(test.file)
  await copy.prepare(test.file)
  let limitMs = Infinity
  const { kind, title } = await runTest(copy.root, test, (silentMs) => {
    // The limit depends on the machine, so it is measured when a process first appears to hang.
    if (silentMs >= hangMinMs)
      void baselines.resultOf(test).then(({ silenceMs }) => (limitMs = Math.max(hangMinMs, silenceMs * hangFactor)))
    return silentMs >= limitMs
  })
  if (kind === 'passed' || (await baselines.resultOf(test)).kind !== 'passed') return null
  return { file: test.file, title, hasHung: kind === 'hung' }
}
