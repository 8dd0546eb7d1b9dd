// Two Spring Boot replicas share twelve partitions and a nightly job, which write to the database in DATABASE_URL. One
// replica is stopped during a run. It finishes that run, rolls back its other transactions, and hands over.
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import pg from 'pg'
import { LockClient } from 'holdfast/client'
import { installPostgresGuard } from 'holdfast/guard'
import { endpoints } from '../endpoints.js'
import { build, startReplica } from './replicas.js'

console.log('building the client and the application with Maven')
build()

const database = new pg.Client(process.env.DATABASE_URL)
await database.connect()
await database.query(readFileSync(join(import.meta.dirname, 'schema.sql'), 'utf8'))
await installPostgresGuard(database)

const client = new LockClient({ endpoints })
const partitions = Array.from({ length: 12 }, (_, number) => `orders/partitions/${number}`)
const replicas = ['anna', 'berta'].map(startReplica)
for (const replica of replicas) await until(async () => (await countPartitions(replica)) === 6)

console.log('requesting a run of the nightly report')
const run = await requestRun()
await until(async () => (await countInvoices(run)) > 0)
const [leaving, staying] = (await holds(replicas[0], 'report')) ? replicas : replicas.toReversed()
console.log(`stopping ${leaving.name}`)
await leaving.stop()
await until(async () => (await countPartitions(staying)) === 12)
await staying.stop()

assert.equal(await countInvoices(run), 3, 'the report has billed all its customers')
const { rows: wrong } = await database.query(
  'SELECT id FROM invoices LEFT JOIN charges ON invoice = id GROUP BY id HAVING count(amount) <> 1',
)
assert.deepEqual(wrong, [])
console.log(`${staying.name} took over all 12 partitions, the report is complete, and every invoice has one charge`)
await Promise.all([client.close(), database.end()])

/** Does what `holdfast run-now report` does, and returns the run's name. */
async function requestRun() {
  const response = await fetch(`${endpoints[0]}/v1/jobs/report/run-now`, { method: 'POST' })
  const body = await response.json()
  assert.ok(response.ok, body.detail)
  return body.run
}

/**
 * A client's default owner name ends with its process ID.
 * @param {{ pid: number }} replica
 * @param {string} lock
 */
async function holds({ pid }, lock) {
  const { holders } = await client.inspect(lock)
  return holders.some(({ owner }) => owner.endsWith(`:${pid}`))
}

/** @param {{ pid: number }} replica */
async function countPartitions(replica) {
  const held = await Promise.all(partitions.map((lock) => holds(replica, lock)))
  return held.filter(Boolean).length
}

/** @param {string} runName */
async function countInvoices(runName) {
  const { rowCount } = await database.query('SELECT FROM invoices WHERE starts_with(id, $1)', [`report/${runName}/`])
  return rowCount
}

/** @param {() => Promise<boolean>} condition */
async function until(condition) {
  while (!(await condition())) await sleep(200)
}
