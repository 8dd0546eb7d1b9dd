// Lets tap run tests that are not part of `npm test`, because they need more than this repository.
import { spawnSync } from 'node:child_process'
import { readdirSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'

/** Runs `build/test/FOLDER/*.ENDING.js`, and ends this process with the status of that. */
export function runTests(folder, ending) {
  const root = join(dirname(fileURLToPath(import.meta.url)), '..')
  const place = join('build/test', folder)
  const tests = readdirSync(join(root, place)).filter((name) => name.endsWith(`.${ending}.js`))
  const files = tests.map((name) => join(place, name))
  const preload = new URL('test-preload.mjs', import.meta.url).href
  const env = { ...process.env, NODE_OPTIONS: `${process.env.NODE_OPTIONS ?? ''} --import=${preload}`.trim() }
  const { status } = spawnSync('node_modules/.bin/tap', ['run', ...files], { cwd: root, env, stdio: 'inherit' })
  process.exit(status ?? 1)
}
