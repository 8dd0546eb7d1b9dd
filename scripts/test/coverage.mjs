// Collects the coverage of a test run (coverage-recorder.mjs) and prints it with c8, and with coverage.py for Python.
import { spawnSync } from 'node:child_process'
import { existsSync, globSync, mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { exitCodeOf } from '../programs.mjs'
import { cache } from '../system-packages.mjs'
import { run } from './runner.mjs'

/**
 * @param {(directory: string) => Promise<number>} runTests Records into the directory, and returns an exit code.
 * @returns {Promise<number>}
 */
export async function withCoverage(runTests) {
  const directory = mkdtempSync(join(tmpdir(), 'holdfast-coverage-'))
  try {
    const testStatus = await runTests(directory)
    const reportStatus = await run([
      ...['node_modules/.bin/c8', 'report', '--temp-directory', directory, '--reporter', 'text'],
      ...['--all', '--src', 'src', '--include', 'src/**/*.ts', '--exclude', '**/*.d.ts'],
      ...(await typeOnlyFiles()).flatMap((file) => ['--exclude', file]),
    ]).status
    const pythonStatus = reportPython(join(directory, 'python'))
    return testStatus || reportStatus || pythonStatus
  } finally {
    rmSync(directory, { recursive: true, force: true })
  }
}

/**
 * Prints what test/clients/python/pytest.ts has recorded, if it ran.
 * @param {string} directory
 * @returns {number} An exit code.
 */
function reportPython(directory) {
  if (!existsSync(directory)) return 0
  const python = join(cache, 'holdfast-python/venv/bin/python')
  const env = { ...process.env, COVERAGE_FILE: join(directory, '.coverage') }
  const coverage = (/** @type {string[]} */ ...args) =>
    exitCodeOf(python, spawnSync(python, ['-m', 'coverage', ...args], { cwd: 'clients/python', env, stdio: 'inherit' }))
  return coverage('combine', '--quiet') || coverage('report')
}

/** Files without any code would be reported as never run. */
async function typeOnlyFiles() {
  // The runner loads this module before the packages are installed.
  const { transformSync } = await import('esbuild')
  const hasCode = (file) => transformSync(readFileSync(file, 'utf8'), { loader: 'ts' }).code !== ''
  return globSync('src/**/*.ts').filter((file) => !hasCode(file))
}
