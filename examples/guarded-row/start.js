// Demonstrates fencing. A holder is paused between checking its lock and writing, and the next holder writes in the
// meantime. Without a guard, the paused holder overwrites that write; with the guard, PostgreSQL rejects the stale
// token. Uses the database in DATABASE_URL.
import assert from 'node:assert/strict'
import pg from 'pg'
import { installPostgresGuard } from 'holdfast/guard'
import { startProgram } from '../processes.js'

const database = new pg.Client(process.env.DATABASE_URL)
await database.connect()
await installPostgresGuard(database)
await database.query('DROP TABLE IF EXISTS accounts')
await database.query('CREATE TABLE accounts (id integer PRIMARY KEY, written_by text)')
await database.query("INSERT INTO accounts VALUES (1, 'nobody')")

console.log('--- without a guard')
assert.equal(await play('unguarded'), 'paul', 'the paused holder writes last')
console.log('the paused former holder has overwritten the work of its successor')

// From here on, a write that forgets the guard is an error.
await database.query("SELECT holdfast_require_guard('accounts', 'account/')")
console.log('--- with the guard')
assert.equal(await play('guarded'), 'quick', 'the paused holder is refused')
console.log('the paused former holder was refused, and the work of its successor is kept')
await database.end()

/** Runs the scenario and returns the name of the last writer. */
async function play(guard) {
  const paul = startProgram(import.meta.dirname, 'holder.js', 'paul', guard, 'pauses')
  await paul.heard(({ holds }) => holds > 0)
  const quick = startProgram(import.meta.dirname, 'holder.js', 'quick', guard, 'hurries')
  await quick.ended
  paul.kill('SIGCONT')
  await paul.ended
  const { rows } = await database.query('SELECT written_by FROM accounts')
  return rows[0].written_by
}
