import t from 'tap'
import { asClusterTime } from '../../../../src/base/ids.ts'
import { changeRequest, changeSession } from '../../../../src/lockfsm/state/changes.ts'
import {
  grantEndReason,
  hasRequestEnded,
  hasSessionEnded,
  requestDue,
  sessionDue,
  sessionEndReason,
} from '../../../../src/lockfsm/state/deadlines.ts'
import type { Request } from '../../../../src/lockfsm/state/state.ts'
import { Table, sessionNamed } from '../table.ts'

const day = 86_400_000
const at = asClusterTime

function requestOf(table: Table, session: string, id: string): Request {
  const found = [...(table.state.sessions.get(sessionNamed(session))?.requests.values() ?? [])].find(
    (each) => each.id === id,
  )
  if (found === undefined) throw new Error('there is such a request')
  return found
}

t.test('a session ends at its deadline or when it is closed, whichever is earlier', async (t) => {
  const table = new Table()
  const session = table.state.sessions.get(sessionNamed(table.open(10_000)))
  if (session === undefined) throw new Error('it is open')
  t.equal(sessionDue(session), 10_000)
  t.same([hasSessionEnded(session, at(9_999)), hasSessionEnded(session, at(10_000))], [false, true])
  changeSession(table.state, session).reclaimAt = at(4_000)
  t.equal(sessionDue(session), 4_000)
  t.equal(sessionEndReason(session, at(4_000)), 'unclaimed')
  t.equal(sessionEndReason(session, at(10_000)), 'expired')
  changeSession(table.state, session).reclaimAt = at(12_000)
  t.equal(sessionDue(session), 10_000)
})

t.test('a waiter is due when it or one of its polls times out, but has ended only at its own deadline', async (t) => {
  const table = new Table()
  const session = table.open(day)
  table.hold({ ttlMs: day })
  table.acquire({ session, requestId: 'one', waitMs: 9_000, pollMs: 7_000 })
  const wait = requestOf(table, session, 'one')
  t.equal(requestDue(wait), 7_000)
  table.acquire({ session, requestId: 'one', waitMs: 1_000, pollMs: 5_000 })
  t.equal(requestDue(wait), 5_000)
  t.same(
    [5_000, 8_999, 9_000].map((time) => hasRequestEnded(wait, at(time))),
    [false, false, true],
  )
})

t.test("a session's grant has its own deadline only while it is unattended, and ends with the session", async (t) => {
  const table = new Table()
  const session = table.open(40_000)
  const call = table.acquire({ session, requestId: 'one' })
  const grant = requestOf(table, session, 'one')
  t.equal(requestDue(grant), null)
  table.withdraw(call, 'one', { session })
  t.equal(requestDue(grant), 30_000)
  t.same(
    [29_999, 30_000].map((time) => hasRequestEnded(grant, at(time))),
    [false, true],
  )
  t.equal(grantEndReason(grant, at(30_000)), 'unclaimed')
  t.equal(grantEndReason(grant, at(40_000)), 'expired', 'its session has')
  changeRequest(table.state, grant).reclaimAt = null
  t.same(
    [39_999, 40_000].map((time) => hasRequestEnded(grant, at(time))),
    [false, true],
  )
})
