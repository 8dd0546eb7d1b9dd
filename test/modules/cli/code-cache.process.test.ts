// Tests the V8 code cache of the CLI's bundles, mostly with a small bundle of its own.
import { spawnSync } from 'node:child_process'
import {
  chmodSync,
  chownSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  statSync,
  writeFileSync,
} from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import type { Test } from 'tap'
import { built } from '../../support/checkout.ts'
import { environmentFor, holdfast } from '../../support/processes/command-line.ts'
import { temporaryDirectory } from '../../support/temporary-directory.ts'

const scripts = temporaryDirectory(t)
/** Prints what V8 did with the cache of each script that runs. */
const spy = join(scripts, 'spy.cjs')
writeFileSync(
  spy,
  `const { prototype } = require('node:vm').Script
  const { runInThisContext } = prototype
  prototype.runInThisContext = function () {
    console.log({ undefined: 'compiled', true: 'rejected', false: 'cached' }[this.cachedDataRejected])
    return runInThisContext.call(this)
  }`,
)
const loader = join(scripts, 'loader.cjs')
writeFileSync(
  loader,
  `require('./spy.cjs')
  process.umask(process.env.UMASK ?? 0)
  if (process.env.RELEASE) Object.defineProperty(process.versions, 'node', { value: process.env.RELEASE })
  console.log(require(${JSON.stringify(built('bundled/cli/code-cache.js'))}).requireBundle(process.argv[2]).read())`,
)

class Bundle {
  directory: string

  constructor(t: Test) {
    this.directory = join(temporaryDirectory(t), 'bundled')
    mkdirSync(this.directory)
    this.write('"one"')
  }

  get caches(): string[] {
    return readdirSync(this.directory)
      .filter((name) => name !== 'bundle.js')
      .map((name) => join(this.directory, name))
  }

  write(expression: string): void {
    writeFileSync(join(this.directory, 'bundle.js'), `\nexports.read = () => ${expression}`)
  }

  /** Returns all output, including warnings. */
  run({ flags = [], env = {} }: { flags?: string[]; env?: NodeJS.ProcessEnv } = {}): string {
    const args = [...flags, loader, join(this.directory, 'bundle.js')]
    // Node.js would pass on the variable of a test run with coverage.
    const options = { env: { NODE_V8_COVERAGE: '', ...env }, encoding: 'utf8' } as const
    const { stdout, stderr } = spawnSync(process.execPath, args, options)
    return `${stdout}${stderr}`.trim().replace('\n', ' ')
  }
}

t.test('the first start writes a cache that only its owner can change, and later starts use it', async (t) => {
  const bundle = new Bundle(t)
  bundle.write(`new Error().stack.split('\\n')[1]`)
  bundle.run()
  const [cache = '', ...others] = bundle.caches
  const { mode, ino } = statSync(cache)
  t.same([mode & 0o777, others], [0o644, []])
  t.match(bundle.run(), /^cached /)
  t.equal(statSync(cache).ino, ino)
  renameSync(bundle.directory, (bundle.directory += '-moved'))
  t.match(bundle.run(), /^cached +at .*bundled-moved\/bundle\.js:2:22\)$/, 'stack traces have the present location')
})

t.test('other users can read a cache that was written under a strict umask', async (t) => {
  const bundle = new Bundle(t)
  bundle.run({ env: { UMASK: '077' } })
  t.same(
    bundle.caches.map((cache) => statSync(cache).mode & 0o777),
    [0o644],
  )
})

t.test('a stale or damaged cache is replaced', async (t) => {
  const bundle = new Bundle(t)
  t.equal(bundle.run(), 'cached one')
  bundle.write('"two"')
  t.equal(bundle.run(), 'cached two', 'an edit that keeps the length')
  const [cache = ''] = bundle.caches
  const stored = readFileSync(cache, 'latin1')
  t.ok(stored.includes('two'))
  for (const damaged of [stored.replace('two', 'tw0'), stored.slice(0, 100), '']) {
    writeFileSync(cache, damaged, 'latin1')
    t.equal(bundle.run(), 'cached two')
  }
  t.same(bundle.caches, [cache])
})

t.test('a process with flags writes no cache, and compiles the bundle if V8 rejects the cache', async (t) => {
  const bundle = new Bundle(t)
  const flag = '--max-old-space-size=200'
  t.equal(bundle.run({ flags: [flag] }), 'compiled one')
  t.equal(bundle.run({ env: { NODE_OPTIONS: flag } }), 'compiled one')
  t.equal(bundle.run({ env: { NODE_V8_COVERAGE: scripts } }), 'compiled one')
  t.equal(bundle.run(), 'cached one')
  t.equal(bundle.run({ flags: ['--no-lazy'] }), 'rejected one')
})

t.test('another Node.js gets a cache of its own', async (t) => {
  const bundle = new Bundle(t)
  t.same([bundle.run(), bundle.run({ env: { RELEASE: '99.0.0' } })], ['cached one', 'cached one'])
  t.equal(bundle.caches.length, 2)
})

t.test("no cache is written into a read-only directory, or by root into another user's", async (t) => {
  const bundle = new Bundle(t)
  if (process.geteuid?.() === 0) chownSync(bundle.directory, 12_345, 12_345)
  else chmodSync(bundle.directory, 0o555)
  t.same([bundle.run(), bundle.caches], ['compiled one', []])
  chmodSync(bundle.directory, 0o755)
})

t.test('a cache that cannot be replaced leaves no temporary file', async (t) => {
  const bundle = new Bundle(t)
  bundle.run()
  const [cache = ''] = bundle.caches
  renameSync(cache, join(scripts, 'removed'))
  mkdirSync(cache)
  t.same([bundle.run(), bundle.caches], ['compiled one', [cache]])
})

t.test("the build has cached every bundle of `run`, also for the tests' preloads", async (t) => {
  const NODE_OPTIONS = `${environmentFor().NODE_OPTIONS.replace(/--import=\S+/, '')} --require="${spy}"`
  const { out } = await holdfast(t, ['run', '--', 'true'], { NODE_OPTIONS })
  t.equal(out, 'cached\n'.repeat(4))
})

t.test('the bundles of `run` load neither TLS, cryptography nor threads before they use them', async (t) => {
  const lister = join(scripts, 'lister.cjs')
  writeFileSync(lister, `process.on('exit', () => require('node:fs').writeSync(1, process.moduleLoadList.join('\\n')))`)
  const args = ['--require', lister, built('bundled/cli/main.js'), 'run', '--', 'true']
  const { stdout } = spawnSync(process.execPath, args, { env: { NODE_V8_COVERAGE: '' }, encoding: 'utf8' })
  t.same(stdout.match(/^NativeModule (?:http|https|tls|crypto|worker_threads)$/gm), ['NativeModule http'])
})
