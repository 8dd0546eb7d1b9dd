// A handover cancels the context of a transaction at any moment. The Go recipes must then return that cancellation, because
// the client reports any other error as a failure of the work.
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import type { Test } from 'tap'
import { installPostgresGuard } from '../../src/guard/index.ts'
import { transaction } from '../drill/recipes.ts'
import { build, run } from '../go/go.ts'
import { root } from '../support/compiled.ts'
import { replaceIn } from './copied-code.ts'
import { goDriversModule } from './drivers.ts'
import { mysqlRecipeCode } from './mysql-recipe.ts'
import { startMysql } from './mysql-server.ts'
import { startPostgres } from './postgres-server.ts'

t.setTimeout(600_000)

interface Subject {
  /** A Go module that has the driver. */
  readonly module: string
  readonly file: string
  readonly recipe: string
  readonly dataSource: string
}

const source = (file: string) => readFileSync(join(root, 'test/guards-real/go-cancellation', file), 'utf8')

async function checkErrors(t: Test, { module, file, recipe, dataSource }: Subject): Promise<void> {
  const program = await build(t, module, {
    [join(module, 'main.go')]: source('main.go'),
    [join(module, file)]: replaceIn(source(file), '// THE RECIPE', recipe),
  })
  t.strictSame(JSON.parse(await run([program, dataSource])), {
    atEachStep: ['canceled'],
    beforeCommit: 'canceled',
    withOwnError: 'no price',
    brokenConnection: 'driver: bad connection',
    endedTransaction: 'sql: transaction has already been committed or rolled back',
  })
}

t.test('with PostgreSQL, a canceled transaction returns the cancellation, and other errors remain', async (t) => {
  const server = await startPostgres(t)
  await installPostgresGuard(await server.connect())
  const printed = transaction('Go', 'go')
  const recipe = printed.slice(printed.indexOf('func withGuard'))
  await checkErrors(t, { module: join(root, 'test/go/guide'), file: 'postgres.go', recipe, dataSource: server.url })
})

t.test('with MySQL, a canceled transaction returns the cancellation, and other errors remain', async (t) => {
  const { port } = await startMysql(t, 'mysql')
  const dataSource = `root@tcp(127.0.0.1:${port})/shop`
  await checkErrors(t, { module: goDriversModule, file: 'mysql.go', recipe: mysqlRecipeCode('go'), dataSource })
})
