// Runs the tests in clients/python/tests, and reports each of their modules as one test.
import { randomUUID } from 'node:crypto'
import { once } from 'node:events'
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import type { Test } from 'tap'
import { build } from '../../support/checkout.ts'
import { spawnForTest } from '../../support/processes/end-with-test.ts'
import { temporaryDirectory } from '../../support/temporary-directory.ts'
import { interpreter, packageDirectory, pythonEnvironment } from '../../support/toolchains/python.ts'

type Tier = 'long' | 'release'

interface Selection {
  readonly tier: Tier
  readonly modules: readonly string[]
}

interface Report {
  readonly hasPassed: boolean
  readonly output: string
}

/** The runner's limits for a file. The first module waits for the whole run of pytest. */
const timeouts = { long: 900_000, release: 1_800_000 }
/** The tests of the release tier mostly wait, so several processes share them. */
const shardCounts = { long: 1, release: 3 }
const directory = join(packageDirectory, 'tests')

/**
 * All modules share the same runs of pytest, and so their nodes. If tests are selected by title, as by `--grep`
 * and by the mutants harness, only the selected modules run.
 */
export function testWithPytest(t: Test, tier: Tier): void {
  build()
  const timeout = timeouts[tier]
  t.setTimeout(timeout)
  const modules = readdirSync(directory).filter((name) => /^test_.*\.py$/.test(name) && hasTestsIn(tier, name))
  const sharedRun = process.env['TAP_GREP'] ? null : runShards(t, { tier, modules })
  for (const module of modules)
    void t.test(`${module} passes`, { timeout }, async (t) => {
      const report = await (sharedRun ?? runPytest(t, { tier, modules: [module] }))
      checkModule(t, module, report)
    })
}

/** Runs all tests of some modules, in an interpreter that has first executed the code `setup`. */
export async function checkModulesAfter(
  t: Test,
  { python, setup }: { readonly python: string; readonly setup: string },
  modules: readonly string[],
): Promise<void> {
  const report = await runModules(
    t,
    python,
    ['-c', `${setup}\nimport pytest\nraise SystemExit(pytest.main())`],
    modules,
  )
  for (const module of modules) checkModule(t, module, report)
}

function hasTestsIn(tier: Tier, module: string): boolean {
  const source = readFileSync(join(directory, module), 'utf8')
  return tier === 'release' ? source.includes('mark.release') : !/^pytestmark = .*mark\.release/m.test(source)
}

async function runShards(t: Test, selection: Selection): Promise<Report> {
  const count = shardCounts[selection.tier]
  const shards = Array.from({ length: count }, (_, at) => `${at + 1}/${count}`)
  const reports = await Promise.all(shards.map((shard) => runPytest(t, selection, shard)))
  return {
    hasPassed: reports.every(({ hasPassed }) => hasPassed),
    output: reports.map(({ output }) => output).join('\n'),
  }
}

function runPytest(t: Test, { tier, modules }: Selection, shard = '1/1'): Promise<Report> {
  const marker = tier === 'release' ? 'release' : 'not release'
  const command = [...coverageArgs(), '-m', 'pytest', '-m', marker, `--shard=${shard}`]
  return runModules(t, interpreter, command, modules)
}

/** `command` has the arguments that make this Python start pytest. */
async function runModules(
  t: Test,
  python: string,
  command: readonly string[],
  modules: readonly string[],
): Promise<Report> {
  const args = [
    ...command,
    ...['--verbose', '--tb=short', '--color=no', '-p', 'no:cacheprovider', '--basetemp', temporaryDirectory(t)],
    ...modules.map((module) => `tests/${module}`),
  ]
  const child = spawnForTest(python, args, {
    cwd: packageDirectory,
    env: { ...process.env, ...pythonEnvironment },
  })
  const [[code], stdout, stderr] = await Promise.all([once(child, 'close'), text(child.stdout), text(child.stderr)])
  return { hasPassed: code === 0, output: stdout + stderr }
}

/** scripts/test/coverage.mjs prints the result. */
function coverageArgs(): string[] {
  const coverage = process.env['TEST_COVERAGE']
  if (coverage === undefined) return []
  return ['-m', 'coverage', 'run', '--data-file', join(coverage, 'python', `.coverage.${randomUUID()}`)]
}

function checkModule(t: Test, module: string, { hasPassed, output }: Report): void {
  const lines = output.matchAll(/^tests\/(\S+?)::(.+) (PASSED|FAILED|ERROR|SKIPPED)\b/gm)
  const all = [...lines].map(([, file, title = '', outcome]) => ({ file, title, outcome }))
  const own = all.filter(({ file }) => file === module)
  const details = output.replaceAll(/^tests\/.* PASSED .*\n/gm, '')
  for (const { title, outcome } of own) {
    if (outcome === 'PASSED') t.pass(title)
    else if (outcome === 'SKIPPED') t.pass(title, { skip: 'pytest skipped it' })
    else t.fail(title, { details })
  }
  const hasFailedTest = all.some(({ outcome }) => outcome === 'FAILED' || outcome === 'ERROR')
  if (own.length === 0) t.fail('pytest ran no test of this module', { details })
  else if (!hasPassed && !hasFailedTest) t.fail('pytest failed outside its tests', { details })
}
