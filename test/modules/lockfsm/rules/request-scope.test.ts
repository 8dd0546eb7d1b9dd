// Tests that request ids are scoped by identity, and that a retry finds a record that is not scoped.
import t from 'tap'
import { asRequestId } from '../../../../src/base/ids.ts'
import { outcomeAfterSnapshot } from '../../../../src/lockfsm/rules/results.ts'
import type { Actor, Command } from '../../../../src/lockfsm/state/command.ts'
import { viewRequest } from '../../../../src/lockfsm/views/queries.ts'
import { lockNamed, openSession, Table } from '../table.ts'
import { newestClusterVersion } from '../../../../src/lockfsm/state/version.ts'

const requestId = 'order'
const opening = openSession({ requestId, submittedAt: 0 })

t.test('two identities use the same request id independently', async (t) => {
  const table = new Table()
  const ofAnn = table.as('ann').hold({ requestId, lock: 'a' })
  const ofBob = table.as('bob').hold({ requestId, lock: 'b' })
  t.same([ofAnn.requestId, ofBob.requestId], [requestId, requestId], 'results show the id as it was sent')
  table.reload()
  t.same(table.acquire({ requestId, lock: 'b' }).result, ofBob)
  table.as('ann').release(ofAnn.token, { lock: 'a' })
  t.has(table.acquire({ requestId, lock: 'a' }).result, { code: 'already_released', requestId })
  t.match(table.as('cy').acquire({ requestId, lock: 'a' }).result, { kind: 'granted' })
  t.not(table.as('ann').open(30_000, requestId), table.as('bob').open(30_000, requestId))
})

t.test("an identity cannot cancel another's request, even in advance", async (t) => {
  const table = new Table()
  table.as('bob').cancel(requestId)
  const { token } = table.as('ann').hold({ requestId })
  t.match(table.as('bob').cancel(requestId), { state: 'none' })
  t.equal(table.holder(), token)
  t.match(table.acquire({ requestId }).result, { code: 'request_cancelled' })
})

t.test("in cluster version 5 an operator can cancel, and a reader can see, another identity's grant", async (t) => {
  const table = new Table({ version: 5 })
  table.as('bob').hold({ requestId, lock: 'other' })
  const { token } = table.as('ann').hold({ requestId })
  const address = { lock: lockNamed('x'), session: null, requestId: asRequestId(requestId) }
  t.match(viewRequest(table.state, address, 'reader'), { token })
  t.match(table.as('root', { mayOperate: true, limit: 9 }).cancel(requestId), { state: 'released', ownedBy: 'ann' })
  t.same([table.holder(), table.holder('other')], [null, 1])
})

t.test("from cluster version 6, an operator who cancels its own request never ends another's grant", async (t) => {
  const table = new Table()
  const { token } = table.as('ann').hold({ requestId })
  const root = () => table.as('root', { mayOperate: true, limit: 9 })
  t.match(root().acquire({ requestId, waitMs: 0 }).result, { code: 'lock_held' })
  const address = { lock: lockNamed('x'), session: null, requestId: asRequestId(requestId) }
  t.match(viewRequest(table.state, address, 'reader'), { token })
  t.match(root().cancel(requestId), { state: 'none' })
  t.equal(table.holder(), token)
  table.as('bob').acquire({ requestId: 'stuck', waitMs: 60_000 })
  t.match(root().cancel('stuck'), { state: 'withdrawn' }, 'it can still remove a waiter')
})

const unscoped: Record<string, () => Table> = {
  'before cluster version 5': () => new Table({ version: 4 }).as('ann'),
  'without an identity': () => new Table(),
  'through a node that only reports': () => new Table().as('ann', { mayOperate: true }),
}

for (const [when, create] of Object.entries(unscoped)) {
  t.test(`S4 a retry finds a request that was made ${when}`, async (t) => {
    const table = create()
    const held = table.hold({ requestId })
    const session = table.open(30_000, requestId)
    table.release(table.hold({ requestId: 'ended', lock: 'y' }).token, { lock: 'y' })
    table.close(table.open(30_000, 'closed'))
    table.cancel('canceled')
    const pair = { requestId: 'pair', lock: 'p', others: ['q'], ttlMs: 200_000 }
    table.release(table.hold(pair).token, { lock: 'p' })
    table.state.version = newestClusterVersion
    table.as('ann').reload()
    t.same(table.acquire({ requestId }).result, held)
    t.match(table.send(opening).result, { session, repeated: true })
    t.match(table.acquire({ requestId: 'ended', lock: 'y' }).result, { code: 'already_released' })
    t.match(table.send(openSession({ requestId: 'closed', submittedAt: 0 })).result, { code: 'session_ended' })
    t.match(table.acquire({ requestId: 'canceled' }).result, { code: 'request_cancelled' })
    table.at(100_000)
    t.match(table.acquire(pair).result, { code: 'already_released' }, 'H56 by its remaining part')
    t.match(table.cancel('pair', { lock: 'p' }), { state: 'released' })
  })
}

