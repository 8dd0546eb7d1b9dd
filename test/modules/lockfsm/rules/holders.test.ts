import t from 'tap'
import type { GrantResult } from '../../../../src/lockfsm/state/outcome.ts'
import { nextDeadline } from '../../../../src/lockfsm/rules/expiry.ts'
import { Table } from '../table.ts'
import type { AcquireOptions } from '../table.ts'

const day = 86_400_000
const shared: AcquireOptions = { mode: 'shared', ttlMs: day }

const times = <Item>(length: number, make: (place: number) => Item): readonly Item[] =>
  Array.from({ length }, (_, place) => make(place))
const fenceOf = ({ fence }: GrantResult): number => fence ?? NaN

t.test('any number of readers share a lock, and exclude writers', async (t) => {
  const table = new Table()
  const first = table.hold(shared)
  const second = table.hold(shared)
  t.match(table.acquire().result, { code: 'lock_held', holders: [{ mode: 'shared' }, { mode: 'shared' }] })
  const writer = table.acquire({ waitMs: day })
  table.release(first.token)
  t.match(table.lastResult(writer), { kind: 'queued' })
  table.release(second.token)
  t.match(table.lastResult(writer), { kind: 'granted', mode: 'exclusive' })
  t.match(table.acquire(shared).result, { code: 'lock_held' })
})

t.test('a waiting writer is not overtaken, and the readers behind it are granted together', async (t) => {
  const table = new Table()
  const reader = table.hold(shared)
  const writer = table.acquire({ waitMs: day })
  const late = [1, 2, 3].map(() => table.acquire({ ...shared, waitMs: day }))
  const last = table.acquire({ waitMs: day })
  t.match(table.acquire(shared).result, { code: 'lock_held' }, 'not even by who does not want to wait')
  table.release(reader.token)
  const { token } = table.lastResult(writer) as GrantResult
  table.release(token)
  t.same(
    late.map((call) => table.lastResult(call).kind),
    ['granted', 'granted', 'granted'],
  )
  t.match(table.lastResult(last), { kind: 'queued' })
})

t.test('H42 when a waiting writer leaves, the readers behind it join the one that holds', async (t) => {
  for (const leave of ['cancel', 'close', 'expire'] as const) {
    const table = new Table()
    table.hold(shared)
    const session = table.open(leave === 'expire' ? 5_000 : day)
    table.acquire({ session, requestId: 'writer', waitMs: day })
    const reader = table.acquire({ ...shared, waitMs: day })
    if (leave === 'cancel') table.cancel('writer', { session })
    else if (leave === 'close') table.close(session)
    else table.at(5_000)
    t.match(table.lastResult(reader), { kind: 'granted' }, leave)
  }
})

t.test(
  'H43 before cluster version 5 an entry grants a shared lock to a thousand waiters, and the next entry is due at once',
  async (t) => {
    const table = new Table({ version: 4 })
    const { token } = table.hold({ ttlMs: day })
    const session = table.open(day)
    const asked: AcquireOptions = { mode: 'shared', session, waitMs: day }
    table.entry(
      null,
      times(2_500, () => table.numbered(table.acquireCommand(asked))),
    )
    const granted = (): number => table.holders().length
    table.release(token)
    t.equal(granted(), 1_001)
    t.equal(nextDeadline(table.state), table.state.time)
    table.reload()
    t.equal(nextDeadline(table.state), table.state.time, 'also after a restart')
    t.match(table.acquire(shared).result, { code: 'lock_held' }, 'nobody overtakes the rest')
    t.equal(granted(), 2_001)
    table.at(table.state.time)
    t.equal(granted(), 2_500)
    t.equal(nextDeadline(table.state), day)
  },
)

t.test('permits are held up to their limit, first come first served', async (t) => {
  const table = new Table()
  const one = table.hold({ limit: 3, ttlMs: day })
  const two = table.hold({ limit: 3, permits: 2, ttlMs: day })
  t.match(two, { mode: 'permits', permits: 2, limit: 3, fence: undefined })
  const all = table.acquire({ limit: 3, permits: 3, waitMs: day })
  const single = table.acquire({ limit: 3, waitMs: day })
  table.release(two.token)
  t.match(table.lastResult(single), { kind: 'queued' }, 'who waits for all permits is not starved')
  table.release(one.token)
  t.match(table.lastResult(all), { kind: 'granted', permits: 3 })
  table.release((table.lastResult(all) as GrantResult).token)
  t.match(table.lastResult(single), { kind: 'granted' })
})

t.test('all holders and waiters of a semaphore must use the same limit', async (t) => {
  const table = new Table()
  const { token } = table.hold({ ttlMs: day })
  table.acquire({ limit: 3, requestId: 'first', waitMs: day })
  table.acquire({ requestId: 'other', waitMs: day })
  t.match(table.acquire({ limit: 4, waitMs: day }).result, { code: 'limit_mismatch', max: 3 })
  t.match(table.acquire({ limit: 4 }).result, { code: 'limit_mismatch', max: 3 })
  table.release(token)
  t.match(table.acquire({ limit: 4 }).result, { code: 'limit_mismatch', max: 3 })
  table.cancel('other')
  table.cancel('first')
  t.match(table.acquire({ limit: 4 }).result, { kind: 'granted', limit: 4 }, 'the next ones may agree on another')
})

