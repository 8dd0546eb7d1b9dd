// A try-lock never waits, and a multi-lock holds all its locks or none.
import assert from 'node:assert/strict'
import { ttlMs } from '../cell.ts'
import type { ClusterCells, Scene } from './scene.ts'

export const acquireCells: ClusterCells = {
  'try-lock of a busy and a free lock': {
    needs: ['tryLock'],
    async play(scene) {
      const { operator, lock } = scene
      const first = await operator.acquire(lock)
      await scene.start('tryLock').expect({ report: 'settled', code: 'lock_held' })
      await operator.send('release', lock, { token: first })
      assert.deepEqual(await operator.tokensOf(lock), [], 'the request was not queued')
      const holder = scene.start('tryLock')
      const { token } = await holder.next('started')
      assert.deepEqual(await operator.tokensOf(lock), [token])
      await scene.start('tryLock').expect({ report: 'settled', code: 'lock_held' })
      await holder.finish()
      assert.deepEqual(await operator.tokensOf(lock), [])
    },
  },

  'try-lock without permission': {
    needs: ['tryLock'],
    play: (scene) => scene.start('tryLock', { lock: 'other/lock' }).expect({ report: 'settled', code: 'forbidden' }),
  },

  'multi-lock that waits for one lock': {
    needs: ['withLocks'],
    async play(scene) {
      const { operator } = scene
      const locks = namesIn(scene)
      const [free, busy] = locks
      const first = await operator.acquire(busy)
      const holder = scene.start('withLocks', { locks })
      await operator.untilQueued(busy)
      assert.deepEqual(await operator.tokensOf(free), [], 'a waiting multi-lock holds nothing')
      await operator.send('release', busy, { token: first })
      const { tokens } = await holder.next('started')
      assert.deepEqual(await tokensOf(scene, locks), tokens, 'the tokens are in the order of the names')
      await holder.expectHeld()
      holder.channel.send({ command: 'throw' })
      await holder.expect({ report: 'settled', code: 'work_failed' })
      assert.deepEqual(await tokensOf(scene, locks), [])
    },
  },

  'multi-lock that is renewed, and then loses one lock': {
    needs: ['withLocks'],
    async play(scene) {
      const { operator } = scene
      const locks = namesIn(scene)
      const [kept, revoked] = locks
      const holder = scene.start('withLocks', { locks, ttlMs })
      const { tokens = [] } = await holder.next('started')
      await operator.heldForAnother(kept, ttlMs + 1000)
      await holder.expectHeld()
      await operator.send('revoke', revoked, { token: tokens[1] })
      await holder.expectLoss('revoked')
      await operator.heldForAnother(kept, 1000)
      assert.deepEqual(await tokensOf(scene, locks), tokens, 'all locks stay held while the work stops')
      await holder.finish('lock_lost')
      assert.deepEqual(await operator.tokensOf(kept), [])
      await operator.untilFree(revoked)
    },
  },
}

/** The names are not sorted, so a client that sorts them must restore their order. */
function namesIn({ lock }: Scene): readonly [string, string] {
  return [`${lock}/b`, `${lock}/a`]
}

async function tokensOf({ operator }: Scene, locks: readonly string[]): Promise<number[]> {
  return (await Promise.all(locks.map((lock) => operator.tokensOf(lock)))).flat()
}
