// Runs the tests of guards/mysql.sql on MySQL. On both servers, it adds other settings and the migration tools.
// mysql-page.release.test.ts and stalled-holders/mysql-recipes.release.test.ts have the other tests of the recipes.
import { join } from 'node:path'
import t from 'tap'
import { quickStart, run } from '../../support/toolchains/java.ts'
import { root } from '../../support/checkout.ts'
import { temporaryDirectory } from '../../support/temporary-directory.ts'
import { javaDriversClassPath, pythonWithDrivers } from './drivers.ts'
import { assertGuards, checkMysqlGuard } from './mysql-checks.ts'
import { jdbcUrl, startMysql } from './mysql-server.ts'
import { countingChangedRows, shippedGuard } from './scenarios/mysql.ts'
import { passesScenarios } from './scenarios/scenarios.ts'

t.setTimeout(900_000)

const mysql = await startMysql(t, 'mysql')
const mariadb = await startMysql(t, 'mariadb')
const guard = join(root, 'guards/mysql.sql')
const migrations = join(root, 'test/integrations/stores/migrations')
/** The timeouts do not depend on the settings below. */
const except = ['an endless pause does not block the next holder'] as const

checkMysqlGuard(t, mysql)

for (const server of [mysql, mariadb]) {
  const { flavor, port } = server

  t.test(`on ${flavor}, the guard passes the scenarios with a driver that counts changed rows`, async (t) =>
    passesScenarios(t, shippedGuard(server, countingChangedRows), { except }),
  )

  for (const level of ['READ COMMITTED', 'SERIALIZABLE']) {
    t.test(`on ${flavor}, the guard passes the scenarios under ${level}`, async (t) => {
      const admin = server.pool(t)
      await admin.query(`SET GLOBAL TRANSACTION ISOLATION LEVEL ${level}`)
      t.teardown(() => admin.query('SET GLOBAL TRANSACTION ISOLATION LEVEL REPEATABLE READ'))
      passesScenarios(t, shippedGuard(server), { except })
    })
  }

  t.test(`on ${flavor}, Flyway installs the guard`, async (t) => {
    await server.pool(t).query('CREATE DATABASE by_flyway')
    const url = jdbcUrl({ flavor, port, database: 'by_flyway' })
    const command = [
      'java',
      ...quickStart,
      '-cp',
      javaDriversClassPath,
      'Migrate.java',
      url,
      guard,
      temporaryDirectory(t),
    ]
    await run(command, migrations, { REDGATE_DISABLE_TELEMETRY: 'true' })
    await assertGuards(t, server, { database: 'by_flyway' })
  })

  t.test(`on ${flavor}, Django's RunSQL installs the guard`, async (t) => {
    await server.pool(t).query('CREATE DATABASE by_django')
    await run([pythonWithDrivers, 'migrate.py', String(port), 'by_django', guard], migrations)
    await assertGuards(t, server, { database: 'by_django' })
  })
}
