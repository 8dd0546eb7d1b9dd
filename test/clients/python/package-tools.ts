// Runs Python's tools on the package, with their caches and results in a temporary directory.
import { execFile } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { promisify } from 'node:util'
import type { Test } from 'tap'
import { root } from '../../support/checkout.ts'
import { temporaryDirectory } from '../../support/temporary-directory.ts'
import { interpreter, packageDirectory } from '../../support/toolchains/python.ts'

export const read = (file: string) => readFileSync(join(root, file), 'utf8')
const { version } = JSON.parse(read('package.json'))
export const wheel = `holdfast_client-${version}-py3-none-any.whl`
export const sdist = `holdfast_client-${version}.tar.gz`

export function packageTools(t: Test) {
  const directory = temporaryDirectory(t)

  /** Returns the output of a program, also if it fails. */
  async function run(program: string, args: readonly string[], { cwd = directory, env = {} } = {}): Promise<string> {
    const caches = { MYPY_CACHE_DIR: join(directory, 'mypy'), RUFF_NO_CACHE: 'true' }
    return promisify(execFile)(program, args, { cwd, env: { ...process.env, ...caches, ...env } }).then(
      ({ stdout }) => stdout,
      (error: Error & { stdout: string }) => `failed: ${error.message}${error.stdout}`,
    )
  }

  const tool = (args: readonly string[], cwd = packageDirectory) => run(interpreter, ['-m', ...args], { cwd })

  /** Builds these artifacts into `vendor`. */
  function build(...artifacts: readonly string[]): Promise<string> {
    const release = [join(root, 'scripts/pack/release.mjs'), '--only', ...artifacts, '--into', 'vendor']
    // pip reads this variable inverted: 0 makes it use the installed build backend instead of downloading one.
    const env = { PATH: dirname(interpreter), PIP_NO_BUILD_ISOLATION: '0', PIP_NO_INDEX: '1' }
    return run(process.execPath, release, { env })
  }

  return { directory, run, tool, build }
}
