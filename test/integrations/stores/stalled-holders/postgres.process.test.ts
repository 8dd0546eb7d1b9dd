// Stalls the holders of the PostgreSQL guard, in each pattern that the manual teaches for Node.js and plain SQL.
import type pg from 'pg'
import t from 'tap'
import { guardedTransaction } from '../../../../src/guard/index.ts'
import { printedCode } from '../../../support/docs/printed.ts'
import type { Adapter, Increment } from './adapter.ts'
import { holderBehind, openPool, startPostgresCounters } from './postgres.ts'
import { findViolation, judgeGuards } from './suite.ts'

t.setTimeout(300_000)

const { admin, store, openRelay } = await startPostgresCounters(t)

/** This outlasts a stall of the machine, which must not end a healthy transaction. */
const idleMs = 4000
const select = 'SELECT value FROM counters WHERE name = $1'
const update = 'UPDATE counters SET value = $2 WHERE name = $1'

function adapter(name: string, work: (pool: pg.Pool, increment: Increment) => Promise<unknown>): Adapter {
  return {
    name,
    blocksForMs: idleMs,
    ...store,
    async openHolder(t) {
      const { relay, url } = await openRelay(t)
      const pool = openPool(t, url)
      return holderBehind(relay, (increment) => work(pool, increment))
    },
  }
}

/** Runs the statements that the guide prints, on the counter instead of an account. */
async function runPrinted(pool: pg.Pool, { resource, token, amount }: Increment, script: string): Promise<void> {
  const statements = script
    .replaceAll(/^--.*/gm, '')
    .replaceAll("'accounts/1', 34, '30s'", `'${resource}', ${token}, '${idleMs}ms'`)
    .replaceAll('accounts', 'counters')
    .replaceAll('balance', 'value')
    .replaceAll('id = 1', `name = '${resource}'`)
    .split(';')
    .slice(0, -1)
  const connection = await pool.connect()
  try {
    let value = NaN
    for (const statement of statements) {
      const { rows } = await connection.query(statement.replace('= 120', `= ${value + amount}`))
      value = rows[0]?.value ?? value
    }
    connection.release()
  } catch (error) {
    await connection.query('ROLLBACK').then(
      () => connection.release(),
      () => connection.release(true),
    )
    throw error
  }
}

const printed = printedCode({ page: 'docs/guides/fencing.md', heading: 'Plain SQL', language: 'sql' })

await t.test('the patterns of the manual lose no update and block no successor', (t) =>
  judgeGuards(t, [
    adapter('guardedTransaction', (pool, { resource, token, amount }) =>
      guardedTransaction(pool, { resource, token, idleMs }, async (transaction) => {
        const { rows } = await transaction.query(select, [resource])
        await transaction.query(update, [resource, rows[0].value + amount])
      }),
    ),
    adapter('the printed SQL', (pool, increment) => runPrinted(pool, increment, printed)),
  ]),
)

const unsafePatterns = [
  adapter('a guarded read that rolls back', (pool, increment) =>
    runPrinted(pool, increment, printed.replace('COMMIT', 'ROLLBACK')),
  ),
  adapter('a guard only for the write', (pool, increment) =>
    runPrinted(pool, increment, printed.replace(/SELECT holdfast_guard.*/, '')),
  ),
]
for (const pattern of unsafePatterns) {
  await t.test(`${pattern.name} loses an update`, async (t) => {
    t.match(await findViolation(t, pattern), /^acknowledged \d+, stored \d+/)
  })
}

const claim = 'UPDATE counters SET fencing_token = $2 WHERE name = $1 RETURNING *'

/** A writer of a table with a token in each row. */
function rowWriter(name: string, { claims }: { claims: boolean }): Adapter {
  return adapter(name, async (pool, { resource, token, amount }) => {
    const { rows } = await (claims ? pool.query(claim, [resource, token]) : pool.query(select, [resource]))
    const value = rows[0].value + amount
    await pool.query('UPDATE counters SET value = $2, fencing_token = $3 WHERE name = $1', [resource, value, token])
  })
}

await t.test('with a token in each row', async (t) => {
  await admin.query("SELECT holdfast_guard_table('counters')")

  await t.test('a claim loses no update and blocks no successor', (t) =>
    judgeGuards(t, [rowWriter('a token in each row', { claims: true })]),
  )

  await t.test('a plain SELECT loses an update', async (t) => {
    t.match(await findViolation(t, rowWriter('a plain SELECT', { claims: false })), /^acknowledged \d+, stored \d+/)
  })

  await t.test('the write of an ORM that omits the unchanged column is rejected', async (t) => {
    await store.createCounter?.('omitted')
    await admin.query(claim, ['omitted', 2])
    await t.rejects(admin.query(update, ['omitted', 1]), { code: 'LK400' })
  })
})
