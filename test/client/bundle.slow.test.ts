// Checks that the renewal thread still works when a bundler has put the application into one file.
import t from 'tap'
import { buildSync } from 'esbuild'
import { execFile } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { promisify } from 'node:util'
import { root } from '../support/compiled.ts'
import { copyClient } from './deployed.ts'
import { TestCluster } from '../../src/testing/index.ts'

/** Blocks its event loop until its lock is renewed or lost. */
const program = `
import { LockClient } from './src/client/index.js'
const client = new LockClient({ endpoints: [process.argv[2]], ttlMs: 18_000 })
client.acquire(process.argv[1]).then(async (lock) => {
  let [leastMs, leftMs] = [Infinity, Infinity]
  while (leftMs > 0 && leftMs <= leastMs + 1000) {
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 20)
    leftMs = lock.remainingMs()
    leastMs = Math.min(leastMs, leftMs)
  }
  console.log(leftMs > 0 ? 'renewed' : 'lost')
  await client.close()
})
`

t.test('a bundled application renews its locks while its event loop is blocked', async (t) => {
  const directory = t.testdir()
  copyClient(join(directory, 'src'))
  writeFileSync(join(directory, 'package.json'), '{"type":"module"}')
  writeFileSync(join(directory, 'program.js'), program)
  const packing = await import(pathToFileURL(join(root, 'scripts/pack/worker-text.mjs')).href)
  await packing.writeWorkerText(join(directory, 'src/client'))
  await using cluster = await TestCluster.start({ nodes: 1 })
  const run = async (format: 'cjs' | 'esm', file: string) => {
    const outfile = join(directory, file)
    const entryPoints = [join(directory, 'program.js')]
    buildSync({ entryPoints, outfile, bundle: true, format, platform: 'node', logLevel: 'error' })
    const { stdout, stderr } = await promisify(execFile)(process.execPath, [outfile, cluster.endpoints[0] ?? ''])
    t.same([stdout.trim(), stderr], ['renewed', ''], format)
  }
  await Promise.all([run('cjs', 'out/program.cjs'), run('esm', 'out/program.mjs')])
})
