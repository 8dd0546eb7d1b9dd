// Each case runs in its own process, because a compile cache cannot be turned off again.
import { execFileSync } from 'node:child_process'
import { chownSync, existsSync, readdirSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { built } from '../../support/checkout.ts'
import { call } from '../../support/processes/http-client.ts'
import { ProcessCluster } from '../../support/processes/process-cluster.ts'
import { temporaryDirectory } from '../../support/temporary-directory.ts'

const program = `
  process.umask(0)
  require(process.argv[1]).cacheCompiledCode(process.argv[2])
  process.stdout.write(require('node:module').getCompileCacheDir() ?? 'none')`

function cacheOf(bundleDirectory: string, env = {}) {
  const args = ['-e', program, built('bundled/node/compile-cache.js'), bundleDirectory]
  return execFileSync(process.execPath, args, { env, encoding: 'utf8' })
}

t.test('the owner of the bundle keeps a cache beside it, which no other user can change', async (t) => {
  const directory = temporaryDirectory(t)
  t.ok(cacheOf(directory).startsWith(join(directory, 'compiled.cache')))
  t.equal(statSync(join(directory, 'compiled.cache')).mode & 0o777, 0o700)
})

t.test("root keeps no cache in another user's directory", { skip: process.geteuid?.() !== 0 }, async (t) => {
  const directory = temporaryDirectory(t)
  chownSync(directory, 65_534, 65_534)
  t.equal(cacheOf(directory), 'none')
  t.strictSame(readdirSync(directory), [])
})

t.test('a cache that cannot be created is left out', async (t) => {
  const directory = temporaryDirectory(t)
  writeFileSync(join(directory, 'compiled.cache'), '')
  t.equal(cacheOf(directory), 'none')
})

t.test('NODE_COMPILE_CACHE takes precedence', async (t) => {
  const directory = temporaryDirectory(t)
  const own = temporaryDirectory(t)
  t.ok(cacheOf(directory, { NODE_COMPILE_CACHE: own }).startsWith(own))
  t.notOk(existsSync(join(directory, 'compiled.cache')))
})

t.test('a node writes its cache while it starts, so that it also has one after a crash', async (t) => {
  const cache = temporaryDirectory(t)
  const node = (await ProcessCluster.prepare(t, 1)).node('n1')
  process.env['NODE_COMPILE_CACHE'] = cache
  node.start()
  delete process.env['NODE_COMPILE_CACHE']
  await node.ready()
  t.ok(readdirSync(cache, { recursive: true }).length > 100)

  await t.test('the cron thread adds no cache of its own', async (t) => {
    const caches = readdirSync(cache)
    const { status } = await call(`${node.url}/v1/jobs/report/next`, { body: { cron: '0 * * * *' } })
    t.equal(status, 200)
    t.strictSame(readdirSync(cache), caches)
  })
})
