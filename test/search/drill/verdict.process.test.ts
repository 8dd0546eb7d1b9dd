// Checks the parts of the verdict that a passing seed rarely or never triggers.
import t from 'tap'
import { appendFileSync } from 'node:fs'
import { join } from 'node:path'
import { describeMissed } from '../../../src/scheduling/jobs/missed-runs.ts'
import { startPostgres } from '../../support/stores/postgres-server.ts'
import { temporaryDirectory } from '../../support/temporary-directory.ts'
import { Database } from './database.ts'
import { Ledger } from './ledger.ts'
import { unfencedWork, unreportedRuns } from './verdict.ts'

const runAt = (second: number) => `2027-01-01T00:00:${second}Z`
const postgres = await startPostgres(t)

t.test('a report of missed runs covers exactly its range, even if it is abridged', async (t) => {
  const ledger = new Ledger(temporaryDirectory(t))
  const database = await Database.create(t, postgres, { name: 'app', ledger })
  await database.query('SET holdfast.allow_unguarded = on')
  await database.query('INSERT INTO invoices VALUES ($1, 1), ($2, 2)', [runAt(10), runAt(30)])
  const countUnreported = async (seconds: readonly number[], isAbridged: boolean) => {
    const log = describeMissed('app/report', { reason: 'late', runs: seconds.map(runAt), isAbridged })
    return (await unreportedRuns(database, { log, periodSeconds: 5 })).length
  }
  t.equal(await countUnreported([15], false), 2)
  t.equal(await countUnreported([15, 20], false), 1)
  t.equal(await countUnreported([15, 25], true), 0)
})

t.test('the tables reject a write without the guard', async (t) => {
  const database = await Database.create(t, postgres, { name: 'unguarded', ledger: new Ledger(temporaryDirectory(t)) })
  await t.rejects(database.query("INSERT INTO invoices VALUES ('a', 1)"), { code: 'LK428' })
  await t.rejects(database.query('TRUNCATE charges'), { code: 'LK428' })
})

t.test('stalled work counts as fenced only if the guard has rejected it', async (t) => {
  const ledger = new Ledger(temporaryDirectory(t))
  const database = await Database.create(t, postgres, { name: 'stalled', ledger })
  const outcomes = { a: ['rejected', 'failed'], b: ['failed'], c: ['finished'] }
  for (const [invoice, events] of Object.entries(outcomes))
    for (const event of ['started', 'stalled', ...events])
      appendFileSync(join(ledger.directory, 'ledger'), `replica-1 ${event} ${invoice} stalled/section 1 0\n`)
  const violations = await unfencedWork(database, { lineCount: ledger.lines().length })
  t.match(violations.toSorted(), [/"invoice":"b"/, /"invoice":"c"/])
})
