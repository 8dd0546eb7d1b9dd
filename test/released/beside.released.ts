// A program of the first release goes on beside programs that use everything which came later, on the very same locks.
import { once } from 'node:events'
import t from 'tap'
import * as Client from '../../src/client/index.ts'
import { until } from '../support/processes/process-cluster.ts'
import { present, released } from './builds.ts'
import { MixedCluster } from './mixed-cluster.ts'

const { endpoints } = await MixedCluster.start(t, present, { size: 1 })
const Released: typeof Client = await import(released.client)
const [older, newer] = [new Released.LockClient({ endpoints, owner: 'older' }), new Client.LockClient({ endpoints })]
t.teardown(() => Promise.all([older.close(), newer.close()]))

t.test('it passes a wait for several locks, and finds each of them held afterwards', async (t) => {
  const b = await older.acquire('b')
  const waiting = newer.acquireAll(['a', 'b'])
  await until('it waits', async () => (await newer.inspect('a')).severalCount === 1)
  t.equal(await older.leader('a'), null)
  await (await older.acquire('a', { waitMs: 0 })).release()
  await b.release()
  const group = await waiting
  for (const { name, token } of group.locks)
    await t.rejects(older.acquire(name, { waitMs: 0 }), { code: 'lock_held', details: { holders: [{ token }] } })
  await group.release()
})

t.test('it finds a lock held that has permits, is for a run, or rests, and gets it after a longest hold', async (t) => {
  await newer.acquire('permits', { limit: 2 })
  await newer.acquire('run', { once: 'today' })
  await newer.acquire('rests', { lockDelayMs: 600_000 })
  await newer.break('rests')
  for (const name of ['permits', 'run', 'rests'])
    await t.rejects(older.acquire(name, { waitMs: 0 }), {
      code: 'lock_held',
      details: { holders: [{ mode: 'exclusive' }] },
    })
  const bounded = await newer.acquire('bounded', { maxHoldMs: 1_000 })
  await older.acquire('bounded')
  t.ok(bounded.signal.aborted)
})

t.test('it learns that its lock was broken, also in a session with another', async (t) => {
  const session = await older.session({ ttlMs: 6_000 })
  const kept = await session.acquire('kept')
  const locks = [await older.acquire('alone', { ttlMs: 6_000 }), await session.acquire('in a session')]
  const told = locks.map(({ signal }) => once(signal, 'abort'))
  for (const { name } of locks) await newer.break(name, { reason: 'it hangs' })
  await Promise.all(told)
  for (const { signal } of locks) t.match(signal.reason, { code: 'lock_lost', message: /has ended|released/ })
  t.doesNotThrow(() => kept.assertHeld())
})

t.test('it reads what a leader proclaims, and is seen by those who watch', async (t) => {
  const office = await newer.acquire('office')
  await office.proclaim({ value: 'moved' })
  t.match(await older.leader('office'), { value: 'moved' })
  const next = older.acquire('office')
  for await (const leader of newer.observe('office')) {
    if (leader?.owner === 'older') return t.equal(leader.token, (await next).token)
    await office.release()
  }
  return t.fail('the events have ended')
})
