import type { StateRecord } from '../../../../src/lockfsm/state/record-types.ts'
import { toRecords } from '../../../support/lockfsm/records.ts'
import { Table } from '../table.ts'
import t from 'tap'
import { newestClusterVersion } from '../../../../src/lockfsm/state/version.ts'

const day = 86_400_000

/** The tombstone and ended-token records. */
function memoryOf(table: Table): readonly string[] {
  const kinds: StateRecord['kind'][] = [
    'rememberedRequest',
    'rememberedOpening',
    'releasedToken',
    'releaseBlock',
    'endedToken',
  ]
  return [...toRecords(table.state)]
    .filter(({ kind }) => kinds.includes(kind))
    .map((record) => ('how' in record ? `${record.kind} ${record.how}` : record.kind))
    .sort()
}

t.test('a release is recognized by its request id and by its token, and counts once toward the limit', async (t) => {
  const table = new Table()
  const { token } = table.hold({ requestId: 'one' })
  table.release(token)
  t.match(table.acquire({ requestId: 'one' }).result, { code: 'already_released', token })
  t.match(table.release(token), { kind: 'released' })
  t.equal(table.state.tombstones.count, 1)
})

t.test(
  'before cluster version 3 a released request has tombstones by id and by token, which count once toward the limit',
  async (t) => {
    const table = new Table({ version: 2 })
    table.release(table.hold().token)
    t.same(memoryOf(table), ['releasedToken', 'rememberedRequest released'])
    t.equal(table.state.tombstones.count, 1)
  },
)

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

for (const version of [2, newestClusterVersion]) {
  t.test(
    `an ended session leaves tombstones for its opening and released tokens, and the end reasons of its other tokens (cluster version ${version})`,
    async (t) => {
      const table = new Table({ version })
      const session = table.open(day)
      table.release(table.hold({ lock: 'a', session }).token, { lock: 'a' })
      table.withdraw(table.acquire({ lock: 'b', session, requestId: 'b' }), 'b', { session })
      table.cancel('never', { session })
      table.at(30_000)
      table.hold({ lock: 'c', session })
      t.equal(table.state.tombstones.count, 3)
      table.close(session)
      t.same(memoryOf(table), [
        'endedToken',
        'endedToken',
        version === 2 ? 'releasedToken' : 'releaseBlock',
        'rememberedOpening',
      ])
      t.equal(table.state.tombstones.count, 2)
    },
  )
}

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
