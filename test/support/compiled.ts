// Where the repository and its compiled files are, for tests that run compiled and for tests that run from their source
// (`npm test -- test/FILE.test.ts`).
import { spawnSync } from 'node:child_process'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'

let isBuilt = import.meta.url.endsWith('.js')

/** The folder of the repository. */
export const root = fileURLToPath(new URL(isBuilt ? '../../..' : '../..', import.meta.url))

/** The compiled file for a process or a thread of its own, such as `src/main.js`. */
export function compiled(file: string): string {
  build()
  return join(root, 'build', file)
}

/** Compiles what has changed, unless the test itself is compiled. */
export function build(): void {
  if (isBuilt) return
  const { status } = spawnSync(process.execPath, [join(root, 'scripts/setup.mjs')], { stdio: 'inherit' })
  if (status !== 0) throw new Error('the sources do not compile')
  isBuilt = true
}
