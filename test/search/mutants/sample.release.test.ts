// Tests the mutation harness with a few mutants. `npm test -- mutants` runs all of them.
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { assert } from '../../../src/base/assert.ts'
import { root } from '../../support/checkout.ts'
import { Baselines } from './baselines.ts'
import { BuildCopy } from './build-copy.ts'
import { mutants } from './catalog.ts'
import type { TestSelection } from './catchers.ts'
import type { Mutant } from './mutant.ts'
import { problems, row } from './table.ts'
import { runTest } from './test-process.ts'
import { tryMutant } from './trial.ts'

const copy = new BuildCopy()
const baselines = new Baselines()
t.teardown(() => {
  copy[Symbol.dispose]()
  baselines[Symbol.dispose]()
})

const file = 'test/modules/cli/process-tree.test.ts'
const shellFirst = mutantOf('ff899460')

function mutantOf(commit: string): Mutant {
  const mutant = mutants.find(({ breaks }) => breaks === commit)
  assert(mutant !== undefined, `no mutant reverts ${commit}`)
  return mutant
}

t.test('if the recorded test is gone, a search finds one that also catches the mutant by itself', async (t) => {
  const attempt = (recorded: TestSelection) => tryMutant(shellFirst, { copy, baselines, recorded })
  const found = await attempt({ file: 'test/modules/cli/gone.test.ts', title: 'a test' })
  assert(found !== null, 'the mutant is caught')
  t.same([found.file, typeof found.title, found.hasHung], [file, 'string', false])
  t.same(await attempt({ ...found, file: 'test/modules/cli/process-tree.slow.test.ts' }), found, 'its tier may change')
  t.equal(baselines.resultOf(found), baselines.resultOf({ ...found }), 'it runs only once without a mutant')
})

t.test('a test that also fails without the mutant does not catch it', async (t) => {
  const recorded = { file, title: 'a test' }
  const mutant = { ...shellFirst, tests: [], edits: [{ file: 'package.json', find: '"name":', put: '"name"' }] }
  const failing = new Baselines()
  const checked = new Set<string | null>()
  failing.resultOf = async ({ title }) => {
    checked.add(title)
    return { kind: 'failed', title, silenceMs: 0 }
  }
  t.equal(await tryMutant(mutant, { copy, baselines: failing, recorded }), null)
  t.same([...checked], ['a test', null], 'the whole file is tried after the title')
})

t.test('a mutant reaches the bundles and the other clients, and only in the copy', async (t) => {
  const cli = mutantOf('bc8f652b')
  const python = mutantOf('2ba5e367')
  const paths = ['build/bundled/cli/start.js', 'clients/python/src/holdfast/_calls/call.py']
  const read = (directory: string) => paths.map((path) => readFileSync(join(directory, path), 'utf8'))
  const originals = read(root)
  const edits = cli.edits.map((edit) => ({ ...edit, put: "console.log('mutated')" }))
  copy.apply([...edits, ...python.edits.map((edit) => ({ ...edit, put: "print('mutated')" }))])
  await copy.prepare('test/modules/cli/run.process.test.ts')
  for (const text of read(copy.root)) t.ok(/['"]mutated['"]/.test(text))
  copy.apply([])
  for (const directory of [root, copy.root]) t.ok(read(directory).every((text, at) => text === originals[at]))
})

t.test('a mutant reaches the code that the renewal thread runs', async (t) => {
  const isMutated = () =>
    readFileSync(join(copy.root, 'build/src/client/leases/renewal/worker-text.js')).includes('mutated')
  copy.apply([{ file: 'src/client/leases/renewal/renewal-program.ts', find: "'began'", put: "'mutated'" }])
  await copy.prepare(file)
  t.ok(isMutated())
  copy.apply([])
  t.notOk(isMutated())
})

t.test('a process that hangs is killed, and the test that hung is named', async (t) => {
  const started = join(copy.root, 'started')
  const program = `import fs from 'node:fs'; fs.writeSync(1, '# Subtest: loop\\n'); fs.writeFileSync('started', ''); for (;;);`
  writeFileSync(join(copy.root, 'test/loop.test.ts'), program)
  const result = await runTest(copy.root, { file: 'test/loop.test.ts', title: null }, () => existsSync(started))
  t.same([result.kind, result.title], ['hung', 'loop'])
})

t.test('a run fails for a survivor, and if CI misses a safety fix or over a tenth of the other fixes', async (t) => {
  const inRelease = (mutant: Mutant) => ({
    mutant,
    caught: { file: 'test/modules/cli/x.release.test.ts', title: 'a test', hasHung: false },
  })
  const fix = (name: string): Mutant => ({ name, breaks: 'abc', edits: [], isPastFix: true })
  const all = Array.from({ length: 10 }, (_, at) => fix(`${at}`))
  t.same(problems([{ mutant: fix('a'), caught: null }], all), ['survived: a'])
  t.same(problems([inRelease({ ...fix('a'), isSafety: true })], all), ['caught only in the release tier: a'])
  t.same(problems([inRelease(fix('a'))], all), [])
  t.equal(problems([inRelease(fix('a')), inRelease(fix('b'))], all).length, 2)
  t.equal(row(inRelease(fix('a'))), '| a | abc | release | test/modules/cli/x.release.test.ts | a test |')
})
