// Runs the example guarded-row, whose holders have real leases of one second.
import t from 'tap'
import { runExample } from '../../support/docs/run-example.ts'
import { startPostgres } from '../../support/stores/postgres-server.ts'

t.test('the example guarded-row does what it claims', async (t) => {
  const { url } = await startPostgres(t)
  const { code, said } = await runExample('guarded-row', { DATABASE_URL: url })
  t.equal(code, 0, said)
  t.match(said, 'the paused former holder has overwritten the work of its successor')
  t.match(said, 'the paused former holder was refused')
})

t.test('without DATABASE_URL, the example starts a database of its own', async (t) => {
  const { code, said } = await runExample('guarded-row')
  t.equal(code, 0, said)
})
