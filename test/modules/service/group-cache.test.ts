// The cache of partition groups must never change what a heartbeat sees.
import t from 'tap'
import { assert } from '../../../src/base/assert.ts'
import { GroupCache } from '../../../src/service/workers/group-cache.ts'
import { acquire, lockPath, openSession, post, release, tokenOf } from '../../support/http/calling.ts'
import { startOneMember } from '../../support/http/one-member.ts'

t.test('a reading is shared until a member, a holder or a waiter of the group changes', async (t) => {
  await using member = await startOneMember()
  const { app, node } = member
  const { replica } = node
  assert(replica !== null, 'the node runs')
  const cache = new GroupCache()
  const session = await openSession(app, { ttlMs: 600_000 })
  const memberLock = `g/workers/${session}`
  const partition = 'g/partitions/0'
  const tokens = { member: 0, partition: 0 }
  const changes = {
    'a join': async () => (tokens.member = tokenOf(await acquire(app, memberLock, { session }))),
    'a new record': () => post(app, lockPath(memberLock, 'proclaim'), { token: tokens.member, metadata: { round: 2 } }),
    'a grant': async () => (tokens.partition = tokenOf(await acquire(app, partition, { ttlMs: 600_000 }))),
    'a waiter': () => acquire(app, partition, { session, waitMs: 600_000, pollMs: 0 }),
    'a handover': () => release(app, partition, { token: tokens.partition }),
    'a leave': () => release(app, memberLock, { token: tokens.member }),
  }
  for (const [name, change] of Object.entries(changes)) {
    const before = cache.read(replica, 'g', 2)
    await acquire(app, `unrelated to ${name}`)
    t.equal(cache.read(replica, 'g', 2), before)
    await change()
    const { state } = cache.read(replica, 'g', 2)
    t.notSame(state, before.state, name)
    t.strictSame(state, new GroupCache().read(replica, 'g', 2).state, name)
  }
})
