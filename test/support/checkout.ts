// Locates the files of this checkout. Tests and their programs run from source, but nodes and the CLI run from the build.
import { spawnSync } from 'node:child_process'
import { join } from 'node:path'

/** The repository's root directory, with a trailing slash. */
export const root = join(import.meta.dirname, '../../')

/** The runner sets this variable after its own build (scripts/test/runner.mjs). */
let isBuilt = process.env['TEST_BUILT_CHECKOUT'] === root

/** Returns the absolute path of a file in the repository, such as `test/search/sim/main.ts`. */
export function fromRoot(path: string): string {
  return join(root, path)
}

/** Returns the absolute path of a file in an up-to-date `build` directory, such as `src/main.js` or `bundled/cli/main.js`. */
export function built(path: string): string {
  build()
  return join(root, 'build', path)
}

/** Updates the build, at most once in a process. */
export function build(): void {
  if (isBuilt) return
  const { status } = spawnSync(process.execPath, [fromRoot('scripts/setup.mjs')], { stdio: 'inherit' })
  if (status !== 0) throw new Error('the build failed')
  isBuilt = true
}
