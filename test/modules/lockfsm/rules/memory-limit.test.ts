import t from 'tap'
import { asNodeId } from '../../../../src/base/ids.ts'
import { costs } from '../../../../src/lockfsm/collections/memory-costs.ts'
import { diskReplaced } from '../../../../src/lockfsm/rules/admission.ts'
import { nextDeadline } from '../../../../src/lockfsm/rules/expiry.ts'
import { usedBytes } from '../../../../src/lockfsm/state/usage.ts'
import { openSession, Table } from '../table.ts'

const full = { kind: 'rejected', code: 'quota_exceeded', limit: 'memory' }

function announce(table: Table, memoryBytes: number, node = 'n1'): void {
  table.send({ kind: 'nodeCapacity', memoryBytes, shortage: null }, node)
}

t.test(
  'the memory limit is the smallest announced capacity, until that member announces another or loses its disk',
  async (t) => {
    const table = new Table()
    t.equal(table.state.memoryLimit, null)
    announce(table, 50_000, 'n2')
    announce(table, 90_000, 'n1')
    announce(table, 70_000, 'n3')
    table.restart('n2')
    table.send({ kind: 'nodeStarted' }, 'n2')
    table.reload()
    t.equal(table.state.memoryLimit, 50_000)
    announce(table, 99_000, 'n2')
    t.equal(table.state.memoryLimit, 70_000)
    table.entry(null, [diskReplaced(table.state, asNodeId('n3'))])
    t.equal(table.state.memoryLimit, 90_000)
  },
)

t.test('sessions with large metadata fill the table up to its limit, and closing one makes room', async (t) => {
  const table = new Table()
  announce(table, 100_000)
  const open = (requestId: string) =>
    table.send(openSession({ requestId, metadata: 'x'.repeat(4000), submittedAt: 0 })).result
  const results = Array.from({ length: 11 }, (_, number) => open(`opening-${number}`))
  t.equal(table.state.sessions.size, 10)
  t.same(results.at(-1), { ...full, max: 100_000 })
  t.ok(usedBytes(table.state) <= 100_000)
  t.match(open('opening-0'), { kind: 'sessionOpened', repeated: true })
  table.close('s-1')
  t.match(open('another'), { kind: 'sessionOpened' })
})

t.test('a full table rejects new records, while retries, renewals, releases, queues and expiry continue', async (t) => {
  const table = new Table()
  const session = table.open()
  const { token } = table.hold({ requestId: 'first' })
  const waiter = table.acquire({ session, waitMs: 9000 })
  table.acquire({ requestId: 'last', waitMs: 9000 })
  announce(table, 1)
  t.match(table.acquire({ lock: 'free' }).result, full)
  t.match(table.acquire({ session, waitMs: 9000 }).result, full)
  t.match(table.cancel('never seen'), full)
  t.match(table.acquire({ requestId: 'first' }).result, { kind: 'granted', token })
  t.match(table.renewGrant(token), { kind: 'grantRenewed' })
  t.match(table.renew(session), { renewals: [{ ttlMs: 30_000 }] })
  t.match(table.cancel('last'), { state: 'withdrawn' })
  t.match(table.release(token), { kind: 'released' })
  t.match(table.lastResult(waiter), { kind: 'granted' })
  table.at(30_000)
  t.equal(table.holder(), null)
  t.equal(nextDeadline(table.state), 70_000, 'time goes on until ended requests are forgotten')
  table.at(4_000_000)
  t.same([usedBytes(table.state), nextDeadline(table.state)], [0, null])
})

t.test('a waiter counts less while all its calls are multiplexed, and its grant counts like any other', async (t) => {
  const table = new Table()
  const { token } = table.hold({ requestId: 'r0' })
  const held = usedBytes(table.state)
  const wait = { requestId: 'r1', waitMs: 9000 }
  const extra = () => usedBytes(table.state) - 2 * held
  table.acquire({ ...wait, isMultiplexed: true })
  t.equal(extra(), costs.multiplexedCall)
  table.reload()
  table.acquire({ ...wait, isMultiplexed: true })
  t.equal(extra(), costs.multiplexedCall, 'after a reload and a multiplexed retry')
  table.acquire(wait)
  table.acquire({ ...wait, isMultiplexed: true })
  t.equal(extra(), costs.call, 'after a retry over plain HTTP')
  table.cancel('r1')
  table.acquire({ requestId: 'r2', waitMs: 9000, isMultiplexed: true })
  table.release(token)
  t.equal(table.state.liveBytes, held)
})

t.test('H25 a loaded table reports the same memory usage as the original', async (t) => {
  const table = new Table()
  table.downgrade(table.hold({ session: table.open(), owner: 'somebody' }).token)
  table.acquire({ waitMs: 9000, metadata: '"größer"' })
  table.release(table.hold({ lock: 'rests', minHoldMs: 9000 }).token, { lock: 'rests' })
  table.hold({ lock: 'expires', ttlMs: 1000 })
  table.at(1000)
  const before = usedBytes(table.state)
  table.reload()
  t.equal(usedBytes(table.state), before)
})

t.test('ended tokens take at most an eighth of the limit, and the oldest are evicted first', async (t) => {
  const table = new Table()
  announce(table, 10_000_000)
  const acquires = Array.from({ length: 2000 }, (_, number) =>
    table.acquireCommand({ lock: String(number).padEnd(400, 'x') }),
  )
  table.entry(
    0,
    acquires.map((command) => table.numbered(command)),
  )
  table.at(30_000)
  while (table.state.held > 0) table.at(30_000)
  table.at(30_001)
  const { bytes, byToken } = table.state.endedTokens
  t.same([bytes, Math.min(...byToken.keys())], [1_250_000, 751])
})
