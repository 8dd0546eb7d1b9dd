// Runs suites. Test files run in plain Node.js processes, several in each (batch.mjs). Tap's own runner would add module
// loaders to every process that a test starts, which doubles the start time of a node.
//
// A run has three stages. The phases `in-process` and `processes` share the machine, because their tests tolerate any
// delay. The jobs of the phase `leases` have real deadlines but mostly wait, so they run side by side, with a core for
// each. Then the jobs of the phase `deadlines` run one at a time.
import { spawn } from 'node:child_process'
import { randomUUID } from 'node:crypto'
import { closeSync, mkdtempSync, openSync, readFileSync, rmSync } from 'node:fs'
import { availableParallelism, tmpdir } from 'node:os'
import { delimiter, dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { describeStartFailure } from '../programs.mjs'
import { root } from '../root.mjs'
import { cpuSeconds, excerpt, printResult, printSummary, splitOutput } from './results.mjs'
import { jobVariable, stallRepeatedly } from './stalls.mjs'

/** When a test file counts as hung. The longest files of the release tier take about 15 minutes on a slow, busy machine. */
const timeoutSeconds = { default: 900, release: 1800 }
/** Larger batches save little more, and leave cores idle at the end of a run. */
const batchSizeMax = 16
/** Tests with sockets and processes often wait, so one job for each core would leave the machine partly idle. */
const defaultJobs = Math.min(availableParallelism() + 1, 8)
export const testEnvironment = { TAP_TIMEOUT: String(timeoutSeconds.default) }
/** Tells test/support/checkout.ts not to build again, which could replace files that other tests are using. */
export const afterBuild = { TEST_BUILT_CHECKOUT: root }
/** Lets repeated runs of one file or program reuse the modules that have not changed. */
export const withCompileCache = { NODE_COMPILE_CACHE: join(root, 'build/compile-cache') }

let cpuCounted = 0
let isInterrupted = false
const children = new Set()
// A terminal sends SIGINT to the children, too.
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'])
  process.on(signal, () => {
    isInterrupted = true
    if (signal !== 'SIGINT') for (const child of children) child.kill(signal)
    void Promise.all([...children].map(exitOf)).then(() => process.exit(130))
  })

/**
 * Prints a line for each test file and program, and then a summary. Returns an exit code.
 * @param {import('./files.mjs').Group[]} selected
 * @param {object} options
 * @param {string[]} options.required A suite that this machine cannot run is skipped, except in CI or if it is
 * named here.
 * @param {string | null} options.coverage The directory for coverage data.
 * @param {ReturnType<typeof import('./results.mjs').openJournal>} [options.journal] Its results are not run again.
 * @param {number} [options.jobs] How many jobs share the machine.
 * @param {Parameters<typeof stallRepeatedly>[1]} [options.stalls]
 */
export async function runSuites(selected, { required, coverage, journal, jobs: jobsMax = defaultJobs, stalls }) {
  const scratch = mkdtempSync(join(tmpdir(), 'holdfast-test-logs-'))
  process.on('exit', () => rmSync(scratch, { recursive: true, force: true }))
  const results = [...(journal?.earlier ?? [])]
  const report = (result) => {
    // The failures of an interrupted run are caused by the signal.
    if (isInterrupted) return
    results.push(result)
    journal?.save(result)
    printResult(result)
  }
  const runnable = selected.filter(({ name, needs = [] }) => {
    const [obstacle] = needs.flatMap((need) => need.obstacle() ?? [])
    if (obstacle === undefined) return true
    if (required.includes(name) || process.env.CI === 'true') report(failure(name, 'the whole suite', obstacle))
    else console.log(`skipped ${name}: ${obstacle}`)
    return false
  })
  for (const before of new Set(runnable.map((suite) => suite.before))) await before?.()

  const isDone = (suite, name) => results.some((result) => result.suite === suite.name && result.name === name)
  const jobs = jobsOf(runnable, isDone)
  const context = { scratch, coverage, report, stalls }
  const withoutStalls = { ...context, stalls: undefined }
  const leases = jobs.filter(({ suite }) => suite.phase === 'leases')
  const deadlines = jobs.filter(({ suite }) => suite.phase === 'deadlines')
  const others = jobs.filter((job) => !leases.includes(job) && !deadlines.includes(job))
  await runStage(others, jobsMax, context)
  await runStage(leases, Math.min(jobsMax, availableParallelism()), withoutStalls)
  await runStage(deadlines, 1, withoutStalls)
  if (isInterrupted) return 130
  printSummary(results)
  return results.some(({ failed }) => failed > 0) ? 1 : 0
}

/** Starts the jobs in their order, and runs at most `concurrency` of them at once. */
async function runStage(jobs, concurrency, context) {
  const waiting = [...jobs]
  const work = async () => {
    while (waiting.length > 0) await runJob(waiting.shift(), context)
  }
  await Promise.all(Array.from({ length: concurrency }, work))
}

function failure(suite, name, output) {
  return { suite, name, passed: 0, failed: 1, seconds: 0, cpu: 0, output }
}

/**
 * A job is a batch of test files, or a program. Missing programs are installed in the background, one after
 * the other, while earlier suites run. Each is installed once, because a second build would replace files that are in use.
 */
function jobsOf(selected, isDone) {
  let installing = Promise.resolve()
  const installations = new Map()
  for (const need of new Set(selected.flatMap((suite) => suite.needs ?? []))) {
    const done = installing.then(need.install)
    installations.set(need, done)
    installing = done.catch(() => {})
  }
  return selected.flatMap((suite) => {
    const installed = (suite.needs ?? []).map((need) => installations.get(need))
    const installError = Promise.all(installed).then(
      () => null,
      (error) => error.message,
    )
    if (suite.program === undefined) {
      const left = suite.files.filter((file) => !isDone(suite, file))
      return batchesOf(suite, left).map((files) => ({ suite, files, installError }))
    }
    const name = suite.program
    return isDone(suite, name) ? [] : { suite, name, installError }
  })
}

/** Neighbors load the same modules. The batches depend only on the list of files, so that a failure is repeatable. */
function batchesOf({ phase }, files) {
  if (phase !== 'in-process') return files.map((file) => [file])
  const count = Math.ceil(files.length / batchSizeMax)
  const sorted = files.toSorted()
  const start = (batch) => Math.round((batch * files.length) / count)
  return Array.from({ length: count }, (_, batch) => sorted.slice(start(batch), start(batch + 1)))
}

async function runJob({ suite, files, name, installError }, context) {
  if (isInterrupted) return
  const error = await installError
  if (error !== null) context.report(failure(suite.name, name ?? files[0], error))
  else if (files === undefined) context.report(await runProgram(suite, name, context))
  else await runFiles(suite, files, context)
}

async function runProgram(suite, name, context) {
  const { exitCode, output, stalled, ...times } = await runLogged(
    suite,
    [suite.program, ...(suite.args ?? [])],
    context,
  )
  if (exitCode === 0) process.stdout.write(output)
  const failed = Math.sign(exitCode)
  return { suite: suite.name, name, passed: 1 - failed, failed, ...times, output: excerpt(output) + stalled }
}

/** Reports one result for each file. Starts another process whenever one ends before the last file. */
export async function runFiles(suite, files, context) {
  const batch = fileURLToPath(new URL('batch.mjs', import.meta.url))
  for (let left = files; left.length > 0 && !isInterrupted;) {
    const { exitCode, output, stalled } = await runLogged(suite, [batch, ...left], context)
    const { results, rest, isInFile } = splitOutput(output)
    const last = results.at(-1)
    const ending = `${rest}\nThe process ended with code ${exitCode}`
    if (isInFile || last === undefined) results.push(failure(suite.name, '', `${ending} before its tests had ended`))
    else if (exitCode !== 0 && last.failed === 0) Object.assign(last, { failed: 1, output: ending })
    for (const [at, result] of results.entries()) {
      const repeat = `${stalled}\nTo repeat it:\n  ${repeatCommand(suite, left.slice(0, at + 1))}`
      context.report({
        ...result,
        suite: suite.name,
        name: left[at],
        output: excerpt(result.output) + repeat,
      })
    }
    left = left.slice(results.length)
  }
}

/** The command includes the files that ran earlier in the same process, because they may have caused the failure. */
function repeatCommand({ env = {} }, files) {
  const variables = Object.entries(env).map(([name, value]) => `${name}=${value}`)
  return [...variables, 'node', 'scripts/test/batch.mjs', ...files].join(' ')
}

/** Runs Node.js as the suite needs it, and collects its output. */
async function runLogged(suite, args, { scratch, coverage, stalls }) {
  const isRecorded = coverage !== null && suite.coverage !== false
  const NODE_OPTIONS = `${process.env.NODE_OPTIONS ?? ''} --import=${new URL('coverage-recorder.mjs', import.meta.url).href}`
  // The compile cache saves stripping the types in every process, but would make coverage imprecise.
  const recording = isRecorded
    ? { TEST_COVERAGE: coverage, NODE_OPTIONS }
    : { NODE_COMPILE_CACHE: join(scratch, 'cache') }
  const id = randomUUID()
  const timeout = timeoutSeconds[suite.tier] ?? timeoutSeconds.default
  const env = { TAP_TIMEOUT: String(timeout), ...afterBuild, ...recording, ...suite.env, [jobVariable]: id }
  // Loading these certificates can double the start time of every Node.js process.
  if (!suite.usesRegistry) env.NODE_EXTRA_CA_CERTS = undefined
  const startedAt = performance.now()
  const log = join(scratch, id)
  const descriptor = openSync(log, 'w')
  const { child, status } = run(args, {
    env,
    stdio: ['ignore', descriptor, descriptor],
  })
  closeSync(descriptor)
  // Tap's own timeout cannot interrupt a busy loop.
  const timer = setTimeout(() => child.kill('SIGKILL'), (suite.hoursMax ?? 0) * 3_600_000 || timeout * 1500)
  const ended = new AbortController()
  const job = { pid: child.pid, id, name: args.filter((arg) => arg.startsWith('test/')).join() }
  const stalling = stalls === undefined ? [] : stallRepeatedly(job, stalls, ended.signal)
  const exitCode = await status
  clearTimeout(timer)
  ended.abort()
  // The system adds the CPU time of a child to ours when the child ends.
  const cpu = cpuSeconds() - cpuCounted
  cpuCounted += cpu
  const seconds = (performance.now() - startedAt) / 1000
  const moments = (await stalling).map((second) => second.toFixed(1)).join(', ')
  const stalled = moments === '' ? '' : `\nWith --stall ${stalls.seed}, its process was stopped after ${moments} s.`
  return { exitCode, output: readFileSync(log, 'utf8'), stalled, seconds, cpu }
}

/**
 * Starts Node.js. `status` resolves with its exit code.
 * @param {string[]} args
 * @param {{ env?: object, stdio?: import('node:child_process').StdioOptions }} [options]
 */
export function run(args, { env = {}, stdio = 'inherit' } = {}) {
  const node = process.execPath
  // A directory such as /usr/bin must keep its place, or its other programs would hide those that the suites need.
  const directories = process.env.PATH.split(delimiter)
  const PATH = (directories.includes(dirname(node)) ? directories : [dirname(node), ...directories]).join(delimiter)
  const child = spawn(node, args, { stdio, env: { ...process.env, PATH, ...env } })
  child.once('error', (error) => console.error(describeStartFailure(node, error)))
  children.add(child)
  return { child, status: exitOf(child).finally(() => children.delete(child)) }
}

function exitOf(child) {
  return new Promise((resolve) => {
    child.once('exit', (code) => resolve(code ?? 1))
    // A program that cannot start has no exit event.
    child.once('error', () => resolve(1))
  })
}
