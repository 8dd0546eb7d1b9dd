// Reproduces the Java cases of the manual's table of work that outlives its lock, with Spring and PostgreSQL.
import t from 'tap'
import { join } from 'node:path'
import { TestCluster } from '../../../src/testing/index.ts'
import { compile, quickStart, readProgram, run } from '../../support/toolchains/java.ts'
import { root } from '../../support/checkout.ts'
import { startPostgres } from '../../support/stores/postgres-server.ts'

t.setTimeout(300_000)

t.test('a failed commit fails its run only if the work waits for it', { timeout: 300_000 }, async (t) => {
  await using cluster = await TestCluster.start({ nodes: 1 })
  const postgres = await startPostgres(t)
  const database = await postgres.connect()
  await database.query('CREATE TABLE invoices (id int UNIQUE DEFERRABLE INITIALLY DEFERRED)')
  const sources = { UnfinishedWork: readProgram('UnfinishedWork.java') }
  const classPath = await compile(t, sources, [join(root, 'node_modules/.cache/holdfast-drill/*')])
  await run(['java', ...quickStart, '-cp', classPath, 'UnfinishedWork'], root, {
    HOLDFAST_ENDPOINTS: cluster.endpoints.join(),
    JDBC_URL: `jdbc:postgresql://${new URL(postgres.url).host}/postgres?user=holdfast`,
  })

  t.same((await database.query('SELECT id FROM invoices')).rows, [])
  const client = cluster.client()
  for (const job of ['future', 'async method', 'done before the commit'])
    t.match(await client.runs(job), [{ state: 'done' }], job)
  for (const job of ['awaited future', 'plain method', 'done after the commit'])
    t.match(await client.runs(job), [{ state: 'failed', failures: [{ cause: /duplicate key|commit/ }] }], job)
})
