// Checks the bundles that the package exports, also after a bundler has put them into one file with an application.
import t from 'tap'
import { buildSync } from 'esbuild'
import { execFile } from 'node:child_process'
import { createRequire } from 'node:module'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { build, root } from '../../support/checkout.ts'

build()
const { TestCluster } = await import('holdfast/testing')

/** Blocks its event loop until its lock is renewed or lost. */
const program = `
import { LockClient } from 'holdfast/client'
const client = new LockClient({ endpoints: [process.argv[2]], ttlMs: 18_000 })
client.acquire(process.argv[1]).then(async (lock) => {
  let leastMs = Infinity
  let leftMs = Infinity
  while (leftMs > 0 && leftMs <= leastMs + 1000) {
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 20)
    leftMs = lock.remainingMs()
    leastMs = Math.min(leastMs, leftMs)
  }
  console.log(leftMs > 0 ? 'renewed' : 'lost')
  await lock.release()
  await client.close()
})
`

t.test('all entry points share one client, whether they are imported or required', async (t) => {
  const { HoldfastError, LockClient } = await import('holdfast/client')
  const require = createRequire(import.meta.url)
  t.equal(require('holdfast').LockClient, LockClient)
  await using cluster = await TestCluster.start({ nodes: 1 })
  t.ok(cluster.client() instanceof LockClient)
  await t.rejects(cluster.client().acquire(''), HoldfastError)
  for (const name of ['client', 'guard', 'otel', 'testing'])
    t.same(Object.keys(require(`holdfast/${name}`)), Object.keys(await import(`../../../src/${name}/index.ts`)), name)
})

t.test('classes and functions have their own names, which logs and snapshots show', async (t) => {
  for (const entry of ['client', 'guard', 'otel', 'testing'])
    for (const [name, value] of Object.entries(await import(`holdfast/${entry}`)))
      if (typeof value === 'function') t.equal(value.name, name)
  await using cluster = await TestCluster.start({ nodes: 1 })
  t.equal((await cluster.client().session()).constructor.name, 'HeldSession')
})

t.test('a bundled application renews its locks while its event loop is blocked', async (t) => {
  const directory = t.testdir()
  await using cluster = await TestCluster.start({ nodes: 1 })
  const run = async (format: 'cjs' | 'esm', file: string) => {
    const outfile = join(directory, file)
    const stdin = { contents: program, resolveDir: root }
    buildSync({ stdin, outfile, bundle: true, format, platform: 'node', logLevel: 'error' })
    const { stdout, stderr } = await promisify(execFile)(process.execPath, [outfile, cluster.endpoints[0] ?? ''])
    t.same([stdout.trim(), stderr], ['renewed', ''], format)
  }
  await Promise.all([run('cjs', 'out/program.cjs'), run('esm', 'out/program.mjs')])
})
