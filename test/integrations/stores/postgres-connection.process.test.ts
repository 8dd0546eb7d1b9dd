// Tests PostgreSQL sessions that end, or block others, in the middle of a guarded transaction.
import t from 'tap'
import type pg from 'pg'
import { guardedTransaction, installPostgresGuard } from '../../../src/guard/index.ts'
import { startPostgres } from '../../support/stores/postgres-server.ts'

const server = await startPostgres(t)
const admin = await server.connect()
await installPostgresGuard(admin)
const pool = server.pool()

async function backendOf(client: pg.ClientBase): Promise<number> {
  return (await client.query<{ pid: number }>('SELECT pg_backend_pid() AS pid')).rows[0]?.pid ?? 0
}

async function untilGone(backend: number): Promise<void> {
  const there = 'SELECT FROM pg_stat_activity WHERE pid = $1'
  while ((await admin.query(there, [backend])).rowCount !== 0) await new Promise((resolve) => setTimeout(resolve, 10))
}

t.test(
  'if the server ends the session of an idle transaction, the call rejects and the process survives',
  async (t) => {
    // A pool has no error listener on a checked-out connection, so the guard's listener is the only one.
    const client = await pool.connect()
    t.equal(client.listenerCount('error'), 0)
    const backend = await backendOf(client)
    const ended = new Promise((resolve) => client.once('end', resolve))
    const silent = guardedTransaction(client, { resource: 'silent', token: 34, idleMs: 50 }, async () => {
      await untilGone(backend)
      await ended
    })
    await t.rejects(silent, { code: '25P03' }, 'the error says that the transaction was idle for too long')
    client.release()
  },
)

t.test('a guarded transaction leaves no listener on its connection', async (t) => {
  const client = await pool.connect()
  const fence = { resource: 'listener', token: 34 }
  await guardedTransaction(client, fence, async () => {})
  await t.rejects(guardedTransaction(client, fence, () => client.query('SELECT 1 / 0')))
  t.equal(client.listenerCount('error'), 0)
  client.release()
})

t.test('a holder that is paused while it reads a result does not block the next one forever', async (t) => {
  const paused = await pool.connect()
  const next = await server.connect()
  const { stream } = (paused as unknown as { connection: { stream: NodeJS.ReadStream } }).connection
  const late = guardedTransaction(paused, { resource: 'reading', token: 33, idleMs: 4000 }, async () => {
    const result = paused.query("SELECT repeat('x', 1000000) FROM generate_series(1, 100)")
    stream.pause()
    await result
  })
  late.catch(() => {})
  const busy = "SELECT FROM pg_stat_activity WHERE wait_event = 'ClientWrite'"
  while ((await admin.query(busy)).rowCount === 0) await new Promise((resolve) => setTimeout(resolve, 10))
  await guardedTransaction(next, { resource: 'reading', token: 34 }, async () => {})
  stream.resume()
  await t.rejects(late)
  paused.release(true)
  const { rows } = await next.query("SELECT current_setting('tcp_user_timeout') AS after")
  t.same(rows, [{ after: '0' }], 'the setting of the connection is restored')
})
