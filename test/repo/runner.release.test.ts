// Runs small test files in shared processes, as `npm test` does. Every way in which a file can go wrong must fail that
// file and no other.
import t from 'tap'
import type { Test } from 'tap'
import { execFile, spawnSync } from 'node:child_process'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { root } from '../support/checkout.ts'

interface FileResult {
  readonly failed: number
  readonly skipped: readonly string[]
  readonly output: string
}

const passes = "t.test('passes', async (t) => t.pass());"

/** Runs files with these bodies in order, and returns their results by name. */
async function runFiles(
  t: Test,
  bodies: Record<string, string>,
  { isCi = false } = {},
): Promise<Record<string, FileResult | undefined>> {
  const files = Object.entries(bodies).map(([name, body]) => [`${name}.mjs`, `import t from 'tap'\n${body}`] as const)
  const directory = t.testdir(Object.fromEntries(files))
  const program = `
    import { runFiles } from './scripts/test/runner.mjs'
    const [scratch, ...files] = process.argv.slice(1)
    await runFiles({ name: 'suite' }, files, { scratch, coverage: null, report: (result) => console.log(JSON.stringify(result)) })`
  const args = ['--input-type=module', '-e', program, directory, ...files.map(([name]) => join(directory, name))]
  const { stdout } = await promisify(execFile)(process.execPath, args, {
    cwd: root,
    env: { ...process.env, CI: `${isCi}` },
  })
  const results = stdout
    .trim()
    .split('\n')
    .map((line) => JSON.parse(line) as FileResult & { name: string })
  t.same(
    results.map(({ name }) => name),
    args.slice(4),
    'each file has one result',
  )
  return Object.fromEntries(Object.keys(bodies).map((name, at) => [name, results[at]]))
}

t.test('files share a process, and the teardown of each runs before the next one loads', async (t) => {
  const { first, second } = await runFiles(t, {
    first: `${passes} globalThis.state = 'open'; t.teardown(() => (globalThis.state = 'closed'))`,
    second: "t.equal(globalThis.state, 'closed'); t.setTimeout(1); t.equal(t.options.timeout > 1, true)",
  })
  t.same([first?.failed, second?.failed], [0, 0])
})

t.test('a file that changes global state does not affect the next one', async (t) => {
  const results = await runFiles(t, {
    environment: `${passes} process.env.LEFT_OVER = '1'`,
    clock: 't.equal(process.env.LEFT_OVER, undefined); Date.now = () => 1',
    last: 't.not(Date.now(), 1)',
  })
  t.same(
    Object.values(results).map((result) => result?.failed),
    [0, 0, 0],
  )
})

t.test('each way to go wrong fails its own file, and the files after it still run', async (t) => {
  const faults = {
    assertion: ["t.test('fails', async (t) => t.equal(1, 2))", /not ok 1 - should be equal/],
    load: [`${passes} throw new Error('while loading')`, /while loading/],
    empty: ['', /has no assertions/],
    skip: [`${passes} t.test('skipped', { skip: true }, async () => {})`, /SKIP/],
    exit: [`${passes} t.test('exits', async () => process.exit(0))`, /ended with code 0 before its tests had ended/],
    exitCode: [`${passes} process.exitCode = 3`, /set the exit code 3/],
    hang: [`${passes} t.test('waits', () => new Promise(() => {}))`, /unfinished/],
    lateThrow: [`${passes} t.teardown(() => void setImmediate(() => setImmediate(() => JSON.parse('late'))))`, /JSON/],
  } as const
  const bodies = Object.entries(faults).map(([name, [body]]) => [name, body] as const)
  const results = await runFiles(t, { first: passes, ...Object.fromEntries(bodies), last: passes })
  for (const [name, [, message]] of Object.entries(faults)) {
    t.ok(results[name]?.failed, name)
    t.match(results[name]?.output, message)
  }
  t.same([results['first']?.failed, results['last']?.failed], [0, 0])
  t.match(results['assertion']?.output, /batch\.mjs \S+first\.mjs \S+assertion\.mjs$/, 'the command that repeats it')
})

t.test('a test that is skipped for a reason is listed, and fails only in CI', async (t) => {
  const file = `${passes} t.test('owners', { skip: 'it must run as root' }, async () => {})`
  t.match(await runFiles(t, { file }), { file: { failed: 0, skipped: ['owners (it must run as root)'] } })
  t.match(await runFiles(t, { file }, { isCi: true }), { file: { failed: 1 } })
})

t.test('a resumed run repeats only what has not passed, and its summary covers both runs', async (t) => {
  const directory = t.testdir({ 'check.mjs': 'process.exitCode = Number(process.argv[2])' })
  const program = `
    import { openJournal } from './scripts/test/results.mjs'
    import { runSuites } from './scripts/test/runner.mjs'
    const [journal, program, exitCode, isResumed] = process.argv.slice(1)
    const suites = [{ name: 'sound', program, args: ['0'] }, { name: 'broken', program, args: [exitCode] }]
    const options = { required: [], coverage: null, journal: openJournal(journal, { isResumed }) }
    process.exitCode = await runSuites(suites, options)`
  const paths = [join(directory, 'journal'), join(directory, 'check.mjs')]
  const run = (...args: string[]) =>
    spawnSync(process.execPath, ['--input-type=module', '-e', program, ...paths, ...args], {
      cwd: root,
      encoding: 'utf8',
    })
  t.match(run('1'), { status: 1, stdout: /^not ok broken: .*\n.*\n1 passed, 1 failed\n$/m })
  const resumed = run('0', 'resume')
  t.match(resumed, { status: 0, stdout: /^Results from earlier runs: 1,.*\n.*CPU time\.\n2 passed, 0 failed\n$/m })
  t.notMatch(resumed.stdout, /sound: /)
  t.match(run('0').stdout, /sound: /, 'a run that is not resumed starts over')
})

t.test('what several suites need is installed once, so that it is not replaced while a test uses it', async (t) => {
  const directory = t.testdir({ 'check.mjs': '' })
  const program = `
    import { runSuites } from './scripts/test/runner.mjs'
    const needs = [{ obstacle: () => null, install: async () => console.log('installing') }]
    const suites = ['first', 'second'].map((name) => ({ name, program: process.argv[1], needs }))
    await runSuites(suites, { required: [], coverage: null })`
  const check = join(directory, 'check.mjs')
  const options = { cwd: root, encoding: 'utf8' } as const
  const { stdout } = spawnSync(process.execPath, ['--input-type=module', '-e', program, check], options)
  t.same(stdout.match(/^installing$/gm), ['installing'])
  t.match(stdout, /^2 passed, 0 failed$/m)
})
