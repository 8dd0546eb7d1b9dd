// Tests a client process that is cloned with its memory. Both copies hold the same lock with the same token, and no
// store can tell them apart. Two guarantees remain: no other client gets the lock while one copy relies on it, unless
// the other copy releases it, and the next holder has a higher token.
import t from 'tap'
import type { Test } from 'tap'
import type { Lock } from '../../../../src/client/index.ts'
import { TestCluster } from '../../../../src/testing/index.ts'

const ttlMs = 6000

/** Creates a holder, its clone, and a waiter for the lock. `granted` records which clones held the lock at the waiter's grant. */
async function clonedHolder(t: Test) {
  const cluster = await TestCluster.start({ time: 'virtual' })
  t.teardown(() => cluster.stop())
  const clients = [cluster.client({ ttlMs }), cluster.client({ ttlMs })] as const
  const original = await clients[0].acquire('lock')
  const clones = [original, await clients[1].adopt('lock', original.token)] as const
  const granted: { token: number; wasHeld: boolean[] }[] = []
  void cluster
    .client()
    .acquire('lock', { waitMs: 200_000 })
    .then(({ token }) => granted.push({ token, wasHeld: clones.map(isHeld) }))
  return { cluster, clients, clones, granted }
}

const isHeld = (lock: Lock): boolean => lock.remainingMs() > 0

t.test("S5 a lock is not granted while its holder or the holder's clone relies on it", async (t) => {
  const { cluster, clients, clones, granted } = await clonedHolder(t)
  await cluster.advance(3 * ttlMs)
  t.same(clones.map(isHeld), [true, true])
  cluster.partition([clients[1]])
  await cluster.advance(3 * ttlMs)
  t.same(clones.map(isHeld), [true, false], 'each knows only its own renewals')
  t.same(granted, [])
  cluster.partition([clients[0]])
  await cluster.advance(2 * ttlMs)
  t.same(granted[0]?.wasHeld, [false, false])
})

t.test('if one clone releases the lock, the other learns of it at its next renewal', async (t) => {
  const { cluster, clones, granted } = await clonedHolder(t)
  await cluster.advance(ttlMs)
  await clones[0].release()
  await cluster.advance(ttlMs / 3 + 200)
  t.ok((granted[0]?.token ?? 0) > clones[1].token, 'guards reject the clone from now on')
  t.notOk(isHeld(clones[1]))
})
