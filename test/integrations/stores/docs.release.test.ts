// Runs the programs in the documentation that need PostgreSQL or Redis. test/manual/docs/commands.release.test.ts runs the others.
import t from 'tap'
import { execFile } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { guardKey, hashTag } from '../../../src/guard/index.ts'
import { TestCluster } from '../../../src/testing/index.ts'
import { developerBlocks, needsDatabase, writeProgram } from '../../support/docs/pages.ts'
import { fromRoot } from '../../support/checkout.ts'
import { startPostgres } from '../../support/stores/postgres-server.ts'
import { startRedis } from './redis-server.ts'

t.test('the documented programs write to PostgreSQL and Redis through the guards', async (t) => {
  const programs = mkdtempSync(join(fromRoot(''), 'docs-guards-'))
  t.teardown(() => rmSync(programs, { recursive: true }))
  await using cluster = await TestCluster.start({ nodes: 1 })
  const postgresServer = await startPostgres(t)
  const redisServer = await startRedis(t)
  const postgres = await postgresServer.connect()
  const redis = redisServer.connect()
  await postgres.query("CREATE TABLE orders AS SELECT id, 'pending' AS state FROM generate_series(17, 18) AS id")

  const env = { ...process.env, DATABASE_URL: postgresServer.url, REDIS_URL: `redis://127.0.0.1:${redisServer.port}` }
  for (const block of developerBlocks().filter(needsDatabase)) {
    const text = block.text.replaceAll(/http:\/\/127\.0\.0\.1:710\d/g, cluster.endpoints.join())
    const running = promisify(execFile)(process.execPath, [writeProgram({ ...block, text }, programs)], { env })
    await t.resolves(running, `${block.page}:${block.line}`)
  }

  t.same((await postgres.query('SELECT DISTINCT state FROM orders')).rows, [{ state: 'shipped' }])
  t.same((await postgres.query('SELECT resource FROM holdfast_tokens')).rows, [{ resource: 'orders' }])
  t.equal(await redis.get(`${hashTag('orders')}:state`), 'shipped')
  t.equal(await redis.exists(guardKey('orders')), 1)
})
