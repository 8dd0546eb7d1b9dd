// The results of test files: how batch.mjs passes them to the runner, how they are printed, and how they are saved for
// `--resume`.
import { spawnSync } from 'node:child_process'
import { appendFileSync, existsSync, mkdirSync, readFileSync, rmSync } from 'node:fs'
import { dirname } from 'node:path'

/**
 * @typedef {object} Result
 * @property {string} suite
 * @property {string} name A test file, or a program with its arguments.
 * @property {number} passed
 * @property {number} failed
 * @property {string[]} [skipped] The title of each skipped test, with the reason.
 * @property {number} seconds
 * @property {number} cpu In seconds, including child processes.
 * @property {string} [output] What a failure printed.
 * @property {string} [commit] Only for a result of an earlier run.
 */

export const startLine = '# next file'

export function resultLine(result) {
  return `\n# result ${JSON.stringify(result)}`
}

/** Splits the output of a batch into the results of its files, and the rest, which may be an unfinished file. */
export function splitOutput(output) {
  const parts = output.split(/^# result (\{.*\})$/m)
  const rest = parts.pop()
  const results = parts.flatMap((part, at) => (at % 2 === 0 ? { output: part, ...JSON.parse(parts[at + 1]) } : []))
  return { results, rest, isInFile: rest.includes(startLine) }
}

/** The CPU time of this process and, on Linux, of the child processes that have ended. */
export function cpuSeconds() {
  const { user, system } = process.cpuUsage()
  const stat = existsSync('/proc/self/stat') ? readFileSync('/proc/self/stat', 'utf8') : ''
  const [childUser = 0, childSystem = 0] = stat.slice(stat.lastIndexOf(')')).split(' ').slice(14, 16).map(Number)
  return (user + system) / 1e6 + (childUser + childSystem) / 100
}

/** @param {Result} result */
export function printResult({ suite, name, passed, failed, seconds, cpu }) {
  const times = `${seconds.toFixed(1)} s, CPU ${cpu.toFixed(1)} s`
  console.log(`${failed === 0 ? 'ok    ' : 'not ok'} ${suite}: ${name} (${passed} passed, ${times})`)
}

/**
 * Prints the output of each failure, a line for each suite and for each skipped test, the times of this run, and
 * `N passed, N failed`.
 * @param {Result[]} results
 */
export function printSummary(results) {
  const failures = results.filter(({ failed }) => failed > 0)
  for (const { suite, name, output } of failures) console.log(`\nFailed: ${suite}: ${name}\n${output}`)
  console.log(['', ...suiteTable(results)].join('\n'))
  for (const { suite, name, skipped = [] } of results)
    for (const test of skipped) console.log(`skipped ${suite}: ${name}: ${test}`)
  for (const { suite, name, output } of failures)
    console.log([`not ok ${suite}: ${name}`, ...gistOf(output)].join('\n'))
  const commits = results.flatMap(({ commit }) => commit ?? [])
  if (commits.length > 0)
    console.log(`Results from earlier runs: ${commits.length}, on ${[...new Set(commits)].join(', ')}.`)
  console.log(`This run took ${Math.round(process.uptime())} s, and ${Math.round(cpuSeconds())} s of CPU time.`)
  console.log(`${sum(results, 'passed')} passed, ${sum(results, 'failed')} failed`)
}

function sum(results, field) {
  return Math.round(results.reduce((total, result) => total + result[field], 0))
}

/** @param {Result[]} results */
function suiteTable(results) {
  const row = (name, ...cells) => name.padEnd(16) + cells.map((cell) => `${cell}`.padStart(9)).join('')
  const rows = [row('suite', 'passed', 'failed', 'time s', 'CPU s')]
  for (const name of new Set(results.map(({ suite }) => suite))) {
    const ofSuite = results.filter(({ suite }) => suite === name)
    const totals = ['passed', 'failed', 'seconds', 'cpu'].map((field) => sum(ofSuite, field))
    rows.push(row(name, ...totals))
  }
  return rows
}

/** The first failed assertions and their differences, for a reader who sees only the end of a log. */
function gistOf(output) {
  const lines = output.split('\n').filter((line) => /^\s*(not ok |[-+](?![-+]{2}))/.test(line))
  return lines.slice(0, 12).map((line) => `    ${line.trim().slice(0, 300)}`)
}

/** The output without the assertions that passed. */
export function excerpt(output) {
  const lines = output.split('\n').filter((line) => !/^\s*(ok \d+(?!.*# (SKIP|TODO))|1\.\.\d+$|$)/.test(line))
  const start = Math.max(0, lines.findIndex((line) => /^\s*not ok /.test(line)) - 3)
  return (start > 0 ? lines.slice(start, start + 150) : lines.slice(-150)).join('\n')
}

/**
 * Opens the file that keeps the results that passed. Unless the run is resumed, it starts empty.
 * @returns {{ earlier: Result[], save: (result: Result) => void }}
 */
export function openJournal(file, { isResumed }) {
  if (!isResumed) rmSync(file, { force: true })
  mkdirSync(dirname(file), { recursive: true })
  const described = spawnSync('git', ['describe', '--always', '--dirty', '--exclude=*'], { encoding: 'utf8' })
  const commit = described.stdout?.trim() || 'an unknown commit'
  // An interrupted run may have left an incomplete line, so each entry starts a new one.
  const lines = existsSync(file) ? readFileSync(file, 'utf8').split('\n') : []
  return {
    earlier: lines.filter((line) => line.endsWith('}')).map((line) => JSON.parse(line)),
    save(result) {
      if (result.failed === 0) appendFileSync(file, `\n${JSON.stringify({ ...result, output: undefined, commit })}`)
    },
  }
}
