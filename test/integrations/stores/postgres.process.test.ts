import { AsyncResource } from 'node:async_hooks'
import t from 'tap'
import { guardedTransaction, installPostgresGuard, isGuardError, postgresTokens } from '../../../src/guard/index.ts'
import { keepsHighestTokens } from '../../modules/guard/tokens-conformance.ts'
import { startPostgres, untilOneWaits } from '../../support/stores/postgres-server.ts'
import { shuffledTokens } from './shuffled-tokens.ts'

const server = await startPostgres(t)
const admin = await server.connect()
await installPostgresGuard(admin)
await admin.query('CREATE TABLE journal (place bigserial PRIMARY KEY, resource text, token bigint)')
const journalOf = async (resource: string): Promise<number[]> => {
  const { rows } = await admin.query<{ token: string }>(
    'SELECT token FROM journal WHERE resource = $1 ORDER BY place',
    [resource],
  )
  return rows.map(({ token }) => Number(token))
}
const write = 'INSERT INTO journal (resource, token) VALUES ($1, $2)'

t.test('postgresTokens remembers the highest token of each resource', (t) =>
  keepsHighestTokens(t, postgresTokens(server.pool()), 60),
)

t.test('a transaction of a former holder is rejected before its work begins', async (t) => {
  const client = await server.connect()
  const by = (token: number, work: () => Promise<unknown>): Promise<unknown> =>
    guardedTransaction(client, { resource: 'row', token }, work)
  t.equal(await by(33, async () => 'result'), 'result')
  await by(34, () => client.query(write, ['row', 34]))
  await by(34, () => client.query(write, ['row', 34]))
  await t.rejects(
    by(33, async () => t.fail('the work must not begin')),
    { code: 'token_stale', details: { resource: 'row', token: 33, highest: 34 }, cause: { code: 'LK412' } },
  )
  t.same(await journalOf('row'), [34, 34])
})

t.test('a transaction that fails is rolled back, including its token, and its error is thrown', async (t) => {
  const client = await server.connect()
  const failing = guardedTransaction(client, { resource: 'failing', token: 34 }, async () => {
    await client.query(write, ['failing', 34])
    throw new Error('the user’s own')
  })
  await t.rejects(failing, /the user’s own/)
  t.same(await journalOf('failing'), [])
  await guardedTransaction(client, { resource: 'failing', token: 33 }, () => client.query(write, ['failing', 33]))
  const broken = guardedTransaction(client, { resource: 'failing', token: 34 }, () => client.query('SELECT 1 / 0'))
  await t.rejects(broken, { code: '22012' })
})

t.test('if the work hides a failed query, the transaction is rejected as not_committed', async (t) => {
  const client = await server.connect()
  const hidden = guardedTransaction(client, { resource: 'hidden', token: 34 }, async () => {
    await client.query(write, ['hidden', 34])
    await client.query('SELECT 1 / 0').catch(() => {})
  })
  await t.rejects(hidden, { code: 'not_committed' })
  t.same(await journalOf('hidden'), [])
})

t.test('a second guarded transaction on one connection is rejected, because it would end the first', async (t) => {
  const client = await server.connect()
  const by = (resource: string, work: () => Promise<unknown>): Promise<unknown> =>
    guardedTransaction(client, { resource, token: 33 }, work)
  const refused = { code: 'invalid_option', message: /another guarded transaction/ }
  const first = by('first', async () => {
    await t.rejects(
      by('nested', async () => {}),
      refused,
    )
    await client.query(write, ['first', 33])
  })
  await t.rejects(
    by('beside', async () => {}),
    refused,
  )
  await first
  await by('first', () => client.query(write, ['first', 33]))
  t.same(await journalOf('first'), [33, 33])
})

t.test('a pool lends each transaction a connection, and gets it back however the transaction ends', async (t) => {
  const pool = server.pool()
  const writeWith = (token: number, after = () => {}): Promise<number | null> =>
    guardedTransaction(pool, { resource: 'pool', token }, async (client) => {
      const { rowCount } = await client.query(write, ['pool', token])
      after()
      return rowCount
    })
  t.same(await Promise.all([writeWith(34), writeWith(34)]), [1, 1])
  t.has(pool, { totalCount: 2, idleCount: 2 })
  await t.rejects(writeWith(33), { code: 'token_stale' })
  await t.rejects(
    writeWith(35, () => {
      throw new Error('the work failed')
    }),
    { message: 'the work failed' },
  )
  t.equal(pool.totalCount, 0, 'a connection is closed after an error')
  t.same(await journalOf('pool'), [34, 34])
})

t.test(
  'with a pool, work that ignores its connection is rejected, because its writes would be unguarded',
  async (t) => {
    const pool = server.pool()
    const guarded = { resource: 'ignored', token: 34 }
    await t.rejects(
      guardedTransaction(pool, guarded, () => pool.query(write, ['ignored', 34])),
      { code: 'invalid_option', message: /must take the connection/ },
    )
    const client = await pool.connect()
    await guardedTransaction(client, guarded, () => client.query(write, ['ignored', 34]))
    client.release()
    t.same(await journalOf('ignored'), [34])
  },
)

