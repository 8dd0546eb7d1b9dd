// Tests how scripts/setup.mjs installs packages and excludes other builds, in a checkout with one local package.
import { execFileSync, spawnSync } from 'node:child_process'
import { chmodSync, cpSync, existsSync, mkdirSync, readdirSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import type { Test } from 'tap'
import { root } from '../support/compiled.ts'
import { RunningProcess } from '../support/processes/command-line.ts'
import { spawnForTest } from '../support/processes/end-with-test.ts'
import { temporaryDirectory } from '../support/temporary-directory.ts'
import { node } from './run-node.ts'

const acquire = "await (await import('./scripts/setup-lock.mjs')).acquireSetupLock()"

function createCheckout(t: Test) {
  const cwd = temporaryDirectory(t)
  // This path is too long for a Unix socket.
  const TMPDIR = join(cwd, 'temporary'.repeat(15))
  mkdirSync(TMPDIR)
  cpSync(join(root, 'scripts'), join(cwd, 'scripts'), { recursive: true, dereference: true })
  const env = { PATH: process.env['PATH'], HOME: cwd, TMPDIR, npm_config_offline: 'true' }
  const setUp = (variables = {}) =>
    spawnSync(process.execPath, ['scripts/setup.mjs', '--no-compile'], {
      cwd,
      env: { ...env, ...variables },
      encoding: 'utf8',
    })
  function start(...args: string[]): RunningProcess {
    const child = spawnForTest(process.execPath, args, { cwd, env })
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
  mkdirSync(join(cwd, 'build'))
  writeFileSync(join(cwd, 'build/tsconfig.tsbuildinfo'), '')
  t.match(setUp({ NODE_ENV: 'production' }), { status: 0 })
  t.same(readdirSync(join(cwd, 'node_modules')), ['.package-lock.json', 'binary', 'compiler'])
  t.notOk(existsSync(join(cwd, 'build/tsconfig.tsbuildinfo')), 'the next build compiles everything')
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

t.test('builds wait for a running build, and run one at a time once it is killed', async (t) => {
  const { cwd, env, start } = createCheckout(t)
  markAsInstalled(cwd)
  const startWithLock = (code: string) => start('--input-type=module', '-e', `${acquire}; ${code}`)
  const block = (ms: number) => `Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ${ms})`
  const first = startWithLock(`console.log('building'); ${block(Infinity)}`)
  await first.waitForOutput('building')
  // `mkdirSync` fails if another build is between these calls.
  const build = `const fs = await import('node:fs'); fs.mkdirSync('busy'); ${block(50)}; fs.rmdirSync('busy')`
  const others = Array.from({ length: 3 }, () => startWithLock(build))
  others.push(start('scripts/setup.mjs', '--no-compile'))
  for (const other of others) await other.waitForError('waiting for another build')
  t.notOk(others.some(({ hasEnded }) => hasEnded))
  first.signal('SIGKILL')
  for (const other of others) t.match(await other.ended, { code: 0 })
  t.same(readdirSync(env.TMPDIR), [])
})

t.test('the build warns and continues if the temporary directory cannot hold its lock', async (t) => {
  const { cwd, env } = createCheckout(t)
  markAsInstalled(cwd)
  // Without these capabilities, permissions also apply to root.
  const launcher = process.getuid?.() === 0 ? ['setpriv', '--bounding-set=-dac_override,-dac_read_search'] : []
  const command = [...launcher, process.execPath, 'scripts/setup.mjs', '--no-compile']
  for (const [problem, mode] of Object.entries({ 'it cannot be listed': 0o333, 'no socket can be created': 0o555 })) {
    chmodSync(env.TMPDIR, mode)
    const result = spawnSync('env', command, { cwd, env, encoding: 'utf8' })
    chmodSync(env.TMPDIR, 0o755)
    t.match(result, { status: 0, stderr: /^building without a lock.*EACCES.*TMPDIR/s }, problem)
    t.same(readdirSync(env.TMPDIR), [])
  }
})

t.test('the build warns and continues if it cannot tell whether another build is running', async (t) => {
  const { cwd, env, start } = createCheckout(t)
  markAsInstalled(cwd)
  const printSocket = "console.log((await import('node:fs')).readdirSync(process.env.TMPDIR)[0])"
  const earlier = await start('--input-type=module', '-e', `${acquire}; ${printSocket}`).ended
  const socket = earlier.out.trim()
  // A sandbox fails the connection with EPERM. A link to itself gives another unexpected error, without privileges.
  symlinkSync(socket, join(env.TMPDIR, socket))
  const { ended } = start('scripts/setup.mjs', '--no-compile')
  t.match(await ended, { code: 0, err: /building without a lock.*ELOOP/ })
  t.same(readdirSync(env.TMPDIR), [socket])
})
