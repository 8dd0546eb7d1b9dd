// Reads and writes catchers.tsv, which has a line for each mutant: its name, and the file and title of a test that
// catches it. `npm test -- mutants --update` generates the file.
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { root } from '../../support/checkout.ts'
import { mutants } from './catalog.ts'

export interface TestSelection {
  /** A source file, relative to the repository. */
  readonly file: string
  /** The title of a top-level test, or null for the whole file. */
  readonly title: string | null
}

const path = join(root, 'test/search/mutants/catchers.tsv')

/** The recorded tests, by the name of the mutant. */
export function readCatchers(): Map<string, TestSelection> {
  const lines = readFileSync(path, 'utf8').split('\n').filter(Boolean)
  const rows = lines.map((line) => line.split('\t'))
  return new Map(rows.map(([name = '', file = '', title = null]) => [name, { file, title }]))
}

/** Also removes the lines of mutants that no longer exist. */
export function saveCatcher(mutant: string, catcher: TestSelection): void {
  const catchers = readCatchers().set(mutant, catcher)
  const lines = mutants.flatMap(({ name }) => {
    const { file, title = null } = catchers.get(name) ?? {}
    return file === undefined ? [] : `${[name, file, ...(title === null ? [] : [title])].join('\t')}\n`
  })
  writeFileSync(path, lines.join(''))
}
