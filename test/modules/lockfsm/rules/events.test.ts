import t from 'tap'
import { asToken } from '../../../../src/base/ids.ts'
import { lockNamed, Table } from '../table.ts'
import { eventsOf } from '../mirror.ts'

const typesIn = ({ state }: Table) => state.events.map(({ type }) => type)

t.test('an entry emits the events of its changes in order', async (t) => {
  const table = new Table()
  const { token } = table.hold({ owner: 'first', metadata: '{"a":1}' })
  t.match(eventsOf(table.state), [
    { type: 'granted', lock: 'x', holder: { token, owner: 'first', metadata: '{"a":1}' } },
  ])
  table.acquire({ owner: 'second', waitMs: 9000 })
  t.match(eventsOf(table.state), [{ type: 'queued', queueLength: 1, waiter: { owner: 'second', sequence: 2 } }])
  table.acquire({ owner: 'third', waitMs: 500 })
  table.at(500)
  t.match(eventsOf(table.state), [{ type: 'left', queueLength: 1, waiter: { owner: 'third', waitedMs: 500 } }])
  table.release(token)
  t.match(eventsOf(table.state), [
    { type: 'released', endedBy: 'released', holder: { token, heldMs: 500 } },
    { type: 'granted', queueLength: 0, holder: { owner: 'second', sequence: 2 } },
  ])
})

t.test('an event describes a holder as a rejection does', async (t) => {
  for (const options of [{}, { mode: 'shared' }, { limit: 3, maxHoldMs: 500 }, { once: 'monday' }] as const) {
    const table = new Table()
    table.hold({ session: table.open(), owner: 'me', metadata: '{}', ...options })
    const shown = eventsOf(table.state).map((event) => 'holder' in event && event.holder)
    const { result } = table.acquire()
    t.strictSame(shown, 'holders' in result && result.holders)
  }
})

t.test('rejections, retries and renewals emit no events', async (t) => {
  const table = new Table()
  const { token, requestId } = table.hold()
  for (const act of [
    () => table.acquire(),
    () => table.acquire({ requestId }),
    () => table.renewGrant(token),
    () => table.release(token + 1),
  ]) {
    act()
    t.same(typesIn(table), [])
  }
})

t.test('an end event has the end reason, and a cooldown is not reported as a holder', async (t) => {
  const table = new Table()
  const { token } = table.hold({ lockDelayMs: 1000 })
  table.send({ kind: 'breakLock', lock: lockNamed('x'), token: asToken(token), reason: 'it hangs' })
  t.match(eventsOf(table.state), [{ type: 'broken', reason: 'it hangs' }, { type: 'resting' }])
  table.at(1000)
  t.same(typesIn(table), ['rested'])
  table.hold({ maxHoldMs: 1000 })
  table.at(2000)
  t.match(eventsOf(table.state), [{ type: 'expired', endedBy: 'max_hold' }])
  const session = table.open()
  table.hold({ session })
  table.close(session)
  t.match(eventsOf(table.state), [{ type: 'released', endedBy: 'session_closed', holder: { session } }])
})

t.test('the event of a downgrade precedes the grants to shared waiters', async (t) => {
  const table = new Table()
  const { token } = table.hold()
  table.acquire({ mode: 'shared', waitMs: 1000 })
  table.downgrade(token)
  t.match(eventsOf(table.state), [{ type: 'changed', holder: { token, mode: 'shared' } }, { type: 'granted' }])
})
