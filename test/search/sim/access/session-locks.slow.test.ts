import t from 'tap'
import { sessionNamed, Table } from '../../../modules/lockfsm/table.ts'
import { SessionLocks } from './session-locks.ts'

t.test('a session is visible through all locks of a waiting multi-lock, also after the wait has ended', async (t) => {
  const table = new Table()
  const locks = new SessionLocks()
  const session = table.open()
  const name = table.state.sessions.get(sessionNamed(session))?.name ?? null
  table.hold({ lock: 'a' })
  locks.observe(table.state)
  t.same(locks.of(name), [])

  table.acquire({ lock: 'a', others: ['b'], session, waitMs: 1000, pollMs: 1000 })
  locks.observe(table.state)
  t.same(locks.of(name), ['a', 'b'])
  t.same(locks.of('another session'), [])

  table.at(table.state.time + 2000)
  t.equal(table.state.waiting, 0)
  locks.observe(table.state)
  t.same(locks.of(name), ['a', 'b'])
})
