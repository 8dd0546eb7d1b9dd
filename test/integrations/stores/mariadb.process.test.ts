import t from 'tap'
import { checkMysqlGuard } from './mysql-checks.ts'
import { startMysql } from './mysql-server.ts'

t.setTimeout(300_000)

checkMysqlGuard(t, await startMysql(t, 'mariadb'))
