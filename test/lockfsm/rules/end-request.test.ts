import type { StateRecord } from '../../../src/lockfsm/state/record-types.ts'
import { toRecords } from '../../../src/lockfsm/state/records.ts'
import { Table } from '../table.ts'
import t from 'tap'

const day = 86_400_000

/** The tombstone and ended-token records. */
function memoryOf(table: Table): readonly string[] {
  const kinds: StateRecord['kind'][] = ['rememberedRequest', 'rememberedOpening', 'releasedToken', 'endedToken']
  return [...toRecords(table.state)]
    .filter(({ kind }) => kinds.includes(kind))
    .map((record) => ('how' in record ? `${record.kind} ${record.how}` : record.kind))
    .sort()
}

t.test('a released request has tombstones by id and by token, which count once toward the limit', async (t) => {
  const table = new Table()
  table.release(table.hold().token)
  t.same(memoryOf(table), ['releasedToken', 'rememberedRequest released'])
  t.equal(table.state.tombstones.count, 1)
})

t.test('an expired grant has a tombstone by id, and a longer-lived record by token', async (t) => {
  const table = new Table()
  table.hold({ ttlMs: 1_000 })
  table.at(1_000)
  t.same(memoryOf(table), ['endedToken', 'rememberedRequest expired'])
  table.at(71_000)
  t.same(memoryOf(table), ['endedToken'])
})

t.test('a waiter that timed out or was withdrawn leaves no tombstone', async (t) => {
  const table = new Table()
  table.hold({ ttlMs: day })
  table.acquire({ waitMs: 1_000 })
  table.withdraw(table.acquire({ requestId: 'left', waitMs: day }), 'left')
  table.at(5_000)
  t.same(memoryOf(table), [])
  t.equal(table.state.waiting, 0)
})

t.test(
  'an ended session leaves tombstones for its opening and released tokens, and the end reasons of its other tokens',
  async (t) => {
    const table = new Table()
    const session = table.open(day)
    table.release(table.hold({ lock: 'a', session }).token, { lock: 'a' })
    table.withdraw(table.acquire({ lock: 'b', session, requestId: 'b' }), 'b', { session })
    table.cancel('never', { session })
    table.at(30_000)
    table.hold({ lock: 'c', session })
    t.equal(table.state.tombstones.count, 3)
    table.close(session)
    t.same(memoryOf(table), ['endedToken', 'endedToken', 'releasedToken', 'rememberedOpening'])
    t.equal(table.state.tombstones.count, 2)
  },
)

t.test('an ended request is no longer in the heap, in its session or among the locks', async (t) => {
  const table = new Table()
  const session = table.open(day)
  for (let round = 0; round < 50; round += 1) {
    table.release(table.hold({ session }).token)
    table.release(table.hold({ ttlMs: day }).token)
    const held = table.hold({ ttlMs: day, requestId: `held-${round}` })
    const waits = `waits-${round}`
    table.acquire({ requestId: waits, waitMs: day })
    table.cancel(waits)
    table.release(held.token)
  }
  t.equal(table.state.deadlines.items.length, 1, 'the session')
  t.same([table.state.locks.size, table.state.sessionless.size, table.state.held, table.state.waiting], [0, 0, 0, 0])
})