t.test("of several identities' requests with one id, an operator means the oldest for the named lock", async (t) => {
  const table = new Table()
  table.as('bob').hold({ lock: 'unrelated' })
  table.as('ann').hold({ requestId, lock: 'elsewhere' })
  table.hold()
  for (const identity of ['cy', 'bob']) table.as(identity).acquire({ requestId, waitMs: 60_000 })
  t.match(table.as('operator', { mayOperate: true }).cancel(requestId), { state: 'withdrawn', ownedBy: 'cy' })
})

t.test("a lookup does not fall back to another identity's request, nor later to its tombstone", async (t) => {
  const table = new Table({ version: 4 })
  const { token } = table.as('ann').hold({ requestId })
  table.state.version = newestClusterVersion
  const ofBob = table.as('bob').hold({ requestId, lock: 'b' })
  table.as('ann').release(token)
  t.same(table.as('bob').acquire({ requestId, lock: 'b' }).result, ofBob)
})

t.test('S4 a retry takes effect once while the nodes change from open to report to require', async (t) => {
  const table = new Table()
  const send = (id: string, by: object) => table.send({ ...by, ...table.acquireCommand({ requestId: id, lock: id }) })
  const report = { by: { identity: 'ann', mayOperate: true, limit: null } }
  const require = { by: { identity: 'ann', mayOperate: false, limit: 9 } }
  t.same(send('first', report).result, send('first', {}).result)
  t.same(send('second', require).result, send('second', report).result)
  t.equal(table.state.held, 2)
})

t.test('S4 a retry through a node without an access file finds the scoped request or its tombstone', async (t) => {
  const table = new Table()
  const by = { identity: 'ann', mayOperate: false, limit: 9 }
  const send = (id: string, actor: object) =>
    table.send({ ...actor, ...table.acquireCommand({ requestId: id, lock: id }) })
  t.same(send('held', { by }).result, send('held', {}).result)
  t.equal(table.state.held, 1)
  table.send({ ...opening, by })
  t.match(table.send(opening).result, { repeated: true })
  table.release(1, { lock: 'held' })
  table.reload()
  t.match(send('held', {}).result, { code: 'already_released' })
})

t.test('S4 a retry finds the scoped request through a node that only reports and does not know the key', async (t) => {
  const table = new Table()
  const send = (by: Actor) => table.send({ by, ...table.acquireCommand({ requestId }) }).result
  const held = send({ identity: 'ann', mayOperate: false, limit: 9 })
  t.match(
    send({ identity: null, mayOperate: false, limit: null }),
    { kind: 'rejected' },
    'not through one that enforces',
  )
  const unknown = { identity: null, mayOperate: true, limit: null }
  t.match([held, send(unknown)], [{ token: 1 }, { kind: 'granted', token: 1 }])
  table.release(1)
  t.match(send(unknown), { code: 'already_released' })
})

t.test('H19 a node that skipped the entry finds the outcome of a scoped request', async (t) => {
  const table = new Table().as('ann')
  const { commandId, result } = table.acquire({ requestId })
  const by = { identity: 'ann', mayOperate: false, limit: null }
  const command = { kind: 'acquire', session: null, requestId: asRequestId(requestId), others: null, by } as const
  t.same(outcomeAfterSnapshot(table.state, commandId, command), result)
})

t.test('a search of all identities for a request id is charged to the budget of the entry', async (t) => {
  const table = new Table({ phaseWorkMax: 2 })
  for (let index = 0; index < 32; index++) table.as(`tenant-${index}`).open()
  let count = 0
  const acquire = (others?: string[]) => table.acquireCommand({ lock: `${++count}`, ...(others && { others }) })
  const open = () => openSession({ requestId: `${++count}`, submittedAt: 0 })
  const cancel = (): Command => ({
    kind: 'cancelRequest',
    lock: lockNamed('1'),
    session: null,
    requestId: asRequestId(`${++count}`),
  })
  /** Counts how many of four commands in one entry are executed. */
  const executed = (create: () => Command, by?: Actor) => {
    const commands = Array.from({ length: 4 }, () => table.numbered({ ...(by && { by }), ...create() }))
    return table.entry(null, commands).filter(({ result }) => Object(result).code !== 'deferred').length
  }
  for (const create of [() => acquire(), open, cancel]) {
    t.equal(executed(create), 2, 'through a node without an access file')
    t.equal(executed(create, { identity: null, mayOperate: true, limit: null }), 2, 'through one that only reports')
    t.equal(executed(create, { identity: 'tenant-0', mayOperate: false, limit: 99 }), 4, 'an identity needs no search')
  }
  t.equal(
    executed(() => acquire([`other-${count}`])),
    1,
    'each lock of a multi-lock request is a search',
  )
})
