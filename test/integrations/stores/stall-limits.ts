// The settings that bound how long a failed holder blocks the next. They are tested on each supported PostgreSQL.
import type pg from 'pg'
import type { Test } from 'tap'
import { guardedTransaction, installPostgresGuard } from '../../../src/guard/index.ts'
import { printedCode } from '../../support/docs/printed.ts'
import { untilOneWaits } from '../../support/stores/postgres-server.ts'
import type { PostgresServer } from '../../support/stores/postgres-server.ts'

const guard = 'SELECT holdfast_guard_transaction($1, $2, $3)'

/** Returns the idle timeout, the idle time and the interval of keepalives, and the TCP timeout. */
async function limitsOf(client: pg.Client): Promise<number[]> {
  const names =
    "'idle_in_transaction_session_timeout', 'tcp_keepalives_idle', 'tcp_keepalives_interval', 'tcp_user_timeout'"
  const { rows } = await client.query(`SELECT setting::int FROM pg_settings WHERE name IN (${names}) ORDER BY name`)
  return rows.map(({ setting }) => setting)
}

export async function testStallLimits(t: Test, server: PostgresServer): Promise<void> {
  const holder = await server.connect()
  const next = await server.connect()
  const operator = await server.connect()
  await installPostgresGuard(operator)

  await t.test('the SQL function and the library set the same limits, for one transaction', async (t) => {
    const client = await server.connect()
    await client.query('SET tcp_keepalives_idle = 60; SET tcp_keepalives_interval = 5')
    const cases = [
      { idleMs: 30_000, limits: [30_000, 10, 10, 30_000] },
      { idleMs: 10_000, limits: [10_000, 4, 4, 10_000] },
      { idleMs: 2 ** 31 - 1, limits: [2 ** 31 - 1, 32_767, 32_767, 2 ** 31 - 1] },
      { idleMs: 0, limits: [0, 60, 5, 0] },
    ]
    for (const { idleMs, limits } of cases) {
      await client.query('BEGIN')
      await client.query(guard, ['limits', 1, `${idleMs} ms`])
      t.same(await limitsOf(client), limits, `SQL, ${idleMs} ms`)
      await client.query('COMMIT')
      const fence = { resource: 'limits', token: 1, idleMs }
      t.same(await guardedTransaction(client, fence, limitsOf), limits, `library, ${idleMs} ms`)
      t.same(await limitsOf(client), [0, 60, 5, 0])
    }
  })

  await t.test('a missing, negative or too long timeout is rejected, and so is a stale token', async (t) => {
    for (const timeout of [null, '-1s', '25 days'])
      await t.rejects(holder.query(guard, ['invalid', 34, timeout]), { code: 'LK400', message: /idle_timeout/ })
    await holder.query(guard, ['invalid', 34, '30s'])
    await t.rejects(holder.query(guard, ['invalid', 33, '30s']), { code: 'LK412' })
  })

  await t.test('a holder that does not read its result is ended', async (t) => {
    const paused = await server.connect()
    paused.connection.stream.pause()
    const large = "SELECT repeat('x', 1000) FROM generate_series(1, 100000)"
    const reading = paused.query(`BEGIN; SELECT holdfast_guard_transaction('unread', 33, '1s'); ${large}`)
    reading.catch(() => {})
    const hasBegun = "SELECT FROM pg_stat_activity WHERE wait_event = 'ClientWrite'"
    const hasEnded = `SELECT WHERE NOT EXISTS (SELECT FROM pg_stat_activity WHERE pid = ${Object(paused).processID})`
    while ((await operator.query(`${hasBegun} UNION ALL ${hasEnded}`)).rowCount === 0);
    await next.query(guard, ['unread', 34, '30s'])
    paused.connection.stream.resume()
    await t.rejects(reading)
  })

  await t.test("the manual's query finds the blocking holder, also for a role without privileges", async (t) => {
    const page = 'docs/reference/guards.md'
    const query = printedCode({ page, heading: 'Find and end a blocking holder', language: 'sql' })
    await holder.query("BEGIN; SELECT holdfast_guard('blocked', 33)")
    t.same((await operator.query(query)).rows, [])
    const waiting = next.query(guard, ['blocked', 34, '30s'])
    await untilOneWaits(operator)
    await operator.query('CREATE ROLE observer; SET ROLE observer')
    const { rows } = await operator.query(query)
    t.match(rows, [{ pid: Object(holder).processID, waits_for: [] }])
    await operator.query('RESET ROLE')
    await operator.query('SELECT pg_terminate_backend($1)', [rows[0].pid])
    await t.resolves(waiting)
  })
}
