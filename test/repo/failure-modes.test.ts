// Compares the catalog of shipped bugs and checks (FAILURE-MODES.md) and the histories that break weaker designs
// (test/HISTORIES.md) with the existing tests: every number has a row, and every row has a test or a reason.
import t from 'tap'
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { root } from '../support/checkout.ts'
import { faultKinds } from '../search/sim/scenario/fault-kinds.ts'

const folder = join(root, 'test')
const read = (file: string): string => readFileSync(join(folder, file), 'utf8')
const catalogue = `${read('FAILURE-MODES.md')}\n${read('HISTORIES.md')}`

/** `- **B57** what went wrong`, and a line below it for each reason why it has no test. */
const rows = [...catalogue.matchAll(/^- \*\*`?(.+?)`?\*\*.*\n(?: {2}.*\n)*/gm)].map(([text, name = '']) => ({
  name,
  files: [...text.matchAll(/`([^`]+\.(?:ts|txt))`/g)].map(([, file = '']) => file),
  namesTests: /[Tt]ested\s+in\s+`|`\*\*:\s+`/.test(text),
  hasReason: text.includes('\n  - '),
}))

/** The titles in the source of a test file, or the comments of a golden script. */
function titlesIn(file: string): readonly string[] {
  if (file.endsWith('.txt')) return read(file).match(/^# .*$/gm) ?? []
  if (!file.endsWith('.ts')) return []
  return [...read(file).matchAll(/\bt\.test\(\s*(['`"])((?:\\.|(?!\1).)*)\1/gs)].map(([, , title = '']) => title)
}

const numbersInTitles = new Set(
  readdirSync(folder, { recursive: true, encoding: 'utf8' })
    .flatMap(titlesIn)
    .flatMap((title) => title.match(/\b[BH]\d+\b/g) ?? []),
)

t.test('shipped bugs, checks and histories are numbered without gaps, and no row occurs twice', async (t) => {
  const names = rows.map(({ name }) => name)
  for (const letter of ['B', 'C', 'H']) {
    const numbers = names
      .filter((name) => new RegExp(`^${letter}\\d+$`).test(name))
      .map((name) => Number(name.slice(1)))
    t.ok(numbers.length > 0, `the ${letter} rows were read`)
    t.same(
      numbers,
      numbers.map((_, position) => position + 1),
    )
  }
  t.equal(new Set(names).size, names.length)
})

t.test('every row has a test with its number, names a test file, or gives a reason', async (t) => {
  const untested = rows.filter(
    ({ name, namesTests, hasReason }) => !numbersInTitles.has(name) && !namesTests && !hasReason,
  )
  t.same(untested, [])
})

t.test('every B or H number in a test title has a row', async (t) => {
  t.same(
    [...numbersInTitles].filter((number) => !rows.some(({ name }) => name === number)),
    [],
  )
})

t.test('every file that a row names exists', async (t) => {
  const below = ['', 'test', 'test/search/sim']
  const lost = rows.flatMap(({ name, files }) =>
    files.filter((file) => !below.some((path) => existsSync(join(root, path, file)))).map((file) => [name, file]),
  )
  t.same(lost, [])
})

t.test('the table of faults names every fault of the simulator, no other, and files that exist', async (t) => {
  const [, table = ''] = /^## Faults$(.*?)^## /ms.exec(catalogue) ?? []
  const named = [...table.matchAll(/`([^`]+)`/g)].map(([, name = '']) => name)
  const kinds = named.filter((name) => /^[a-z]+$/i.test(name))
  t.same([...new Set(kinds)].toSorted(), faultKinds.toSorted())
  t.same(
    named.filter((name) => name.endsWith('.ts') && !existsSync(join(folder, name))),
    [],
  )
})
