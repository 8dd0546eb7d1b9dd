// Checks that the parts of the release tier contain every test, and that each can run on its own machine.
import t from 'tap'
import { globSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { root } from '../support/checkout.ts'
import { read } from '../support/sources.ts'

interface Group {
  readonly name: string
  readonly part?: string
  readonly files?: readonly string[]
  readonly env?: Readonly<Record<string, string>>
}

const { allGroups, groupsInTiers, testsIn } = await import(join(root, 'scripts/test/files.mjs'))
const { parts, suites } = await import(join(root, 'scripts/test/suites.mjs'))
const groups: readonly Group[] = allGroups().filter(({ part }: Group) => part !== undefined)

t.test('the parts contain every test file, and none is empty', async (t) => {
  t.strictSame(new Set(groups.flatMap(({ files = [] }) => files)), new Set(testsIn('test')))
  t.strictSame(new Set(groups.map(({ part }) => part)), new Set(parts))
})

t.test('the runner rejects a suite without a known part', async (t) => {
  for (const part of [undefined, 'typo']) {
    suites.unshift({ name: 'new', program: 'test/new/main.js', part })
    t.throws(allGroups, { message: /The suite new is in no part/ })
    suites.shift()
  }
})

t.test(
  'the release tier runs a property test once, with the full counts, and CI runs it with reduced ones',
  async (t) => {
    const environmentsIn = (tiers: readonly string[]) =>
      (groupsInTiers(tiers) as readonly Group[])
        .filter(({ files = [] }) => files.includes('test/modules/lockfsm/apply.test.ts'))
        .map(({ env }) => env)
    t.strictSame(environmentsIn(['quick', 'long', 'release']), [{}])
    t.strictSame(environmentsIn(['quick', 'long']), [{ TEST_RUNS: 'reduced' }])
  },
)

t.test('the workflow runs every part', async (t) => {
  const [, listed = ''] = /^ +part: \[(.*)\]$/m.exec(read('.github/workflows/ci.yml')) ?? []
  t.strictSame(listed.split(', '), parts)
})

t.test('a suite has the name of its directory or program, and no part has the name of another thing', async (t) => {
  const nameOf = ({ directory = '', program = '' }) => basename(directory || dirname(program))
  const located = suites.filter(({ directory }: { directory?: string }) => directory !== '')
  t.strictSame(
    located.map(({ name }: { name: string }) => name),
    located.map(nameOf),
  )
  const directories = globSync(['test/*/', 'test/*/*/']).map((path) => basename(path))
  const names = new Set([...directories, ...suites.map(({ name }: { name: string }) => name)])
  t.strictSame(
    parts.filter((part: string) => names.has(part)),
    ['mutants'],
    'that part is only its suite',
  )
})
