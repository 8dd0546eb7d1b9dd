// Stalls the holders of guards/mysql.sql with the printed recipe for mysql2.
import t from 'tap'
import { startMysql } from '../mysql-server.ts'
import { createMysqlCounters, mysql2Adapter } from './mysql.ts'
import { judgeGuards } from './suite.ts'

t.setTimeout(300_000)

const server = await startMysql(t, 'mariadb')
const counters = await createMysqlCounters(t, server)

t.test('the recipe for mysql2 loses no update and blocks no successor', (t) =>
  judgeGuards(t, [mysql2Adapter(server, counters, 1)]),
)
