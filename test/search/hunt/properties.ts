// The search that runs the property tests with fresh seeds and their full run counts, one file in each turn.
import { importsOf, read, sourcesIn } from '../../support/sources.ts'
import { fromRoot } from '../../support/checkout.ts'
import type { Search } from './hunt.ts'

const propertyCall = /\b(fc\.(assert|sample)|checkProperty)\(/
/** It defines `checkProperty`, and so contains the calls without having a property. */
const wrapper = 'test/support/fast-check.ts'

/** The test files that check a property, directly or in imported test code. */
export function propertyFiles(): readonly string[] {
  return sourcesIn('test').filter(
    // The tests of the hunt and of the settings of fast-check contain the calls, but no property of the product.
    (file) => /^test\/(?!search\/hunt\/|support\/).*\.test\.ts$/.test(file) && mentions(testCodeOf(file), propertyCall),
  )
}

/**
 * Takes the files in turn, starting at a random one so that short hunts cover different files.
 * @param isInstalled For each program that a file may need, whether this machine has it.
 */
export function propertySearch(all: readonly string[], isInstalled: Readonly<Record<string, boolean>> = {}): Search {
  const missing = Object.keys(isInstalled).filter((program) => isInstalled[program] === false)
  const missingFor = (file: string) => missing.find((program) => mentions(testCodeOf(file), RegExp(`'${program}'`)))
  const files = all.filter((file) => missingFor(file) === undefined)
  let first = 0
  let turns = 0
  return {
    name: 'properties',
    unit: 'files',
    weight: 4,
    omissions: () => [
      ...all.flatMap((file) => (files.includes(file) ? [] : `${file} not run, because ${missingFor(file)} is missing`)),
      ...(turns < files.length
        ? [`${files.length - turns} of ${files.length} files not reached, because the hunt ended first`]
        : []),
    ],
    next(seed) {
      if (turns === 0) first = seed
      const file = files[(first + turns++) % files.length] ?? ''
      const pattern = mentions(testCodeOf(file).slice(1), propertyCall) ? null : titlePattern(read(file))
      return {
        args: [fromRoot(file)],
        env: { PROPERTY_SEED: `${seed}`, TEST_RUNS: '', TAP_TIMEOUT: '0', ...(pattern && { TAP_GREP: pattern }) },
        failureLine: /^\s*not ok /,
        hangMs: 300_000,
        repeat: () => `PROPERTY_SEED=${seed} npm test -- ${file}${pattern === null ? '' : ` --grep '${pattern}'`}`,
      }
    },
  }
}

/**
 * A pattern that matches the titles of all tests with a property, by their first characters. Returns null, for the
 * whole file, unless every property is inside a top-level `t.test`. In formatted code, only top-level statements
 * start in the first column.
 */
export function titlePattern(source: string): string | null {
  const statements = source.split(/^(?=[^\s})\]])/m).filter((statement) => propertyCall.test(statement))
  const titles = statements.map((statement) => /^t\.test\(\s*['"`]([^'"`$\\]{0,30})/.exec(statement)?.[1] ?? '')
  return titles.includes('') ? null : `/^(${titles.map((title) => title.replaceAll(/[^\w ]/g, '.')).join('|')})/`
}

/** A test file, followed by the test code that it imports, apart from the wrapper. */
function testCodeOf(file: string): readonly string[] {
  const files = new Set([file])
  for (const each of files)
    for (const { target, isType } of importsOf(each)) if (!isType && /^test\/.*\.ts$/.test(target)) files.add(target)
  files.delete(wrapper)
  return [...files]
}

function mentions(files: readonly string[], pattern: RegExp): boolean {
  return files.some((file) => pattern.test(read(file)))
}
