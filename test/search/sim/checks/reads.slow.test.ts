// Tests the read checks with fabricated, premature and stale reads, and with correct reads of past states.
import t from 'tap'
import { asIndex, asSessionId, asToken } from '../../../../src/base/ids.ts'
import { lockNamed } from '../../../modules/lockfsm/table.ts'
import { ReadChecks } from './reads.ts'
import { ObservedTable } from './observed-table.ts'

const x = lockNamed('x')

/** Entry 1 grants token 1, entry 2 adds a waiter, entry 3 hands the lock over under token 2. */
function history(): ReadChecks {
  const table = new ObservedTable()
  const checks = new ReadChecks()
  table.watch = ({ state, index }) => checks.applied(state, index)
  const { token } = table.hold()
  table.acquire({ waitMs: 5000 })
  table.release(token)
  return checks
}

function read(index: number, after: number, token: number | null, queueLength: number) {
  const facts = { token: token === null ? null : asToken(token), queueLength }
  return { lock: x, index: asIndex(index), after, facts }
}

t.test('S6 correct reads of any moment pass', async (t) => {
  const checks = history()
  checks.checkRead({ ...read(1, 0, null, 0), lock: lockNamed('never held') })
  checks.checkRead(read(1, 0, 1, 0))
  checks.checkRead(read(2, 2, 1, 1))
  checks.checkRead(read(3, 2, 2, 0))
  checks.checkRead(read(9, 3, 2, 0))
  t.pass('nobody objects')
})

t.test('S6 a read older than a response that a client had received before it began is detected', async (t) => {
  t.throws(() => history().checkRead(read(2, 3, 1, 1)), /^S6: a read saw entry 2, but 3 was answered before/)
})

t.test('S6 a read that returns the wrong holder is detected', async (t) => {
  t.throws(() => history().checkRead(read(3, 3, 1, 0)), /^S6: x at entry 3: read token 1 .* but it was token 2/)
})

t.test('S6 a read that shows a queue of the wrong length is detected', async (t) => {
  t.throws(() => history().checkRead(read(2, 2, 1, 0)), /^S6: x at entry 2/)
})

t.test('S6 a read of the future is detected', async (t) => {
  t.throws(() => history().checkRead(read(2, 2, 2, 0)), /^S6: x at entry 2/)
})

t.test('S6 a list that omits a held lock or invents a session is detected', async (t) => {
  const checks = history()
  checks.checkLocks(3, [{ lock: x, holders: [{ token: asToken(2) }], queueLength: 0 }])
  checks.checkSessions(3, [])
  t.throws(() => checks.checkLocks(3, []), /^S6: x at entry 3: read token null/)
  t.throws(
    () => checks.checkSessions(3, [{ session: asSessionId('s-1') }]),
    /^S6: at entry 3, s-1 is wrongly read as live/,
  )
  t.throws(() => checks.checkIsLive(asToken(2), 3, false), /^S6: at entry 3, 2 is wrongly read as ended/)
})