for (const level of ['REPEATABLE READ', 'SERIALIZABLE']) {
  for (const [first, second] of [
    [34, 33],
    [33, 34],
    [34, 34],
  ] as const) {
    t.test(`under ${level}, work with token ${second} never has a snapshot from before ${first} wrote`, async (t) => {
      const resource = `${level} ${first} ${second}`
      const one = await server.connect()
      const other = await server.connect()
      await guardedTransaction(one, { resource, token: 1 }, async () => {})
      await other.query(`SET default_transaction_isolation = '${level}'`)
      let late: Promise<unknown> = Promise.resolve()
      // The binding keeps this transaction parallel to the next one, instead of nested in it.
      const startLate = AsyncResource.bind(() => {
        late = guardedTransaction(other, { resource, token: second }, async () => {
          const { rows } = await other.query('SELECT token::int FROM journal WHERE resource = $1', [resource])
          await other.query(write, [resource, second])
          return rows
        })
        late.catch(() => {})
      })
      await guardedTransaction(one, { resource, token: first }, async () => {
        startLate()
        await untilOneWaits(admin)
        await one.query(write, [resource, first])
      })
      if (second < first) await t.rejects(late, { code: 'token_stale' })
      else t.same(await late, [{ token: first }])
      t.same(await journalOf(resource), second < first ? [first] : [first, second])
    })
  }
}

t.test('a serialization failure repeats the token check up to a limit, but never the work', async (t) => {
  const client = await server.connect()
  const fence = { resource: 'conflicts', token: 34 }
  const conflict = "DO 'BEGIN RAISE serialization_failure; END'"
  const work = t.captureFn(() => client.query(conflict))
  await t.rejects(guardedTransaction(client, fence, work), { code: '40001' })
  let checks = 0
  const query = (text: string, values?: unknown[]): Promise<unknown> => {
    if (!text.includes('holdfast_guard($')) return client.query(text, values)
    checks++
    return client.query(conflict)
  }
  await t.rejects(guardedTransaction({ query }, fence, work), { code: '40001' })
  t.same({ checks, works: work.calls.length }, { checks: 1000, works: 1 })
})

t.test('of many concurrent writers, none writes after a higher token, and the highest write stays', async (t) => {
  const pool = server.pool()
  await admin.query('CREATE TABLE value (id int PRIMARY KEY, token bigint); INSERT INTO value VALUES (1, 0)')
  const accepted: number[] = []
  await Promise.all(
    shuffledTokens(800).map(async (token) => {
      const client = await pool.connect()
      try {
        await guardedTransaction(client, { resource: 'race', token }, async () => {
          await client.query(write, ['race', token])
          await client.query('UPDATE value SET token = $1', [token])
        })
        accepted.push(token)
      } catch (error) {
        if (!isGuardError(error) || error.code !== 'token_stale') throw error
      } finally {
        client.release()
      }
    }),
  )
  const journal = await journalOf('race')
  t.same(
    journal,
    journal.toSorted((one, other) => one - other),
  )
  t.same(
    accepted.toSorted((one, other) => one - other),
    journal,
    'exactly the accepted writes took effect',
  )
  t.same((await admin.query('SELECT token FROM value')).rows, [{ token: '800' }])
})

t.test('the SQL function itself rejects invalid tokens and resources', async (t) => {
  const wrong = ["'r', 0", "'r', -1", "'r', 9007199254740992", "'r', NULL", 'NULL, 1', "'', 1"]
  for (const given of wrong) await t.rejects(admin.query(`SELECT holdfast_guard(${given})`), { code: 'LK400' }, given)
})

t.test('a recorded token cannot be lowered, not even by a direct UPDATE', async (t) => {
  await admin.query("SELECT holdfast_guard('down', 34)")
  const down = "UPDATE holdfast_tokens SET fencing_token = 33 WHERE resource = 'down'"
  await t.rejects(admin.query(down), { code: 'LK412' })
})

t.test('the guard may be installed repeatedly and concurrently, and keeps its tokens', async (t) => {
  await admin.query("SELECT holdfast_guard('again', 34)")
  const clients = await Promise.all(Array.from({ length: 5 }, () => server.connect()))
  await Promise.all(clients.map((client) => installPostgresGuard(client)))
  await t.rejects(admin.query("SELECT holdfast_guard('again', 33)"), { code: 'LK412' })
})

t.test('the guard uses the schema it was installed in, whatever the search_path of its caller', async (t) => {
  const client = await server.connect()
  await client.query('CREATE SCHEMA "Locks of ours"; SET search_path TO "Locks of ours"')
  await installPostgresGuard(client)
  await client.query('RESET search_path; CREATE TEMP TABLE holdfast_tokens (LIKE public.holdfast_tokens)')
  await client.query('SELECT "Locks of ours".holdfast_guard(\'schema\', 34)')
  const { rows } = await client.query('SELECT * FROM "Locks of ours".holdfast_tokens')
  t.same(rows, [{ resource: 'schema', fencing_token: '34' }])
})

t.test('tokens survive a restart of the server', async (t) => {
  const own = await startPostgres(t)
  await installPostgresGuard(await own.connect())
  await postgresTokens(own.pool()).admit({ resource: 'restart', token: 34 })
  await own.process.stop()
  await own.process.start()
  const verdict = await postgresTokens(own.pool()).admit({ resource: 'restart', token: 33 })
  t.same(verdict, { kind: 'stale', highest: 34 })
})
