// Runs suites. Each test file is a plain Node.js process that prints TAP. Tap's own runner would add module loaders to
// every process that a test starts, which doubles the start time of a node.
import { spawn } from 'node:child_process'
import { closeSync, mkdtempSync, openSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { availableParallelism, tmpdir } from 'node:os'
import { delimiter, dirname, join } from 'node:path'
import { suites } from './suites.mjs'

/** Tests with real processes mostly wait, so more of them run than there are cores. */
const concurrency = Math.min(availableParallelism() * 2, 8)
const timeoutSeconds = 900
export const testEnvironment = { TAP_TIMEOUT: String(timeoutSeconds) }

/**
 * Most test processes end before optimized code pays for its compilation, so optimizing later saves a fifth of their CPU
 * time. Later versions of Node.js lack the second flag. Nodes and commands that a test starts run without them.
 */
const v8Flags = process.version.startsWith('v20.') ? ['--single-threaded-gc', '--interrupt-budget=1000000'] : []

const children = new Set()
// A terminal sends SIGINT to the children, too.
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'])
  process.on(signal, () => {
    if (signal !== 'SIGINT') for (const child of children) child.kill(signal)
    void Promise.all([...children].map(exitOf)).then(() => process.exit(130))
  })

/**
 * Prints a line for each test file, the output of those that failed, and `N passed, N failed`. Returns an exit code.
 * @param {import('./suites.mjs').Suite[]} selected
 * @param {{ required: string[], coverage: string | null }} options A suite that this machine cannot run is skipped,
 *   unless it is `required`. `coverage` is the directory for coverage data.
 */
export async function runSuites(selected, { required, coverage }) {
  const logs = mkdtempSync(join(tmpdir(), 'holdfast-test-logs-'))
  process.on('exit', () => rmSync(logs, { recursive: true, force: true }))
  const results = []
  const report = (result) => {
    results.push(result)
    console.log(`${result.failed === 0 ? 'ok    ' : 'not ok'} ${result.title}`)
  }
  const runnable = selected.filter(({ name, needs = [] }) => {
    const [obstacle] = needs.flatMap((need) => need.obstacle() ?? [])
    if (obstacle === undefined) return true
    if (required.includes(name)) report({ title: name, passed: 0, failed: 1, output: obstacle })
    else console.log(`skipped ${name}: ${obstacle}`)
    return false
  })
  for (const before of new Set(runnable.map((suite) => suite.before))) await before?.()

  const queue = jobsOf(runnable)
  const work = async () => {
    for (let job = queue.shift(); job !== undefined; job = queue.shift())
      report(await runJob(job, { log: join(logs, String(queue.length)), cache: join(logs, 'cache'), coverage }))
  }
  await Promise.all(Array.from({ length: concurrency }, work))

  const failures = results.filter(({ failed }) => failed > 0)
  for (const { title, output } of failures) console.log(`\nFailed: ${title}\n${excerpt(output)}`)
  const sum = (field) => results.reduce((total, result) => total + result[field], 0)
  console.log(`${sum('passed')} passed, ${sum('failed')} failed`)
  return failures.length === 0 ? 0 : 1
}

/** Missing programs are installed in the background, one after the other, while earlier suites run. */
function jobsOf(selected) {
  let installing = Promise.resolve()
  return selected.flatMap((suite) => {
    const installed = (suite.needs ?? []).map((need) => {
      const done = installing.then(need.install)
      installing = done.catch(() => {})
      return done
    })
    const failure = Promise.all(installed).then(
      () => null,
      (error) => error.message,
    )
    const files = suite.program === undefined ? filesOf(suite) : [suite.program]
    return files.map((file) => ({ suite, file, failure }))
  })
}

/**
 * A file belongs to the suite with the longest path that matches it, so every file runs exactly once. Suites that
 * repeat tests on another Node.js do not compete for files.
 */
function filesOf(suite) {
  const all = readdirSync('build/test', { recursive: true }).filter((file) => file.endsWith('.test.js'))
  const rivals = suite.node === undefined ? suites.flatMap(({ paths = [], node }) => (node ? [] : paths)) : []
  const files = suite.paths.flatMap((path) => {
    const matching = all.filter((file) => file.startsWith(path))
    if (matching.length === 0) throw new Error(`suite ${suite.name}: no test file starts with ${path}`)
    return matching.filter((file) => !rivals.some((rival) => rival.length > path.length && file.startsWith(rival)))
  })
  const isLeftOut = (file) => suite.except?.some((path) => file.startsWith(path))
  return [...new Set(files)].filter((file) => !isLeftOut(file)).map((file) => `test/${file}`)
}

async function runJob({ suite, file, failure }, { log, cache, coverage }) {
  const name = `${suite.name}: ${file.replace(/\.js$/, '.ts')}`
  const installError = await failure
  if (installError !== null) return { title: name, passed: 0, failed: 1, output: installError }

  const isRecorded = coverage !== null && suite.coverage !== false
  const preload = isRecorded ? [`--import=${new URL('coverage-recorder.mjs', import.meta.url).href}`] : []
  // Node.js 22 and later can reuse compiled modules, which would make coverage imprecise.
  const env = { ...testEnvironment, ...(isRecorded ? { HOLDFAST_COVERAGE: coverage } : { NODE_COMPILE_CACHE: cache }) }
  // Loading these certificates can double the start time of every Node.js process.
  if (!suite.usesRegistry) env.NODE_EXTRA_CA_CERTS = undefined
  const startedAt = performance.now()
  const descriptor = openSync(log, 'w')
  // Suites without coverage have busy loops, or run on another Node.js.
  const flags = suite.coverage === false ? [] : [...v8Flags, ...preload]
  const { child, status } = run([...flags, `build/${file}`], { node: suite.node, env, output: descriptor })
  closeSync(descriptor)
  // Tap's own timeout cannot interrupt a busy loop.
  const timer = suite.tier === 'manual' ? null : setTimeout(() => child.kill('SIGKILL'), timeoutSeconds * 1500)
  const exitCode = await status
  clearTimeout(timer)

  const output = readFileSync(log, 'utf8')
  if (suite.program !== undefined && exitCode === 0) process.stdout.write(output)
  const { passed, failed } =
    suite.program === undefined ? countAssertions(output) : { passed: 1 - Math.sign(exitCode), failed: 0 }
  const seconds = ((performance.now() - startedAt) / 1000).toFixed(1)
  return { title: `${name} (${passed} passed, ${seconds} s)`, passed, failed: failed || Math.sign(exitCode), output }
}

/** Reads tap's summary, such as `# { total: 9, pass: 8, fail: 1 }`. Skipped tests and files without tests fail. */
function countAssertions(output) {
  const [, total = 0, passed = 0] = [...output.matchAll(/^# \{ total: (\d+)(?:, pass: (\d+))?/gm)].at(-1) ?? []
  return { passed: Number(passed), failed: Number(total) === 0 ? 1 : total - passed }
}

/** The output without the assertions that passed. */
function excerpt(output) {
  const lines = output.split('\n').filter((line) => !/^\s*(ok \d+(?!.*# (SKIP|TODO))|1\.\.\d+$|$)/.test(line))
  const start = Math.max(0, lines.findIndex((line) => /^\s*not ok /.test(line)) - 3)
  return (start > 0 ? lines.slice(start, start + 150) : lines.slice(-150)).join('\n')
}

/**
 * Starts Node.js. `status` resolves with its exit code.
 * @param {string[]} args
 * @param {{ node?: string, env?: object, output?: number }} [options] `output` is a file descriptor.
 */
export function run(args, { node = process.execPath, env = {}, output } = {}) {
  const stdio = output === undefined ? 'inherit' : ['ignore', output, output]
  const PATH = `${dirname(node)}${delimiter}${process.env.PATH}`
  const child = spawn(node, args, { stdio, env: { ...process.env, PATH, ...env } })
  children.add(child)
  return { child, status: exitOf(child).finally(() => children.delete(child)) }
}

function exitOf(child) {
  return new Promise((resolve) => child.once('exit', (code) => resolve(code ?? 1)))
}
