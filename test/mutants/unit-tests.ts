// Runs test files against a mutant until one fails: those named after the mutated file, those that the mutant lists,
// the rest of their directory, and the simulated cluster tests.
import { existsSync, readdirSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { runChild } from './child.ts'
import type { Mutant } from './mutant.ts'

/** Directories of simulated cluster tests, which run last for every mutant. */
const clusterTests = ['sim/histories', 'sim/properties']

/** The result of one test file. */
export type TestResult =
  | { readonly kind: 'passed' }
  /** The title of the first failed test. */
  | { readonly kind: 'failed'; readonly title: string }
  /** The test printed nothing within the time limit. */
  | { readonly kind: 'stuck' }

/** Test files below `build/test`, in the order in which they run. */
export function testsFor(root: string, { edits, tests = [] }: Mutant): readonly string[] {
  const found: string[] = []
  for (const { file } of edits) {
    const stem = basename(file, '.ts')
    found.push(...testsIn(root, mirrorOf(root, file)).filter((test) => basename(test).startsWith(stem)))
  }
  found.push(...tests.flatMap((test) => filesNamed(root, test)))
  const folders = edits.map(({ file }) => mirrorOf(root, file))
  for (const directory of [...folders, ...clusterTests]) found.push(...testsIn(root, directory))
  return [...new Set(found)]
}

export async function runTest(root: string, test: string, silenceMs: number): Promise<TestResult> {
  let title = test
  let hasFailed = false
  const take = (line: string): boolean => {
    title = /^# Subtest: (.*)$/.exec(line)?.[1] ?? title
    hasFailed ||= /^\s*not ok /.test(line)
    return hasFailed
  }
  const end = await runChild([join('build/test', test)], { cwd: root, silenceMs, take })
  if (end.kind === 'silent') return { kind: 'stuck' }
  if (hasFailed) return { kind: 'failed', title }
  const isFine = end.kind === 'ended' && end.status === '0'
  return isFine ? { kind: 'passed' } : { kind: 'failed', title: `${title}, which ended the process` }
}

/** Returns the test directory for a source file, falling back to the nearest parent directory that exists. */
function mirrorOf(root: string, file: string): string {
  const directory = dirname(file).replace(/^src\/?/, '')
  return existsSync(join(root, 'build/test', directory)) ? directory : mirrorOf(root, dirname(file))
}

/** The test files with this name, whatever suffix shows their tier. */
function filesNamed(root: string, test: string): readonly string[] {
  const files = testsIn(root, dirname(test)).filter((file) => file.startsWith(`${test}.`))
  return files.length > 0 ? files : [`${test}.test.js`]
}

function testsIn(root: string, directory: string): readonly string[] {
  return readdirSync(join(root, 'build/test', directory))
    .filter((name) => name.endsWith('.test.js'))
    .map((name) => join(directory, name))
    .sort()
}
