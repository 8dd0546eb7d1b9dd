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

/** Holds a lock while its event loop is blocked for longer than the TTL. */
const program = `
import { LockClient } from './src/client/index.js'
const client = new LockClient({ endpoints: [process.argv[2]], ttlMs: 2000 })
client.acquire('bundled').then(async (lock) => {
  const until = Date.now() + 5000
  while (Date.now() < until);
  console.log(lock.remainingMs() > 0 ? 'held' : 'lost')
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
  for (const [format, file] of [
    ['cjs', 'out/program.cjs'],
    ['esm', 'out/program.mjs'],
  ] as const) {
    const outfile = join(directory, file)
    const entryPoints = [join(directory, 'program.js')]
    buildSync({ entryPoints, outfile, bundle: true, format, platform: 'node', logLevel: 'error' })
    const { stdout, stderr } = await promisify(execFile)(process.execPath, [outfile, cluster.endpoints[0] ?? ''])
    t.same([stdout.trim(), stderr], ['held', ''], format)
  }
})
