// A handover cancels the context of a transaction at any moment, and database/sql and its drivers report that in several
// ways. With the Go recipes, the client must report none of them as a failure of the work.
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import type { Test } from 'tap'
import { installPostgresGuard } from '../../../src/guard/index.ts'
import { TestCluster } from '../../../src/testing/index.ts'
import { transaction } from '../../search/drill/recipes.ts'
import { build, run } from '../../support/toolchains/go.ts'
import { root } from '../../support/checkout.ts'
import { replaceIn } from './copied-code.ts'
import { goDriversModule } from './drivers.ts'
import { mysqlRecipeCode } from './mysql-recipe.ts'
import { startMysql } from './mysql-server.ts'
import { startPostgres } from '../../support/stores/postgres-server.ts'

t.setTimeout(600_000)

interface Subject {
  /** A Go module that has the driver. */
  readonly module: string
  readonly file: string
  readonly recipe: string
  readonly dataSource: string
}

const source = (file: string) => readFileSync(join(root, 'test/integrations/stores/go-cancellation', file), 'utf8')

async function checkReports(t: Test, { module, file, recipe, dataSource }: Subject): Promise<void> {
  const program = await build(t, module, {
    [join(module, 'main.go')]: source('main.go'),
    [join(module, file)]: replaceIn(source(file), '// THE RECIPE', recipe),
  })
  await using cluster = await TestCluster.start({ nodes: 1 })
  const output = await run([program, dataSource], module, { HOLDFAST_ENDPOINTS: cluster.endpoints.join() })
  t.strictSame(JSON.parse(output), {
    atEachStep: [],
    beforeCommit: [],
    withOwnError: ['no price'],
    withJoinedError: ['no price\nsql: transaction has already been committed or rolled back'],
    withoutCancellation: ['driver: bad connection'],
    afterStop: ['driver: bad connection'],
  })
}

t.test('with PostgreSQL, a canceled transaction is no failure, and other errors are reported', async (t) => {
  const server = await startPostgres(t)
  await installPostgresGuard(await server.connect())
  const printed = transaction('Go', 'go')
  const recipe = printed.slice(printed.indexOf('func withGuard'))
  await checkReports(t, {
    module: join(root, 'test/clients/go/guide'),
    file: 'postgres.go',
    recipe,
    dataSource: server.url,
  })
})

t.test('with MySQL, a canceled transaction is no failure, and other errors are reported', async (t) => {
  const { port } = await startMysql(t, 'mysql')
  const dataSource = `root@tcp(127.0.0.1:${port})/shop`
  await checkReports(t, { module: goDriversModule, file: 'mysql.go', recipe: mysqlRecipeCode('go'), dataSource })
})
