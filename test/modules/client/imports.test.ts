// Checks that `holdfast/client` loads only the client's own files, Node.js built-ins and croner.
import t from 'tap'
import { buildSync } from 'esbuild'
import { readFileSync, rmSync, writeFileSync } from 'node:fs'
import { isBuiltin } from 'node:module'
import { join } from 'node:path'
import { built, root } from '../../support/checkout.ts'
import { clientDependencies, copyClient } from './deployed.ts'

t.test('the client imports no package but croner, and no code of the server', async (t) => {
  const { metafile } = buildSync({
    entryPoints: ['client/index.js', 'client/leases/renewal/renewal-program.js'],
    absWorkingDir: built('src'),
    ...{ bundle: true, packages: 'external', platform: 'node', format: 'esm', outdir: '.' },
    ...{ write: false, allowOverwrite: true, metafile: true },
  })
  const modules = Object.keys(metafile.inputs)
  t.same(modules.filter((file) => !/^(client|scheduling)\//.test(file)).sort(), clientDependencies.toSorted())
  const external = Object.values(metafile.inputs).flatMap(({ imports }) => imports.filter((one) => one.external))
  t.same(
    external.map(({ path }) => path).filter((path) => !isBuiltin(path)),
    ['croner'],
  )
})

t.test('the constructor throws if the code of the renewal thread is missing', async (t) => {
  const bundled = t.testdir()
  copyClient(bundled)
  writeFileSync(join(bundled, 'package.json'), '{"type":"module"}')
  writeFileSync(join(bundled, 'client/leases/renewal/worker-text.js'), 'export const workerText = null')
  const options = { endpoints: ['http://127.0.0.1:1'] }
  const { LockClient } = await import(join(bundled, 'client/index.js'))
  await new LockClient(options).close()
  rmSync(join(bundled, 'client/leases/renewal/renewal-program.js'))
  t.throws(() => new LockClient(options), { message: /tell your bundler/ })
})

t.test('the installation guide names the tarball of the client package', async (t) => {
  const { name } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'))
  const page = readFileSync(join(root, 'docs/guides/installing.md'), 'utf8')
  const named = [...page.matchAll(/holdfast-[\w.-]*\.tgz/g)].map(([file]) => file)
  t.same(new Set(named), new Set([`${name}-client-VERSION.tgz`]))
})

t.test('holdfast/client exports the client, its errors and the exit code of a lost lock', async (t) => {
  const entry = await import('../../../src/client/index.ts')
  t.same(Object.keys(entry).toSorted(), ['HoldfastError', 'LockClient', 'isHoldfastError', 'lostExitCode'])
})
