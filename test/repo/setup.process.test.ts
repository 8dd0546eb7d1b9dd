// Tests how scripts/setup.mjs installs packages and excludes other builds, in a checkout with one local package.
import { execFileSync, spawnSync } from 'node:child_process'
import { cpSync, mkdirSync, readdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import type { Test } from 'tap'
import { root } from '../support/checkout.ts'
import { RunningProcess } from '../support/processes/command-line.ts'
import { spawnForTest } from '../support/processes/end-with-test.ts'
import { temporaryDirectory } from '../support/temporary-directory.ts'
import { node } from './run-node.ts'

function createCheckout(t: Test) {
  const cwd = temporaryDirectory(t)
  cpSync(join(root, 'scripts'), join(cwd, 'scripts'), { recursive: true, dereference: true })
  const env = { PATH: process.env['PATH'], HOME: cwd, npm_config_offline: 'true' }
  const setUp = (variables = {}) =>
    spawnSync(process.execPath, ['scripts/setup.mjs', '--no-compile'], {
      cwd,
      env: { ...env, ...variables },
      encoding: 'utf8',
    })
  /** Starts a setup in which this shell script stands for npm. */
  function start(npm: string): RunningProcess {
    const programs = temporaryDirectory(t)
    writeFileSync(join(programs, 'npm'), `#!/bin/sh\n${npm}\n`, { mode: 0o755 })
    const PATH = `${programs}:${env.PATH}`
    const child = spawnForTest(process.execPath, ['scripts/setup.mjs', '--no-compile'], { cwd, env: { ...env, PATH } })
    t.teardown(() => child.kill('SIGKILL'))
    return new RunningProcess(child)
  }
  return { cwd, env, setUp, start }
}

function markAsInstalled(cwd: string): void {
  mkdirSync(join(cwd, 'node_modules'))
  writeFileSync(join(cwd, 'node_modules/.package-lock.json'), '')
  writeFileSync(join(cwd, 'package-lock.json'), '{ "packages": {} }')
}

t.test('development and optional packages are installed although npm is told to omit them', async (t) => {
  const { cwd, env, setUp } = createCheckout(t)
  for (const name of ['compiler', 'binary']) {
    mkdirSync(join(cwd, name))
    writeFileSync(join(cwd, name, 'package.json'), JSON.stringify({ name, version: '1.0.0' }))
  }
  const manifest = { devDependencies: { compiler: 'file:compiler' }, optionalDependencies: { binary: 'file:binary' } }
  writeFileSync(join(cwd, 'package.json'), JSON.stringify(manifest))
  execFileSync('npm', ['install', '--package-lock-only', '--no-audit'], { cwd, env })
  writeFileSync(join(cwd, '.npmrc'), 'omit[]=dev\nomit[]=optional\n')
  t.match(setUp({ NODE_ENV: 'production' }), { status: 0 })
  t.same(readdirSync(join(cwd, 'node_modules')), ['.package-lock.json', 'binary', 'compiler'])
})

t.test('the setup names npm if it is missing, cannot be executed, or is killed', async (t) => {
  const { cwd, setUp } = createCheckout(t)
  t.match(setUp({ PATH: cwd }), { status: 1, stderr: /cannot run npm: it is not installed, or not in PATH/ })
  writeFileSync(join(cwd, 'npm'), '#!/bin/sh\nkill -KILL $$\n')
  t.match(setUp({ PATH: cwd }), { status: 1, stderr: /cannot run npm: .*EACCES/ })
  execFileSync('chmod', ['+x', join(cwd, 'npm')])
  t.match(setUp({ PATH: cwd }), { status: 1, stderr: /npm was killed by SIGKILL/ })
})

t.test('the runner names a program that cannot start, and goes on', async (t) => {
  const program = `
    import { runSuites } from './scripts/test/runner.mjs'
    import { run } from './scripts/system-packages.mjs'
    const needs = [{ obstacle: () => null, install: () => run('missing-installer') }]
    const suites = [{ name: 'a', program: 'a.js', node: '/missing/node' }, { name: 'b', program: 'b.js', needs }]
    process.exitCode = await runSuites(suites, { required: [], coverage: null })`
  const { status, stdout, stderr } = node('--input-type=module', '-e', program)
  t.equal(status, 1)
  t.match(stderr, /cannot run \/missing\/node: it does not exist/)
  t.match(stdout, /cannot run missing-installer: it is not installed/)
  t.match(stdout, /0 passed, 2 failed/)
})

// On macOS, a build waits without a message, and needs no program for its lock.
const skip = process.platform === 'darwin' && 'it needs the program flock'

t.test('builds wait for a running build, and run one at a time once it is killed', { skip }, async (t) => {
  const { start } = createCheckout(t)
  const first = start('echo building >&2; while kill -0 $PPID; do sleep 0.1; done')
  await first.waitForError('building')
  // `mkdir` fails if another build is between these commands.
  const others = Array.from({ length: 3 }, () => start('mkdir busy && sleep 0.05 && rmdir busy'))
  for (const other of others) await other.waitForError('waiting for another build')
  t.notOk(others.some(({ hasEnded }) => hasEnded))
  first.signal('SIGKILL')
  for (const other of others) t.match(await other.ended, { code: 0 })
})

t.test('the build warns and continues if it cannot lock the checkout', { skip }, async (t) => {
  const { cwd, setUp } = createCheckout(t)
  markAsInstalled(cwd)
  t.match(setUp(), { status: 0, stderr: /^$/ })
  t.match(setUp({ PATH: cwd }), {
    status: 0,
    stderr: /^cannot run flock: it is not installed.*\nbuilding without a lock/,
  })
})
