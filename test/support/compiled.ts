// Locates the repository and its compiled files, whether a test runs compiled or from source (`npm test --
// test/FILE.test.ts`).
import { spawnSync } from 'node:child_process'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'

let isBuilt = import.meta.url.endsWith('.js')

/** The repository's root directory. */
export const root = fileURLToPath(new URL(isBuilt ? '../../..' : '../..', import.meta.url))

/** Returns the path of a compiled file, such as `src/main.js`, to start as a process or thread. */
export function compiled(file: string): string {
  build()
  return join(root, 'build', file)
}

/** Runs an incremental build, unless the test already runs from the build output. */
export function build(): void {
  if (isBuilt) return
  const { status } = spawnSync(process.execPath, [join(root, 'scripts/setup.mjs')], { stdio: 'inherit' })
  if (status !== 0) throw new Error('the sources do not compile')
  isBuilt = true
}
