// Checks that every mutant still applies to the source, and that all numbered bugs of other systems are covered.
import t from 'tap'
import { spawnSync } from 'node:child_process'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { root } from '../../support/checkout.ts'
import { filesNamed } from './candidates.ts'
import { mutants, parseMutants } from './catalog.ts'
import { byFile, edited } from '../../support/edits.ts'
import { temporaryDirectory } from '../../support/temporary-directory.ts'
import type { Edit } from '../../support/edits.ts'

const readme = readFileSync(join(root, 'test/search/mutants/README.md'), 'utf8')

t.test('every edit of a mutant matches the source exactly once and changes it', async (t) => {
  const unfit: string[] = []
  for (const { name, edits } of mutants) {
    for (const [file, ofFile] of byFile(edits)) {
      const text = readFileSync(join(root, file), 'utf8')
      try {
        if (edited(text, ofFile) === text) unfit.push(`${name}: nothing is changed`)
      } catch (error) {
        unfit.push(`${name}: ${String(error)}`)
      }
    }
  }
  t.same(unfit, [])
})

t.test('no mutant is caught merely because of a syntax error or an undefined name', async (t) => {
  const directory = temporaryDirectory(t)
  const rules = {
    env: { node: true, es2024: true },
    categories: { correctness: 'off' },
    rules: { 'no-undef': 'error' },
  }
  writeFileSync(join(directory, '.oxlintrc.json'), JSON.stringify(rules))
  for (const { name, edits } of mutants) {
    for (const [file, ofFile] of byFile(edits)) {
      if (!/\.(ts|mjs)$/.test(file)) continue
      const text = edited(readFileSync(join(root, file), 'utf8'), ofFile)
      writeFileSync(join(directory, `${`${name} ${file}`.replaceAll(/\W/g, '-')}.mts`), text)
    }
  }
  const linter = join(root, 'node_modules/.bin/oxlint')
  const { status, stdout } = spawnSync(linter, ['--format', 'unix'], { cwd: directory, encoding: 'utf8' })
  t.equal(status, 0, stdout)
})

t.test('a mistake in the text of a mutant is rejected, so that no edit or tag is dropped', async (t) => {
  t.throws(() => parseMutants('m | S1 | safty\n@ x.ts\n- a'), { message: /"m" has the unknown tag "safty"/ })
  t.throws(() => parseMutants('m | S1\n@ x.ts\n- a\n+b'), { message: /"m" has a line that is no part of an edit: \+b/ })
  t.throws(() => parseMutants('m | S1\n- a'), { message: /"m" names no file/ })
})

t.test('an edit that matches twice or not at all is rejected', async (t) => {
  const edit = { file: 'src/x.ts', find: 'a', put: '$&' }
  t.equal(edited('bab', [edit]), 'b$&b', 'the replacement is plain text, not a pattern')
  t.throws(() => edited('aba', [edit]), { message: /src\/x\.ts contains 2 times: a\n.* exactly once/ })
  t.throws(() => edited('b', [edit]), { message: /src\/x\.ts contains 0 times: a\nCopy the text/ })
})

t.test('every numbered bug of other systems has a mutant, or the README says why not', async (t) => {
  const explained = [...readme.matchAll(/^\| (\d+) +\|/gm)].map(([, number]) => Number(number))
  const made = mutants.flatMap(({ number }) => number ?? [])
  t.same(
    [...explained, ...made].sort((a, b) => a - b),
    Array.from({ length: 24 }, (_, position) => position + 1),
  )
})

t.test('every mutant has a unique name, and the tests that it lists exist', async (t) => {
  t.equal(new Set(mutants.map(({ name }) => name)).size, mutants.length)
  const listed = new Set(mutants.flatMap(({ tests = [] }) => tests))
  t.same(
    [...listed].filter((test) => filesNamed(`test/${test}`).length === 0),
    [],
  )
})

t.test('every mutant that breaks a safety guarantee in simulated code measures the searches', async (t) => {
  const isSimulated = ({ file }: Edit) => /^src\/(raft|node|lockfsm|service\/core\/reads)/.test(file)
  const unmeasured = mutants.filter(
    ({ breaks, edits, measuresSearches }) => /\bS[1-7]\b/.test(breaks) && edits.every(isSimulated) && !measuresSearches,
  )
  t.same(
    unmeasured.map(({ name }) => name),
    [],
  )
})
