// The events that a client's listener gets, and their order.
import assert from 'node:assert/strict'
import { ttlMs } from '../cell.ts'
import { Listener } from './listener.ts'
import type { ClusterCells, Scene } from './scene.ts'

const measuredMs = 1000
/** The client's clock may run slightly slower than the cluster's. */
const measuredMinMs = 0.9 * measuredMs

export const listenerCells: ClusterCells = {
  'listener of a grant and its release': {
    needs: ['listener'],
    async play(scene) {
      const { operator, lock } = scene
      const listener = await Listener.start(scene)
      const first = await operator.acquire(lock)
      const startedAt = performance.now()
      const waiter = scene.start('withLock')
      await operator.untilQueued(lock)
      await operator.heldForAnother(lock, measuredMs)
      const releasedAt = performance.now()
      await operator.send('release', lock, { token: first })
      const { token } = await waiter.next('started')
      const { waitedMs } = await listener.heard('grant')
      assertMeasured('waitedMs', waitedMs, startedAt)
      await operator.heldForAnother(lock, measuredMs)
      await waiter.finish()
      const { heldMs } = await listener.heard('release')
      assertMeasured('heldMs', heldMs, releasedAt)
      await assertGrantEvents(scene, listener, [`grant ${lock} ${token}`, `release ${lock} ${token}`])
    },
  },

  'listener of lost locks': {
    needs: ['listener'],
    async play(scene) {
      const listener = await Listener.start(scene)
      const expected: string[] = []
      for (const [verb, endedBy] of [
        ['revoke', 'revoked'],
        ['break', 'broken'],
      ] as const) {
        const lock = `${scene.lock}/${verb}`
        const { holder, token } = await scene.hold({ lock, ttlMs })
        await scene.operator.send(verb, lock, { token })
        await holder.expectLoss(endedBy)
        await holder.finish('lock_lost')
        await listener.heard('loss', lock)
        expected.push(`grant ${lock} ${token}`, `loss ${lock} ${token} ${endedBy}`)
      }
      await assertGrantEvents(scene, listener, expected)
    },
  },

  'listener of a multi-lock and a busy try-lock': {
    needs: ['listener', 'withLocks', 'tryLock'],
    async play(scene) {
      const listener = await Listener.start(scene)
      await scene.operator.acquire(scene.lock)
      await scene.start('tryLock').expect({ report: 'settled', code: 'lock_held' })
      const locks = [`${scene.lock}/a`, `${scene.lock}/b`]
      const holder = scene.start('withLocks', { locks })
      const { tokens = [] } = await holder.next('started')
      await holder.finish()
      const events = await grantEventsOf(scene, listener)
      const ofKind = (kind: string): string[] => locks.map((lock, position) => `${kind} ${lock} ${tokens[position]}`)
      assert.deepEqual([events.slice(0, 2).sort(), events.slice(2).sort()], [ofKind('grant'), ofKind('release')])
    },
  },

  'listener of a holder during an outage': {
    needs: ['listener'],
    failsNodes: true,
    async play(scene) {
      const { deployment, lock } = scene
      const listener = await Listener.start(scene)
      const { holder, token } = await scene.hold({ ttlMs })
      await deployment.loseQuorum()
      await listener.heard('unreachable')
      assert.equal(await listener.isReachable(), false)
      await holder.expectLoss(null)
      await listener.heard('loss')
      assert.deepEqual(listener.kinds('grant', 'renewal_late', 'loss'), ['grant', 'renewal_late', 'loss'])
      await listener.heard('renewal_late', lock)
      await expectRecovery(scene, listener)
      await holder.finish('lock_lost')
      await assertGrantEvents(scene, listener, [`grant ${lock} ${token}`, `loss ${lock} ${token} unknown`])
    },
  },

  'listener of an idle client during an outage': {
    needs: ['listener', 'notices'],
    failsNodes: true,
    async play(scene) {
      const listener = await Listener.start(scene)
      assert.equal(await listener.isReachable(), true)
      await scene.deployment.loseQuorum()
      await listener.heard('unreachable')
      assert.equal(await listener.isReachable(), false)
      await expectRecovery(scene, listener)
    },
  },
}

/** A duration covers the time that the cell has let pass, and began no earlier than its cause. */
function assertMeasured(field: string, durationMs: number | undefined, causedAt: number): void {
  const passedMs = Math.ceil(performance.now() - causedAt)
  const isPlausible = durationMs !== undefined && durationMs >= measuredMinMs && durationMs <= passedMs
  assert(isPlausible, `${field} is ${durationMs}, and not between ${measuredMinMs} and ${passedMs}`)
}

/** The client must notice the end of the outage without a call of the application. */
async function expectRecovery({ deployment }: Scene, listener: Listener): Promise<void> {
  assert.deepEqual(listener.kinds('unreachable', 'recovered'), ['unreachable'])
  await deployment.recover()
  await listener.heard('recovered')
  assert.equal(await listener.isReachable(), true)
  assert.deepEqual(listener.kinds('unreachable', 'recovered'), ['unreachable', 'recovered'])
}

async function assertGrantEvents(scene: Scene, listener: Listener, expected: readonly string[]): Promise<void> {
  assert.deepEqual(await grantEventsOf(scene, listener), expected)
}

/** Lists the grants, releases and losses. Events arrive in order, so one more grant shows that none is outstanding. */
async function grantEventsOf(scene: Scene, listener: Listener): Promise<string[]> {
  const last = `${scene.lock}/last`
  await scene.hold({ lock: last })
  await listener.heard('grant', last)
  return listener.events
    .filter(({ event, lock }) => ['grant', 'release', 'loss'].includes(event) && lock !== last)
    .map(({ event, lock, token, endedBy }) => `${event} ${lock} ${token}${event === 'loss' ? ` ${endedBy}` : ''}`)
}
