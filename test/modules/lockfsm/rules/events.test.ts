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

/** Returns a function that lists the events of the last entry, each with its end reason if it has one. */
function eventsIn(table: Table): () => string[] {
  return () => table.state.events.map(({ type, endedBy }) => (endedBy === null ? type : `${type} ${endedBy}`))
}

t.test('an undelivered grant expires as unclaimed, and each retry grants it again with the same token', async (t) => {
  const table = new Table()
  const events = eventsIn(table)
  const token = table.state.nextToken
  for (let retry = 0; retry < 2; retry++) {
    const attempt = table.acquire({ requestId: 'mine' })
    t.match(eventsOf(table.state), [{ type: 'granted', holder: { token, sequence: 1 } }])
    table.withdraw(attempt, 'mine')
    t.same(events(), ['expired unclaimed'])
  }
  table.acquire({ waitMs: 9000 })
  t.same(events(), ['queued'], 'the lock is still reserved')
  table.at(2000)
  t.same(events(), ['granted'], 'the real end has no event')
})

t.test('a waiter whose turn comes between two polls leaves, and its next poll is granted', async (t) => {
  const table = new Table()
  const events = eventsIn(table)
  const { token } = table.hold()
  const poll = () => table.acquire({ requestId: 'polls', waitMs: 9000, pollMs: 0 })
  poll()
  table.release(token)
  t.same(events(), ['released released', 'left'])
  poll()
  t.match(eventsOf(table.state), [{ type: 'granted', holder: { sequence: 2 } }])
})

t.test('a shared grant that is claimed late follows one with a higher token', async (t) => {
  const table = new Table()
  const token = table.state.nextToken
  table.withdraw(table.acquire({ mode: 'shared', requestId: 'late' }), 'late')
  t.ok(table.hold({ mode: 'shared' }).token > token)
  table.acquire({ mode: 'shared', requestId: 'late' })
  t.match(eventsOf(table.state), [{ type: 'granted', holder: { token } }])
})

t.test('revoking or breaking an unclaimed grant has no event of its own', async (t) => {
  const table = new Table()
  const events = eventsIn(table)
  const acquire = () => table.acquire({ requestId: 'mine', lockDelayMs: 1000 })
  const target = { lock: lockNamed('x'), token: null, reason: null }
  table.withdraw(acquire(), 'mine')
  table.send({ kind: 'revokeLock', ...target, mayRevokeAnySession: true })
  t.same(events(), [])
  const retry = acquire()
  t.match(eventsOf(table.state), [{ type: 'granted', holder: { revoked: true } }])
  table.withdraw(retry, 'mine')
  table.send({ kind: 'breakLock', ...target })
  t.same(events(), ['resting'])
})
