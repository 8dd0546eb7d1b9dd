import t from 'tap'
import { asRequestId } from '../../../../src/base/ids.ts'
import { lockNamed, Table } from '../table.ts'
import type { AcquireOptions } from '../table.ts'

const requestId = 'the-request'
const waiting = { waitMs: 60_000, pollMs: 0 }
const foundNothing = { kind: 'requestCancelled', state: 'none' }
const inSession = { ...foundNothing, isInSession: true }

/** Each case makes a request in a session that waits for the lock `x` or holds it. */
const cases: Readonly<Record<string, (table: Table, request: AcquireOptions) => void>> = {
  'an exclusive holder': (table, request) => table.hold(request),
  'a waiter'(table, request) {
    table.hold()
    table.acquire({ ...request, ...waiting })
  },
  'a waiter that was granted'(table, request) {
    const { token } = table.hold()
    table.acquire({ ...request, ...waiting, mode: 'shared' })
    table.release(token)
  },
  'one of many shared holders'(table, request) {
    for (const id of ['a', `${requestId}-2`, requestId, 'z']) table.hold({ ...request, requestId: id, mode: 'shared' })
  },
  'a holder of permits': (table, request) => table.hold({ ...request, limit: 2 }),
  'a downgraded holder': (table, request) => table.downgrade(table.hold(request).token),
  'a multi-lock waiter'(table, request) {
    table.hold({ lock: 'y' })
    table.acquire({ ...request, ...waiting, lock: 'y', others: ['x'] })
  },
  'a part of a multi-lock': (table, request) => table.hold({ ...request, lock: 'y', others: ['x'] }),
  'a downgraded part of a multi-lock'(table, request) {
    table.hold({ ...request, lock: 'y', others: ['x'] })
    table.downgrade(table.holder() ?? NaN)
    table.hold({ ...request, requestId: `${requestId}-2`, mode: 'shared' })
  },
}

for (const [name, prepare] of Object.entries(cases)) {
  t.test(`a cancellation without a session reports ${name} in a session, and leaves it alone`, async (t) => {
    const table = new Table()
    const session = table.open()
    prepare(table, { session, requestId })
    const { held, waiting } = table.state
    t.same(table.cancel(requestId), inSession)
    table.reload()
    t.same(table.cancel(requestId), inSession, 'a retry gets the same result')
    t.has(table.state, { held, waiting })
    t.match(table.acquire({ requestId }).result, { code: 'request_cancelled' }, 'the cancellation is recorded')
    table.close(session)
    t.same(table.cancel(requestId), foundNothing)
  })
}

t.test('a cancellation succeeds beside requests with another id, lock or identity', async (t) => {
  const table = new Table().as('ann')
  const session = table.open()
  table.hold({ session, requestId, mode: 'shared' })
  table.hold({ session, requestId: 'exclusive', lock: 'y' })
  t.same(table.cancel('the'), foundNothing)
  t.same(table.cancel(requestId, { lock: 'y' }), foundNothing)
  for (const mayOperate of [false, true]) {
    t.same(table.as('bob', { mayOperate }).cancel(requestId), foundNothing)
    t.same(table.cancel('exclusive', { lock: 'y' }), foundNothing)
  }
  t.same(table.as('ann').cancel(requestId), inSession)
})

t.test('a cancellation that names its session, or finds its request, ignores other sessions', async (t) => {
  const table = new Table()
  table.hold({ session: table.open(), requestId })
  t.same(table.cancel(requestId, { session: table.open() }), foundNothing)
  table.acquire({ requestId, ...waiting })
  for (const call of ['first', 'retry']) t.same(table.cancel(requestId), { ...foundNothing, state: 'withdrawn' }, call)
})

t.test('the requests of ended sessions do not count, and skipping them is charged to the budget', async (t) => {
  const table = new Table({ phaseWorkMax: 1 })
  const join = (ttlMs: number) => table.hold({ session: table.open(ttlMs), requestId, mode: 'shared' })
  for (let count = 0; count < 40; count++) join(1000)
  const { session } = join(60_000)
  const command = {
    kind: 'cancelRequest',
    lock: lockNamed('x'),
    session: null,
    requestId: asRequestId(requestId),
  } as const
  t.match(table.entry(1000, [table.numbered(command)]).at(-1)?.result, { code: 'deferred' })
  while (table.holders().length > 20) table.at(1000)
  t.same(table.cancel(requestId), inSession)
  table.close(session ?? '')
  t.same(table.cancel(requestId), foundNothing)
  t.ok(table.holders().length > 0, 'ended requests are still in the table')
})

t.test('the request of an ended session does not count although it is still the exclusive holder', async (t) => {
  const table = new Table({ phaseWorkMax: 1 })
  for (const lock of ['a', 'b', 'c']) table.hold({ lock, ttlMs: 500 })
  table.hold({ session: table.open(1000), requestId })
  const command = {
    kind: 'cancelRequest',
    lock: lockNamed('x'),
    session: null,
    requestId: asRequestId(requestId),
  } as const
  t.same(table.entry(1000, [table.numbered(command)]).at(-1)?.result, foundNothing)
  t.not(table.holder(), null)
})

t.test(
  'before cluster version 12, a cancellation ignores sessions, whose requests it finds after the upgrade',
  async (t) => {
    const table = new Table({ version: 11 })
    table.hold({ session: table.open(), requestId, mode: 'shared' })
    t.same(table.cancel(requestId), foundNothing)
    table.upgrade()
    t.same(table.cancel(requestId), inSession)
  },
)
