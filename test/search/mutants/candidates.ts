// Lists the test files that may catch a mutant. Paths are those of source files, relative to the repository.
import { existsSync, readdirSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { root } from '../../support/checkout.ts'
import type { Mutant } from './mutant.ts'

/** Directories of simulated cluster tests, which may catch any mutant of `src`. */
const clusterTests = ['test/search/sim/histories', 'test/search/sim/partitions']

/** The likeliest files: those that the mutant lists, and those that are named after the files that it edits. */
export function likelyFiles({ edits, tests = [] }: Mutant): readonly string[] {
  const namedAfter = (file: string) =>
    filesIn(mirrorOf(file)).filter((test) => basename(test).startsWith(basename(file, '.ts')))
  return [...tests.flatMap((test) => filesNamed(`test/${test}`)), ...sourcesOf(edits).flatMap(namedAfter)]
}

/** The files in the directories that mirror the edited files, and the simulated cluster tests. */
export function otherFiles({ edits }: Mutant): readonly string[] {
  const mirrors = sourcesOf(edits).map(mirrorOf)
  return mirrors.length === 0 ? [] : [...mirrors, ...clusterTests].flatMap(filesIn)
}

/** The test files with the same name as this path, whatever suffix shows their tier. */
export function filesNamed(path: string): readonly string[] {
  const stem = path.replace(/(\.[a-z]+)*\.test\.ts$/, '')
  return filesIn(dirname(stem)).filter((file) => file.startsWith(`${stem}.`))
}

function sourcesOf(edits: Mutant['edits']): readonly string[] {
  return edits.map(({ file }) => file).filter((file) => file.startsWith('src/'))
}

/** Returns the test directory for a source file, falling back to the nearest parent directory that exists. */
function mirrorOf(file: string): string {
  const directory = dirname(file).replace(/^src/, 'test/modules')
  return existsSync(join(root, directory)) ? directory : mirrorOf(dirname(file))
}

function filesIn(directory: string): readonly string[] {
  const names = existsSync(join(root, directory)) ? readdirSync(join(root, directory)) : []
  return names
    .filter((name) => name.endsWith('.test.ts'))
    .map((name) => join(directory, name))
    .sort()
}
