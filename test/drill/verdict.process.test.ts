// Checks that the drill understands the reports of missed runs, which few of its seeds cause.
import t from 'tap'
import { describeMissed } from '../../src/scheduling/jobs/missed-runs.ts'
import { startPostgres } from '../guards-real/postgres-server.ts'
import { temporaryDirectory } from '../support/temporary-directory.ts'
import { Database } from './database.ts'
import { Ledger } from './ledger.ts'
import { unreportedRuns } from './verdict.ts'

const runAt = (second: number) => `2027-01-01T00:00:${second}Z`

t.test('a report of missed runs covers exactly its range, even if it is abridged', async (t) => {
  const ledger = new Ledger(temporaryDirectory(t))
  const database = await Database.create(t, await startPostgres(t), { name: 'app', ledger })
  await database.query('INSERT INTO invoices VALUES ($1, 1), ($2, 2)', [runAt(10), runAt(30)])
  const countUnreported = async (seconds: readonly number[], isAbridged: boolean) => {
    const log = describeMissed('app/report', { reason: 'late', runs: seconds.map(runAt), isAbridged })
    return (await unreportedRuns(database, { log, periodSeconds: 5 })).length
  }
  t.equal(await countUnreported([15], false), 2)
  t.equal(await countUnreported([15, 20], false), 1)
  t.equal(await countUnreported([15, 25], true), 0)
})
