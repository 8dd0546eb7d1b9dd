// Stalls the transactions that the MySQL page prints for each language, on MySQL and on MariaDB. Only their timeouts are
// shortened. A holder only reads if the amount is 0, and fails after its write if the amount is negative.
import { randomUUID } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import type { Test } from 'tap'
import { build } from '../../../support/toolchains/go.ts'
import { compile, quickStart } from '../../../support/toolchains/java.ts'
import { root } from '../../../support/checkout.ts'
import { until } from '../../../support/processes/process-cluster.ts'
import { replaceIn } from '../copied-code.ts'
import { goDriversModule, javaDriversClassPath, pythonWithDrivers } from '../drivers.ts'
import { mysqlRecipeCode } from '../mysql-recipe.ts'
import { jdbcUrl, selectValue, startMysql } from '../mysql-server.ts'
import type { MysqlServer, Queryable } from '../mysql-server.ts'
import { shortTimeoutSeconds } from '../scenarios/scenarios.ts'
import type { Adapter } from './adapter.ts'
import { createMysqlCounters, mysql2Adapter } from './mysql.ts'
import type { MysqlCounters } from './mysql.ts'
import { startHolderProgram } from './program.ts'
import { startRelay } from './relay.ts'
import { judgeGuards } from './suite.ts'

t.setTimeout(1_800_000)

function source(file: string, language: 'python' | 'go' | 'java'): string {
  const program = readFileSync(join(root, 'test/integrations/stores/stalled-holders/counters', file), 'utf8')
  const marker = language === 'python' ? '# THE RECIPE' : '// THE RECIPE'
  return replaceIn(program, marker, mysqlRecipeCode(language, shortTimeoutSeconds))
}

const classPath = await compile(t, { MysqlHolder: source('MysqlHolder.java', 'java') }, [javaDriversClassPath])
const commands = {
  SQLAlchemy: [pythonWithDrivers, '-c', source('mysql_holder.py', 'python')],
  Go: [await build(t, goDriversModule, { [join(goDriversModule, 'main.go')]: source('mysql_holder.go', 'go') })],
  JDBC: ['java', ...quickStart, '-cp', classPath, 'MysqlHolder'],
}

function programAdapters(server: MysqlServer, counters: MysqlCounters): Adapter[] {
  return Object.entries(commands).map(([name, command]) => ({
    name,
    ...counters,
    async openHolder(t) {
      const relay = await startRelay(t, server.port)
      const { port } = relay
      const env = { MYSQL_PORT: String(port), JDBC_URL: jdbcUrl({ port, flavor: server.flavor, database: 'shop' }) }
      return startHolderProgram(t, { command, env, relay })
    },
  }))
}

/** Ends the sessions of all holders, as their timeouts would. */
async function endSessions(admin: Queryable): Promise<void> {
  const holders = "FROM information_schema.processlist WHERE user = 'holder'"
  // A pool reconnects at once, and its new session must survive.
  const newest = Number(await selectValue(admin, `SELECT MAX(id) ${holders}`))
  const anySession = `SELECT id ${holders} AND id <= ${newest}`
  await until('the sessions have ended', async () => {
    const id = await selectValue(admin, anySession)
    if (id !== null) await admin.query('KILL ?', [id])
    return id === null
  })
}

/** Opens a holder of a new counter. Its first increment has connected it. */
async function openCounter(t: Test, adapter: Adapter) {
  const holder = await adapter.openHolder(t, 'former')
  const resource = randomUUID()
  await adapter.createCounter?.(resource)
  const increment = ({ token = 34, amount = 1, step = async (): Promise<void> => {} } = {}) =>
    holder.increment({ resource, token, amount, step })
  await increment()
  return { increment, read: () => adapter.readCounter(resource) }
}

for (const flavor of ['mysql', 'mariadb'] as const) {
  await t.test(flavor, async (t) => {
    const server = await startMysql(t, flavor)
    const admin = server.pool(t)
    // With this setting, MariaDB ignores wait_timeout in a transaction.
    if (flavor === 'mariadb') await admin.query('SET GLOBAL idle_transaction_timeout = 600')
    const counters = await createMysqlCounters(t, server)
    const adapters = [mysql2Adapter(server, counters, 1), ...programAdapters(server, counters)]

    for (const adapter of adapters) {
      await t.test(`${adapter.name} commits a transaction that only reads`, async (t) => {
        const { increment } = await openCounter(t, adapter)
        t.equal(await increment({ token: 35, amount: 0 }), 'acknowledged')
        t.equal(await increment({ token: 34 }), 'stale')
      })

      await t.test(`${adapter.name} rolls back after an error, and its pool stays usable`, async (t) => {
        const { increment, read } = await openCounter(t, adapter)
        await t.rejects(increment({ amount: -5 }), /the work failed/)
        t.equal(await increment({ token: 33 }), 'stale')
        t.equal(await increment(), 'acknowledged')
        t.equal(await read(), 2)
        // Only MySQL shows the settings of other sessions.
        if (flavor !== 'mysql') return
        const shortened = `SELECT COUNT(*) FROM performance_schema.variables_by_thread
          WHERE variable_name LIKE '%_timeout' AND variable_value = '${shortTimeoutSeconds}'`
        t.equal(await selectValue(admin, shortened), 0, 'the timeouts are restored')
      })

      await t.test(`${adapter.name} reports the true outcome, wherever its session ends`, async (t) => {
        const { increment, read } = await openCounter(t, adapter)
        for (let lastStep = 1, steps = Infinity; steps >= lastStep - 1; lastStep++) {
          const before = await read()
          steps = 0
          let ending = Promise.resolve()
          const step = (): Promise<void> => {
            if (++steps === lastStep) ending = endSessions(admin)
            return ending
          }
          const [{ status }] = await Promise.allSettled([increment({ step })])
          await ending
          t.equal(await read(), status === 'fulfilled' ? before + 1 : before, `${status} at step ${lastStep}`)
          t.equal(await increment(), 'acknowledged')
        }
      })
    }

    await t.test('the recipes lose no update and block no successor', (t) =>
      judgeGuards(t, [...adapters, mysql2Adapter(server, counters, 2)]),
    )
  })
}