t.test('H44 concurrent readers have one fence, and the next holder has a higher token', async (t) => {
  const table = new Table()
  const first = table.hold(shared)
  const second = table.hold(shared)
  t.equal(fenceOf(first), first.token)
  t.equal(fenceOf(second), fenceOf(first))
  table.release(first.token)
  table.reload()
  const third = table.hold(shared)
  t.equal(fenceOf(third), fenceOf(first), 'as long as anybody holds it')
  table.release(second.token)
  table.release(third.token)
  t.ok(fenceOf(table.hold(shared)) > third.token)
})

t.test('H44 the number after a fence, to which readers raise a guard, is never a token', async (t) => {
  const table = new Table()
  const reader = table.hold(shared)
  t.ok(table.hold({ lock: 'y' }).token > fenceOf(reader) + 1)
  const writer = table.hold({ lock: 'z' })
  const downgraded = table.downgrade(writer.token, 'z')
  t.ok(downgraded.kind === 'downgraded' && table.hold({ lock: 'w' }).token > downgraded.fence + 1)
})

t.test('H45 a downgraded holder keeps its token and gets a new fence', async (t) => {
  const table = new Table()
  const writer = table.hold({ requestId: 'writer', minHoldMs: 10, ttlMs: day })
  const readers = [1, 2].map(() => table.acquire({ ...shared, waitMs: day }))
  const next = table.acquire({ waitMs: day })
  const downgraded = table.downgrade(writer.token)
  t.match(downgraded, { kind: 'downgraded', token: writer.token, mode: 'shared' })
  const fence = downgraded.kind === 'downgraded' ? downgraded.fence : NaN
  t.ok(fence > writer.token)
  for (const call of readers) t.match(table.lastResult(call), { kind: 'granted', fence })
  t.match(table.lastResult(next), { kind: 'queued' })
  t.same(table.downgrade(writer.token), downgraded, 'a repeat changes nothing')
  table.reload()
  const repeat = table.acquire({ requestId: 'writer', minHoldMs: 10, ttlMs: day })
  t.match(repeat.result, { kind: 'granted', token: writer.token, mode: 'shared', fence })
  t.match(table.release(writer.token), { kind: 'released' })
})

t.test('only an exclusive holder can downgrade', async (t) => {
  const table = new Table()
  const { token } = table.hold({ limit: 2 })
  t.match(table.downgrade(token), { code: 'not_exclusive' })
  t.match(table.downgrade(token + 1), { code: 'token_stale' })
  table.release(token)
  t.match(table.downgrade(token), { code: 'token_stale', endedBy: 'released' })
})

t.test('H48 a reader that acquires again behind a waiting writer blocks on its own grant', async (t) => {
  const table = new Table()
  const session = table.open(day)
  table.hold({ mode: 'shared', session })
  const writer = table.acquire({ waitMs: 5_000 })
  const again = table.acquire({ mode: 'shared', session, waitMs: day })
  t.match(table.lastResult(again), { kind: 'queued' })
  table.at(5_000)
  t.match(table.lastResult(writer), { code: 'wait_timeout' })
  t.match(table.lastResult(again), { kind: 'granted' }, 'until the writer gives up')
})

t.test("a minimum hold time reserves only its own holder's share of the lock", async (t) => {
  const table = new Table()
  const { token } = table.hold({ limit: 2, minHoldMs: 10_000 })
  table.release(token)
  const other = table.hold({ limit: 2 })
  t.match(table.acquire({ limit: 2 }).result, {
    code: 'lock_held',
    holders: [{ mode: 'resting', permits: 1 }, { token: other.token }],
  })
  table.at(10_000)
  t.match(table.acquire({ limit: 2 }).result, { kind: 'granted' })

  const reader = table.hold({ ...shared, lock: 'y', minHoldMs: 10_000 })
  table.release(reader.token, { lock: 'y' })
  t.equal(fenceOf(table.hold({ ...shared, lock: 'y' })), fenceOf(reader))
  t.match(table.acquire({ lock: 'y' }).result, { code: 'lock_held' })
})

t.test('a retry with different options is rejected', async (t) => {
  const table = new Table()
  const asked: AcquireOptions = { requestId: 'one', limit: 3, permits: 2 }
  table.hold(asked)
  t.match(table.acquire({ ...asked, mode: 'shared' }).result, { code: 'request_mismatch', field: 'mode' })
  t.match(table.acquire({ ...asked, permits: 1 }).result, { code: 'request_mismatch', field: 'permits' })
  t.match(table.acquire({ ...asked, limit: 4 }).result, { code: 'request_mismatch', field: 'limit' })
  t.match(table.acquire(asked).result, { kind: 'granted' })
})

t.test('an expired shared holder has lost its share even if the entry has not removed it yet', async (t) => {
  const table = new Table()
  const session = table.open(1_000)
  const locks = times(10_000, (place) => table.numbered(table.acquireCommand({ lock: `l${place}`, session })))
  table.entry(null, locks)
  const late = table.hold({ ...shared, ttlMs: 1_000 })
  table.at(1_000)
  t.same(table.holders(), [late.token], 'its turn to end has not come')
  t.match(table.renewGrant(late.token), { code: 'token_stale', endedBy: 'expired' })
  t.same(table.holders(), [])
})
