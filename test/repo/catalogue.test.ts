// Compares the catalogue of shipped bugs and checks (CATALOGUE.md) and the histories that break weaker designs
// (docs/internals/histories.md) with the existing tests: every test that a row names exists, every number has a row, and a row
// without a test gives a reason.
import t from 'tap'
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { root } from '../support/compiled.ts'
import { faultKinds } from '../sim/scenario/scenario.ts'

const folder = join(root, 'test')
const read = (file: string): string => readFileSync(join(folder, file), 'utf8')
const catalogue = `${read('CATALOGUE.md')}\n${read('../docs/internals/histories.md')}`

/** `- **B57** what went wrong`, and a line for each test or reason below it. */
interface Row {
  readonly name: string
  readonly tests: readonly string[]
  /** Given instead of a test, or in addition. */
  readonly reasons: readonly string[]
  /** Files that the opening line names. */
  readonly places: readonly string[]
}

const rows: readonly Row[] = catalogue
  .split(/^- (?=\*\*)/m)
  .slice(1)
  .map((text) => {
    const [opening = '', ...below] = text.split(/\n(?=  - |#|\n)/)
    const lines = below.filter((line) => line.startsWith('  - ')).map((line) => line.slice(4).trim())
    return {
      name: /^\*\*`?(.+?)`?\*\*/.exec(opening)?.[1] ?? '',
      tests: lines.flatMap((line) => /^`([^`]+)`$/.exec(line)?.[1] ?? []),
      reasons: lines.filter((line) => !line.startsWith('`')),
      places: [...opening.matchAll(/`([^`]+\.ts)`/g)].map(([, place]) => place ?? ''),
    }
  })

const titles = new Map<string, readonly string[]>()

/** The titles in the source of a file, with placeholders such as `${what}` as they are. */
function titlesIn(file: string): readonly string[] {
  const known = titles.get(file)
  if (known !== undefined) return known
  const found = [...read(file).matchAll(/\bt\.test\(\s*(['`"])((?:\\.|(?!\1).)*)\1/gs)].map(
    ([, , title]) => title ?? '',
  )
  titles.set(file, found)
  return found
}

/** Whether there is such a test: `file: title`, or a script that starts with its reason. */
function exists(test: string): boolean {
  const [file = '', title] = test.split(/: (.*)/s)
  if (!existsSync(join(folder, file))) return false
  return title === undefined ? file.endsWith('.txt') && read(file).startsWith('# ') : titlesIn(file).includes(title)
}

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

t.test('every test that a row names exists', async (t) => {
  const missing = rows.flatMap(({ name, tests }) =>
    tests.filter((test) => !exists(test)).map((test) => `${name} ${test}`),
  )
  t.same(missing, [])
})

t.test('a row without a test gives a reason', async (t) => {
  const silent = rows.filter(({ tests, reasons }) => tests.length + reasons.length === 0)
  t.same(silent, [])
})

t.test('every B or H number in a test title has a row with tests', async (t) => {
  const files = readdirSync(folder, { recursive: true, encoding: 'utf8' })
  const told = files.flatMap((file) => {
    if (file.endsWith('.txt')) return read(file).match(/^# .*$/gm) ?? []
    return file.endsWith('.ts') ? titlesIn(file) : []
  })
  const covered = new Set(rows.filter(({ tests }) => tests.length > 0).map(({ name }) => name))
  const stray = told.flatMap((title) => title.match(/\b[BH]\d+\b/g) ?? []).filter((number) => !covered.has(number))
  t.same([...new Set(stray)], [])
})

t.test('every file that a row names exists', async (t) => {
  const below = ['', 'test', 'test/sim']
  const lost = rows.flatMap(({ name, places }) =>
    places.filter((place) => !below.some((path) => existsSync(join(root, path, place)))).map((place) => [name, place]),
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
