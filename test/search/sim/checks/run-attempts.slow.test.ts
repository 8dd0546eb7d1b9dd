// Gives the check of run attempts a history that it must accept, and a violation that it must reject (H53).
import t from 'tap'
import { lockNamed } from '../../../modules/lockfsm/table.ts'
import { ObservedTable } from './observed-table.ts'
import { RunAttemptChecks } from './run-attempts.ts'

const run = { once: 'migration', mustConfirm: true, ttlMs: 1000 }

/** The first attempt has failed, and the second holds the lock without having confirmed it. */
function tableInSecondAttempt(): ObservedTable {
  const table = new ObservedTable()
  const checks = new RunAttemptChecks()
  table.watch = (entry) => checks.applied(entry)
  table.send({ kind: 'confirmRun', lock: lockNamed('x'), token: table.hold(run).token })
  table.fail()
  table.hold(run)
  return table
}

t.test('H53 a run that is forgotten during an unconfirmed attempt begins again with its first', async (t) => {
  const table = tableInSecondAttempt()
  table.send({ kind: 'forgetRuns', lock: lockNamed('x'), run: null })
  table.at(2000)
  t.equal(table.hold(run).attempt, 1)
})

t.test('H53 a run that loses its attempts without being forgotten is detected', async (t) => {
  const table = tableInSecondAttempt()
  table.send({ kind: 'forgetRuns', lock: lockNamed('another'), run: null })
  table.state.jobs.byName.get(lockNamed('x'))?.runsByName.clear()
  table.at(2000)
  t.throws(() => table.hold(run), /^H53: run migration of x got attempt 1 instead of 2/)
})
