// Acquires an account's lock and updates its row. With `pauses`, the process stops between the two steps, like a
// suspended machine, and resumes after it has lost the lock. Arguments: name, `guarded` or `unguarded`, `pauses` or
// `hurries`.
import pg from 'pg'
import { LockClient } from 'holdfast/client'
import { guardedTransaction } from 'holdfast/guard'
import { endpoints } from '../endpoints.js'
import { say } from '../processes.js'

const [name, guard, style] = process.argv.slice(2)
const client = new LockClient({ endpoints, ttlMs: 1000, owner: name })
const database = new pg.Client(process.env.DATABASE_URL)
await database.connect()

const lock = await client.acquire('account/1', { waitMs: 30_000 })
lock.assertHeld()
say({ holds: lock.token })
// The worst moment for a pause: after the check of the lock and before the write.
if (style === 'pauses') process.kill(process.pid, 'SIGSTOP')

const write = 'UPDATE accounts SET written_by = $1 WHERE id = 1'
try {
  if (guard === 'guarded') {
    await guardedTransaction(database, { resource: 'account/1', token: lock.token }, (transaction) =>
      transaction.query(write, [name]),
    )
  } else await database.query(write, [name])
  say({ wrote: lock.token })
} catch (error) {
  say({ refused: error.code, token: lock.token })
}
await lock.release().catch((error) => say({ lost: error.code }))
await client.close()
await database.end()
