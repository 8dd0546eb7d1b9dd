import t from 'tap'
import { asLockName, asSessionId } from '../../../../src/base/ids.ts'
import { toRecords } from '../../../support/lockfsm/records.ts'
import { ownerless, usedBy, viewLock } from '../../../../src/lockfsm/views/queries.ts'
import { openSession, Table } from '../table.ts'
import { newestClusterVersion } from '../../../../src/lockfsm/state/version.ts'

const notOwner = { kind: 'rejected', code: 'not_owner', ownedBy: 'ann' }
const contentOf = ({ state }: Table) => [...toRecords(state)].filter(({ kind }) => kind !== 'nodeEpoch')

const cases = [4, newestClusterVersion].flatMap((version) => ['bob', null].map((other) => ({ version, other })))

for (const { version, other } of cases) {
  t.test(
    `${other ?? 'a caller without identity'} cannot change records that another identity owns (cluster version ${version})`,
    async (t) => {
      const table = new Table({ version }).as('ann')
      const session = table.open(30_000, 'opening')
      const { token } = table.hold({ requestId: 'holds' })
      table.acquire({ requestId: 'waits', waitMs: 9000 })
      table.hold({ lock: 'y', session, requestId: 'in session' })
      table.at(1000)
      table.reload()
      const before = contentOf(table)
      table.as(other)
      t.same(table.release(token), notOwner)
      t.same(table.renewGrant(token), notOwner)
      t.same(table.downgrade(token), notOwner)
      t.same(table.cancel('in session', { lock: 'y', session }), notOwner)
      t.same(table.acquire({ lock: 'z', session }).result, notOwner)
      t.same(table.close(session), notOwner)
      t.match(table.renew(session), { renewals: [{ rejection: 'not_owner' }] })
      // In later versions, a request id cannot name a record of another identity (request-scope.test.ts).
      if (version === 4) {
        t.same(table.acquire({ requestId: 'holds' }).result, notOwner)
        t.same(table.acquire({ requestId: 'waits', waitMs: 9000 }).result, notOwner, 'a repeat does not get the grant')
        t.same(table.cancel('waits'), notOwner)
        t.same(table.send(openSession({ ttlMs: 30_000, requestId: 'opening', submittedAt: 1000 })).result, notOwner)
      }
      t.same(contentOf(table), before)
    },
  )
}

t.test('an operator can end records of other identities, and the result names the owner', async (t) => {
  const table = new Table().as('ann')
  const session = table.open()
  const { token } = table.hold()
  table.as('bob', { mayOperate: true })
  t.match(table.release(token), { kind: 'released', ownedBy: 'ann' })
  table.hold({ session })
  t.equal(usedBy(table.state, 'ann'), 2, 'what he adds to her session is hers')
  t.same(table.close(session), { kind: 'done', ownedBy: 'ann' })
})

t.test('a record without an owner can be renewed and released with or without an identity', async (t) => {
  const table = new Table()
  const { token } = table.hold()
  t.equal(table.as('ann').renewGrant(token).kind, 'grantRenewed')
  table.open()
  t.equal(ownerless(table.state), 1)
  t.equal(table.as(null).release(token).kind, 'released')
  t.equal(ownerless(table.state), 0)
})

t.test(
  "an identity's quota counts sessions, grants, waiters and cooldowns, and rejects only new records",
  async (t) => {
    const table = new Table().as('ann', { limit: 4 })
    const session = table.open()
    const { token } = table.hold({ requestId: 'holds' })
    table.acquire({ session, waitMs: 9000 })
    table.release(table.hold({ lock: 'rests', minHoldMs: 9000 }).token, { lock: 'rests' })
    table.reload()
    const rejection = { kind: 'rejected', code: 'quota_exceeded', limit: 'identity', max: 4, identity: 'ann' }
    t.same(table.acquire({ lock: 'y' }).result, rejection)
    t.same(table.send(openSession({ ttlMs: 1000, requestId: 'more', submittedAt: 0 })).result, rejection)
    t.equal(table.hold({ requestId: 'holds' }).token, token)
    t.equal(table.renewGrant(token).kind, 'grantRenewed')
    t.equal(table.as('bob', { limit: 1 }).acquire({ lock: 'z' }).result.kind, 'granted')
    table.as('ann', { limit: 4 }).release(token)
    t.equal(table.acquire({ lock: 'y' }).result.kind, 'granted')
  },
)

t.test(
  "endWaits cancels the identity's unattended waiters, but not its grants or other identities' waiters",
  async (t) => {
    const table = new Table().as('ann')
    const session = table.open()
    const { token } = table.hold()
    table.acquire({ session, requestId: 'left', waitMs: 9000, pollMs: 0 })
    table.acquire({ session, requestId: 'attended', waitMs: 9000 })
    table.as('bob').acquire({ session: table.open(), requestId: 'of bob', waitMs: 9000, pollMs: 0 })
    table.send({ kind: 'endWaits', identity: 'ann' })
    const { holders, queue } = viewLock(table.state, asLockName('x'))
    t.match(holders, [{ token, identity: 'ann' }])
    t.same(
      queue.map(({ requestId }) => requestId),
      ['attended', 'of bob'],
    )
  },
)

t.test('ownership is checked even if the command that names a token causes that grant', async (t) => {
  const table = new Table()
  const actor = (identity: string) => ({ identity, limit: null, mayOperate: false })
  const { lock } = table.hold({ ttlMs: 1_000 })
  table.send({ by: actor('billing'), ...table.acquireCommand({ waitMs: 5_000 }) })
  // So many records are due before the holder that the entry does not remove it.
  table.hold({ lock: 'busy' })
  table.entry(
    0,
    Array.from({ length: 1_000 }, () => table.numbered(table.acquireCommand({ lock: 'busy', waitMs: 1 }))),
  )
  const token = table.state.nextToken
  const guess = table.numbered({ kind: 'release', lock, token, session: null, by: actor('other') })
  t.match(table.entry(1_000, [guess]).at(-1)?.result, { code: 'not_owner' })
  t.equal(table.holder(), token)
})

t.test('closing an ownerless session does not end grants that an identity acquired in it', async (t) => {
  const table = new Table()
  const session = table.open()
  table.hold({ lock: 'old', session })
  const { token } = table.as('ann').hold({ session })
  for (const other of ['bob', null]) t.same(table.as(other).close(session), notOwner)
  t.equal(table.holder(), token)
  t.same(table.as('ann').close(session), { kind: 'done' })
})

for (const way of ['release', 'releaseAll', 'cancel', 'close'] as const) {
  t.test(`${way} by another identity starts the lock delay and notifies the holder's session`, async (t) => {
    for (const identity of ['ann', 'bob']) {
      const table = new Table().as('ann')
      const session = asSessionId(table.open())
      const { lock, token } = table.hold({ session, requestId: 'holds', lockDelayMs: 5000 })
      table.as(identity, { mayOperate: true })
      const ways = {
        release: () => table.release(token, { session }),
        releaseAll: () => table.send({ kind: 'releaseAll', grants: [{ lock, token }], session }),
        cancel: () => table.cancel('holds', { session }),
        close: () => table.close(session),
      }
      ways[way]()
      table.reload()
      t.same(
        viewLock(table.state, lock).holders.map(({ mode }) => mode),
        identity === 'ann' ? [] : ['resting'],
      )
      if (way !== 'close') t.equal(table.state.sessions.get(session)?.lost, identity === 'ann' ? 0 : 1)
    }
  })
}
