// What an import of `holdfast/client` loads: files of the client, modules of Node.js and croner, nothing else.
import t from 'tap'
import { spawnSync } from 'node:child_process'
import { cpSync, existsSync, readFileSync, readdirSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { builtinModules } from 'node:module'
import { dirname, join, relative, resolve } from 'node:path'
import { compiled, root } from '../support/compiled.ts'
import { besideClient, copyClient } from './deployed.ts'

const build = compiled('.')
const entry = join(build, 'src/client/index.js')
const shared = besideClient.map((file) => join(build, 'src', file))

t.test('the client imports no package but croner, and no code of the server', async (t) => {
  const files = new Set<string>()
  const strays: string[] = []
  const follow = (file: string): void => {
    if (files.has(file)) return
    files.add(file)
    for (const from of importsOf(file)) {
      if (from.startsWith('node:') && builtinModules.includes(from.slice('node:'.length))) continue
      const target = from.startsWith('.') ? resolve(dirname(file), from) : ''
      const isOurs = target.startsWith(join(build, 'src/client/')) || shared.includes(target)
      if (isOurs && existsSync(target)) follow(target)
      else strays.push(`${relative(build, file)} imports ${from}`)
    }
  }
  follow(entry)
  t.same(strays, ['src/client/jobs/timetable.js imports croner'])
  t.ok(files.has(join(build, 'src/client/calls/operations.js')))
  t.ok(files.has(join(build, 'src/client/renewal/renewal-worker.js')), 'also what the worker runs')
})

t.test('if the program of the renewal thread is missing, the constructor of the client says so', async (t) => {
  const bundled = t.testdir()
  copyClient(bundled)
  writeFileSync(join(bundled, 'package.json'), '{"type":"module"}')
  writeFileSync(join(bundled, 'client/renewal/worker-text.js'), 'export const workerText = null')
  const options = { endpoints: ['http://127.0.0.1:1'] }
  const { LockClient } = await import(join(bundled, 'client/index.js'))
  await new LockClient(options).close()
  rmSync(join(bundled, 'client/renewal/renewal-worker.js'))
  t.throws(() => new LockClient(options), { message: /tell your bundler/ })
})

t.test('npm pack in a clone that was never built includes all exports, commands and types', async (t) => {
  const clone = t.testdir({ node_modules: {} })
  // One by one, so that nothing can be installed or deleted through the clone.
  for (const name of readdirSync(join(root, 'node_modules')))
    symlinkSync(join(root, 'node_modules', name), join(clone, 'node_modules', name))
  const settings = ['package.json', 'package-lock.json', '.taprc', 'tsconfig.json', 'tsconfig.package.json']
  for (const name of [...settings, 'scripts', 'src']) cpSync(join(root, name), join(clone, name), { recursive: true })
  // `env` removes the loader that the test runner adds to every Node.js process.
  const command = ['-u', 'NODE_OPTIONS', 'npm', 'pack', '--json', '--foreground-scripts=false']
  const { status, stdout, stderr } = spawnSync('env', command, { cwd: clone, encoding: 'utf8' })
  t.equal(status, 0, stderr)
  const [{ files }] = JSON.parse(stdout)
  const packed = new Set(files.map(({ path }: { path: string }) => path))
  const { exports, main, types, bin, preferUnplugged, typesVersions } = JSON.parse(
    readFileSync(join(root, 'package.json'), 'utf8'),
  )
  t.equal(preferUnplugged, true, 'Yarn unpacks it: a thread cannot be started from an archive')
  const promised = [...filesOf(exports), ...filesOf(bin), main, types].map((file) => file.replace(/^\.\//, ''))
  t.same(
    promised.filter((file) => !packed.has(file)),
    [],
  )
  t.ok(packed.has('build/src/main.js'), 'services start this file')
  t.same([main, types], [exports['.'].default, exports['.'].types.default])
  // For compilers that ignore `exports`, like TypeScript 5 with `module: commonjs`.
  for (const name of ['client', 'guard', 'testing'])
    t.same(typesVersions['*'][name], [exports[`./${name}`].types.default])
})

t.test('getting started names the files that this version packs', async (t) => {
  const { version } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'))
  const page = readFileSync(join(root, 'docs/getting-started.md'), 'utf8')
  const named = [...page.matchAll(/holdfast-[\w.-]*\.tgz/g)].map(([name]) => name)
  t.same(new Set(named), new Set([`holdfast-${version}.tgz`, `holdfast-client-${version}.tgz`]))
})

/** All files in a part of package.json, whatever their conditions. */
function filesOf(part: unknown): readonly string[] {
  if (typeof part === 'string') return [part]
  return Object.values(part ?? {}).flatMap(filesOf)
}

/** The imports of a compiled file, including dynamic ones and workers. */
function importsOf(file: string): string[] {
  const text = readFileSync(file, 'utf8')
  const patterns = [/^(?:import|export)\s+(?:[\w*\s{},]+\sfrom\s+)?'([^']+)'/gm, /\bimport\(\s*'([^']+)'/g]
  const workers = [...text.matchAll(/new URL\('(\.\/[^']+)', import\.meta\.url\)/g)]
  return [...patterns.flatMap((pattern) => [...text.matchAll(pattern)]), ...workers].map(([, from]) => from ?? '')
}

t.test('holdfast/client exports the client, its errors and the exit code of a lost lock', async (t) => {
  const entry = await import('../../src/client/index.ts')
  t.same(Object.keys(entry).toSorted(), ['HoldfastError', 'LockClient', 'isHoldfastError', 'lostExitCode'])
})
