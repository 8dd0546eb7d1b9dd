// Tests how scripts/setup.mjs installs packages and excludes other builds, in a checkout with a few local packages.
import { execFileSync, spawnSync } from 'node:child_process'
import { cpSync, existsSync, mkdirSync, readdirSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import type { Test } from 'tap'
import { root } from '../support/checkout.ts'
import { RunningProcess } from '../support/processes/command-line.ts'
import { spawnForTest } from '../support/processes/end-with-test.ts'
import { read } from '../support/sources.ts'
import { temporaryDirectory } from '../support/temporary-directory.ts'
import { node } from './run-node.ts'

const { engines, scripts } = JSON.parse(read('package.json'))

function createCheckout(t: Test) {
  const cwd = temporaryDirectory(t)
  cpSync(join(root, 'scripts'), join(cwd, 'scripts'), { recursive: true, dereference: true })
  writeFileSync(join(cwd, 'package-lock.json'), '{ "packages": {} }')
  const env = { PATH: process.env['PATH'], HOME: cwd, npm_config_offline: 'true' }
  const setUp = (variables = {}, flag = '--no-compile') =>
    spawnSync(process.execPath, ['scripts/setup.mjs', flag], {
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
  writeFileSync(join(cwd, 'node_modules/.package-lock.json'), '{}')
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

/** Returns a checkout that is set up for a cluster, and has one package of each kind. */
function createClusterCheckout(t: Test) {
  const { cwd, env, setUp } = createCheckout(t)
  for (const name of ['server', 'bundler', 'tester']) {
    const directory = temporaryDirectory(t)
    mkdirSync(join(directory, 'package'))
    const bin = name === 'tester' ? { tsc: 'index.js', oxlint: 'index.js', oxfmt: 'index.js' } : {}
    writeFileSync(join(directory, 'package/package.json'), JSON.stringify({ name, version: '1.0.0', bin }))
    writeFileSync(join(directory, 'package/index.js'), `#!/usr/bin/env node\nconsole.log('${name} ran')\n`)
    execFileSync('tar', ['-czf', join(cwd, `${name}.tgz`), 'package'], { cwd: directory })
  }
  const manifest = {
    scripts: { lint: scripts.lint, format: scripts.format },
    workspaces: ['scripts/pack'],
    dependencies: { server: 'file:server.tgz' },
    devDependencies: { tester: 'file:tester.tgz' },
  }
  const tools = { name: 'tools', dependencies: { bundler: 'file:../../bundler.tgz' } }
  writeFileSync(join(cwd, 'package.json'), JSON.stringify(manifest))
  writeFileSync(join(cwd, 'scripts/pack/package.json'), JSON.stringify(tools))
  execFileSync('npm', ['install', '--package-lock-only', '--no-audit'], { cwd, env })
  // This checkout has no source to build.
  writeFileSync(
    join(cwd, 'scripts/build.mjs'),
    'export function buildPrograms() {}\nexport function buildDeclarations() {}',
  )
  t.match(setUp({}, '--for-cluster'), { status: 0 })
  return { cwd, env, setUp, packages: join(cwd, 'node_modules') }
}

t.test(
  'a cluster gets no development packages, and adding them replaces no file that its nodes may load',
  async (t) => {
    const { cwd, setUp, packages } = createClusterCheckout(t)
    t.same(readdirSync(packages), ['.package-lock.json', 'bundler', 'server', 'tools'])
    const files = ['package-lock.json', 'node_modules/server/index.js', 'node_modules/bundler/index.js']
    const changeTimes = () => files.map((file) => statSync(join(cwd, file), { bigint: true }).ctimeNs)
    const before = changeTimes()
    t.match(setUp(), { status: 0 })
    t.ok(existsSync(join(packages, 'tester/index.js')))
    t.same(changeTimes(), before)
    for (const flag of ['--for-cluster', '--no-compile'])
      t.match(setUp({}, flag), { status: 0, stderr: /^$/ }, `${flag} installs nothing more`)
  },
)

for (const script of ['lint', 'format'])
  t.test(`npm run ${script} installs its tools in a checkout that has only run a cluster`, async (t) => {
    const { cwd, env } = createClusterCheckout(t)
    t.match(spawnSync('npm', ['run', script], { cwd, env, encoding: 'utf8' }), { status: 0, stdout: /^tester ran$/m })
  })

t.test('npm test and npm run build name the required Node.js before they load anything else', async (t) => {
  const { cwd, env } = createCheckout(t)
  const required = Number(engines.node.replace('>=', ''))
  const older = `${required - 1}.99.0`
  writeFileSync(join(cwd, 'older.cjs'), `Object.defineProperty(process.versions, 'node', { value: '${older}' })`)
  for (const file of ['setup.mjs', 'test/main.mjs']) writeFileSync(join(cwd, 'scripts', file), 'newer syntax')
  const options = { cwd, env: { ...env, NODE_OPTIONS: '--require=./older.cjs' }, encoding: 'utf8' } as const
  for (const script of [scripts.test, scripts.build])
    t.match(spawnSync('sh', ['-c', script], options), {
      status: 2,
      stderr: new RegExp(`^Node.js ${required} or later is required, but found ${older}\n$`),
    })
})

t.test('a package that a killed installation has partly extracted is installed again', async (t) => {
  const { setUp, packages } = createClusterCheckout(t)
  mkdirSync(join(packages, 'tester'))
  writeFileSync(join(packages, 'tester/package.json'), JSON.stringify({ name: 'tester', version: '1.0.0' }))
  t.match(setUp(), { status: 0 })
  t.ok(existsSync(join(packages, 'tester/index.js')))
  rmSync(join(packages, 'server/index.js'))
  writeFileSync(join(packages, '.package-lock.json'), '{ "packages": {')
  t.match(setUp({}, '--for-cluster'), { status: 0 })
  t.ok(existsSync(join(packages, 'server/index.js')))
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
    const suites = [{ name: 'a', program: 'missing.ts' }, { name: 'b', program: 'b.ts', needs }]
    process.exitCode = await runSuites(suites, { required: [], coverage: null })`
  const { status, stdout } = node('--input-type=module', '-e', program)
  t.equal(status, 1)
  t.match(stdout, /Cannot find module .*missing\.ts/)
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
