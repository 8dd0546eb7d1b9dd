// Finds out whether the tests notice a mutant. Runs, until one fails: the files that mirror the changed code, those
// that the mutant names, the rest of the folder, and histories of whole clusters.
import { existsSync, readdirSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { runChild } from './child.ts'
import type { Mutant } from './mutant.ts'

/** Tests of whole clusters, for changes in their parts. */
const stories = ['sim/histories', 'sim/properties']

/** The result of one test file. */
export type Verdict =
  | { readonly kind: 'passed' }
  /** The title of the first failed test. */
  | { readonly kind: 'failed'; readonly title: string }
  /** It printed nothing within the time limit. */
  | { readonly kind: 'stuck' }

/** Test files below `build/test`, in the order in which they run. */
export function testsFor(root: string, { edits, tests = [] }: Mutant): readonly string[] {
  const found: string[] = []
  for (const { file } of edits) {
    const stem = basename(file, '.ts')
    found.push(...testsIn(root, mirrorOf(root, file)).filter((test) => basename(test).startsWith(stem)))
  }
  found.push(...tests.map((test) => `${test}.test.js`))
  const folders = edits.map(({ file }) => mirrorOf(root, file))
  for (const folder of [...folders, ...stories]) found.push(...testsIn(root, folder))
  return [...new Set(found)]
}

export async function runTest(root: string, test: string, silenceMs: number): Promise<Verdict> {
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

/** The folder with the tests of a source file. Small folders are tested in the one above. */
function mirrorOf(root: string, file: string): string {
  const folder = dirname(file).replace(/^src\/?/, '')
  return existsSync(join(root, 'build/test', folder)) ? folder : mirrorOf(root, dirname(file))
}

function testsIn(root: string, folder: string): readonly string[] {
  return readdirSync(join(root, 'build/test', folder))
    .filter((name) => name.endsWith('.test.js'))
    .map((name) => join(folder, name))
    .sort()
}
