// Tests scripts/setup.mjs in a copy of the checkout without its tests, after a killed build and without write access.
import { spawnSync } from 'node:child_process'
import {
  appendFileSync,
  cpSync,
  existsSync,
  readFileSync,
  renameSync,
  rmSync,
  symlinkSync,
  truncateSync,
  writeFileSync,
} from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { root } from '../support/checkout.ts'
import { temporaryDirectory } from '../support/temporary-directory.ts'

t.setTimeout(900_000)

const container = ['--map-root-user', '--mount', '--pid', '--kill-child', 'sh', '-c']
const skip = spawnSync('unshare', [...container, 'true']).status === 0 ? false : 'it needs Linux namespaces'

const directory = temporaryDirectory(t)
let cwd = join(directory, 'checkout')
for (const name of ['src', 'scripts', 'package.json', 'package-lock.json', 'tsconfig.json', 'tsconfig.package.json'])
  cpSync(join(root, name), join(cwd, name), { recursive: true, dereference: true })
// The setup must never replace the shared packages.
const env = { PATH: process.env['PATH'], TMPDIR: directory, npm_config_dry_run: 'true' }
symlinkSync(join(root, 'node_modules'), join(cwd, 'node_modules'))

const run = (program: string, ...args: string[]) =>
  spawnSync(program, args, { cwd, env, encoding: 'utf8', timeout: 180_000, killSignal: 'SIGKILL' })
const setUp = () => run('node', 'scripts/setup.mjs')
const setUpReadOnly = () =>
  run('unshare', ...container, 'mount --bind -o ro . . && cd "$PWD" && node scripts/setup.mjs')

t.test('a checkout that only npm has built can be read-only', { skip }, async (t) => {
  t.match(run('node', 'scripts/prepare.mjs'), { status: 0 })
  t.match(setUpReadOnly(), { status: 0, stderr: /^$/ })
})

t.test('a file that a killed build has truncated is written again', async (t) => {
  t.match(setUp(), { status: 0 })
  const file = join(cwd, 'build/bundled/swagger-ui/swagger-ui.css.gz')
  const complete = readFileSync(file)
  truncateSync(file, 100)
  t.match(setUp(), { status: 0 })
  t.ok(readFileSync(file).equals(complete))
})

t.test('a module that returns after a change of branch gets its declaration again', async (t) => {
  const source = join(cwd, 'src/base/of-one-branch.ts')
  const text = 'export const answer = 42\n'
  writeFileSync(source, text)
  t.match(setUp(), { status: 0 })
  rmSync(source)
  t.match(run('node', 'scripts/setup.mjs', '--for-cluster'), { status: 0 })
  writeFileSync(source, text)
  t.match(setUp(), { status: 0 })
  t.ok(existsSync(join(cwd, 'build/src/base/of-one-branch.d.ts')))
})

t.test('a type error fails no build, because the linter reports it', async (t) => {
  appendFileSync(join(cwd, 'src/base/assert.ts'), "export const mistyped: number = 'text'\n")
  t.match(setUp(), { status: 0 })
  t.match(readFileSync(join(cwd, 'build/src/base/assert.js'), 'utf8'), 'mistyped')
})

t.test('a build does not wait for a killed one that had the same PID', { skip }, async (t) => {
  const fresh = temporaryDirectory(t)
  cpSync(join(cwd, 'scripts'), join(fresh, 'scripts'), { recursive: true })
  writeFileSync(join(fresh, 'package-lock.json'), '{ "packages": {} }')
  function setUpInContainer(npm: string) {
    writeFileSync(join(fresh, 'npm'), `#!/bin/sh\n${npm}\n`, { mode: 0o755 })
    return run('unshare', ...container, 'cd "$0"; PATH="$0:$PATH" node scripts/setup.mjs --no-compile; exit', fresh)
  }
  t.match(setUpInContainer('kill -KILL $PPID'), { status: 137 })
  t.match(setUpInContainer('exit 0'), { status: 0 })
})

t.test('a built checkout can be read-only, also at another path, unless its build is outdated', { skip }, async (t) => {
  t.match(setUpReadOnly(), { status: 0, stderr: /^$/ })
  renameSync(cwd, join(directory, 'moved'))
  cwd = join(directory, 'moved')
  // The code caches of another Node.js have other names.
  for (const cache of run('sh', '-c', 'ls build/bundled/cli/*.cache').stdout.trim().split('\n'))
    rmSync(join(cwd, cache))
  t.match(setUpReadOnly(), { status: 0, stderr: /^$/ })
  appendFileSync(join(cwd, 'src/main.ts'), "console.log('changed')\n")
  const outdated = setUpReadOnly()
  t.not(outdated.status, 0)
  t.match(outdated.stderr, /is read-only, and its build is missing or outdated/)
})
