// The cases of lost-host.release.test.ts, which runs them in a network namespace of their own.
import { execFileSync } from 'node:child_process'
import type pg from 'pg'
import t from 'tap'
import { guardOpenTransaction, installPostgresGuard } from '../../../src/guard/index.ts'
import { until } from '../../support/processes/process-cluster.ts'
import { startPostgres } from '../../support/stores/postgres-server.ts'

t.setTimeout(120_000)
execFileSync('ip', ['link', 'set', 'lo', 'up'])
const server = await startPostgres(t)
const next = await server.connect()
await installPostgresGuard(next)
await next.query("CREATE TABLE items (n int); SET lock_timeout = '20s'")

const guards: Readonly<Record<string, (holder: pg.Client, resource: string) => Promise<unknown>>> = {
  sql: (holder, resource) => holder.query("SELECT holdfast_guard_transaction($1, 33, '4s')", [resource]),
  library: (holder, resource) => guardOpenTransaction(holder, { resource, token: 33, idleMs: 4000 }),
}

for (const [name, guard] of Object.entries(guards)) {
  await t.test(`with the ${name} guard, a host that is lost during COPY does not block its successor`, async (t) => {
    const holder = await server.connect()
    const [{ port, pid }] = (await holder.query('SELECT inet_client_port() AS port, pg_backend_pid() AS pid')).rows
    await holder.query('BEGIN')
    await guard(holder, name)
    // This query sends no data, and ignores the server's request for it.
    holder.query({
      submit: (connection: pg.Connection) => connection.query('COPY items FROM STDIN'),
      handleCopyInResponse: () => {},
      handleError: () => {},
    })
    // Unacknowledged data would end the connection even without keepalives.
    const isCopying = "SELECT FROM pg_stat_activity WHERE pid = $1 AND state = 'active' AND wait_event = 'ClientRead'"
    await until('the server waits for data', async () => (await next.query(isCopying, [pid])).rowCount === 1)
    const sockets = (): string => execFileSync('ss', ['-Hti', `dport = ${port}`], { encoding: 'utf8' })
    await until('the holder has acknowledged everything', async () => !sockets().includes('unacked'))
    const drop = `tcp sport ${port} drop; tcp dport ${port} drop;`
    execFileSync('nft', [`table inet lost_${name} { chain input { type filter hook input priority 0; ${drop} }; }`])
    holder.connection.stream.destroy()
    await t.resolves(next.query('SELECT holdfast_guard($1, 34)', [name]))
  })
}
