// A view lists the holders of a lock or a prefix, reports only real changes, and says when it is not up to date.
import assert from 'node:assert/strict'
import type { Flags } from '../../../support/processes/process-cluster.ts'
import { reach } from '../cell.ts'
import type { Deployment } from './deployment.ts'
import { longTtlMs } from './operator.ts'
import type { ClusterCell, ClusterCells, Scene } from './scene.ts'
import { quietMs } from './session-work.ts'
import { changeOf, Viewer } from './viewer.ts'
import type { ExpectedHolder } from './viewer.ts'

export const viewCells: ClusterCells = {
  'view of a prefix': {
    needs: ['view'],
    async play(scene) {
      const { operator } = scene
      const prefix = `${scene.lock}/a b&ü+/`
      const last = await addHolder(scene, `${prefix}c`, { metadata: { address: 'host-7:8080' } })
      const first = await addHolder(scene, `${prefix}a`)
      await operator.enqueue(first.lock)
      await addHolder(scene, scene.lock)
      const viewer = await Viewer.open(scene, [first, last], { lock: prefix, prefix: true })
      await addHolder(scene, `${scene.lock}/outside`)
      const middle = await addHolder(scene, `${prefix}b`)
      await viewer.expectChange('added', middle)
      await viewer.expectHolders([first, middle, last], { synced: true })
      await operator.send('release', last.lock, { token: last.token })
      await viewer.expectChange('removed', last)
      await viewer.close()
      await viewer.expectHolders([first, middle], { synced: false })
    },
  },

  "view of a lock's life": {
    needs: ['view'],
    async play(scene) {
      const { operator, lock } = scene
      const viewer = await Viewer.open(scene, [])
      await addHolder(scene, `${lock}/other`)
      const first = await addHolder(scene, lock)
      await viewer.expectChange('added', first)
      const waiter = await operator.enqueue(lock)
      const ready = { ...first, metadata: { state: 'ready' } }
      // The second update changes nothing.
      await proclaim(scene, ready)
      await proclaim(scene, ready)
      await viewer.expectChange('changed', ready)
      await viewer.expectHolders([ready])
      await operator.send('release', lock, { token: first.token })
      const second = { lock, token: await waiter.token }
      await viewer.expectChange('removed', ready)
      await viewer.expectChange('added', second)
      const revoked = { ...second, revoked: true }
      await operator.send('revoke', lock, { token: second.token })
      await viewer.expectChange('changed', revoked)
      await viewer.expectHolders([revoked])
      await (await Viewer.open(scene, [revoked])).close()
      await operator.send('break', lock, { token: second.token })
      await viewer.expectChange('removed', revoked)
      const expiring = await addHolder(scene, lock, { ttlMs: 1000 })
      await viewer.expectChange('added', expiring)
      await viewer.expectChange('removed', expiring)
      await viewer.expectHolders([])
      await viewer.close()
    },
  },

  'view of shared holders': {
    needs: ['view'],
    async play(scene) {
      const { operator, lock } = scene
      const first = await addHolder(scene, lock, { mode: 'shared' })
      const second = await addHolder(scene, lock, { mode: 'shared' })
      const viewer = await Viewer.open(scene, [first, second])
      const third = await addHolder(scene, lock, { mode: 'shared' })
      await viewer.expectChange('added', third)
      const ready = { ...first, metadata: { state: 'ready' } }
      await proclaim(scene, ready)
      await viewer.expectChange('changed', ready)
      await operator.send('release', lock, { token: second.token })
      await viewer.expectChange('removed', second)
      await viewer.expectHolders([ready, third])
      await viewer.close()
    },
  },

  'view of cooldowns': {
    needs: ['view'],
    async play(scene) {
      const { operator, lock } = scene
      const released = await addHolder(scene, `${lock}/released`, { minHoldMs: longTtlMs })
      await operator.send('release', released.lock, { token: released.token })
      assert.equal((await operator.tokensOf(released.lock)).length, 1, 'the cooldown has a token')
      const broken = await addHolder(scene, `${lock}/broken`, { lockDelayMs: 1000 })
      const viewer = await Viewer.open(scene, [broken], { prefix: true })
      await operator.send('break', broken.lock, { token: broken.token })
      const successor = await addHolder(scene, broken.lock, { waitMs: 240_000 })
      await viewer.expectChange('removed', broken)
      await viewer.expectChange('added', successor)
      await viewer.expectHolders([successor])
      await viewer.close()
    },
  },

  'view through a reset': {
    needs: ['view', 'watch', 'endpoints'],
    failsNodes: true,
    async play(scene) {
      const { deployment, operator, lock } = scene
      const metadata = { state: 'ready', zones: ['a'] }
      const gone = await addHolder(scene, `${lock}/gone`)
      const replaced = await addHolder(scene, `${lock}/replaced`)
      const revoked = await addHolder(scene, `${lock}/revoked`)
      const same = await addHolder(scene, `${lock}/same`, { metadata })
      const updated = await addHolder(scene, `${lock}/updated`, { metadata })
      const viewer = await Viewer.open(scene, [gone, replaced, revoked, same, updated], { prefix: true })
      const watcher = scene.start('watch', { lock: `${lock}/unused` })
      for (const type of ['reset', 'synced']) await watcher.expect({ report: 'event', type })
      const draining = { ...updated, metadata: { state: 'draining' } }

      const successor = await scene.whileStopped(async () => {
        // The first restart ends the streams, and the second makes the nodes forget the events.
        await restartNodes(deployment, { 'checkpoint-entries': '1' })
        const brief = await addHolder(scene, `${lock}/brief`)
        const { appliedIndex } = await deployment.statusOf(await deployment.leader())
        for (const { lock: name, token } of [brief, gone, replaced]) await operator.send('release', name, { token })
        await operator.send('revoke', revoked.lock, { token: revoked.token })
        for (const holder of [draining, { ...same, metadata: {} }, same]) await proclaim(scene, holder)
        const holder = await addHolder(scene, replaced.lock)
        await deployment.untilCheckpointAfter(appliedIndex)
        await restartNodes(deployment)
        return holder
      })
      await watcher.expect({ report: 'event', type: 'reset' })

      await viewer.expectStale()
      const changes = await viewer.changesUntilSynced()
      const nowRevoked = { ...revoked, revoked: true }
      const removals = [changeOf('removed', gone), changeOf('removed', replaced)]
      const others = [changeOf('added', successor), changeOf('changed', nowRevoked), changeOf('changed', draining)]
      assert.deepEqual(new Set(changes.slice(0, removals.length)), new Set(removals))
      assert.deepEqual(new Set(changes.slice(removals.length)), new Set(others))
      await viewer.expectHolders([successor, nowRevoked, same, draining])
      await viewer.close()
    },
  },

  'view through a lost quorum': throughOutage((deployment) => deployment.loseQuorum()),

  'view through a frozen cluster': throughOutage(async (deployment) => {
    for (const node of deployment.nodes) await deployment.fail(node, 'frozen')
  }),

  'view without permission': {
    needs: ['view'],
    async play(scene) {
      assert.equal(await new Viewer(scene, { lock: 'other/lock' }).settled(), 'forbidden')
    },
  },

  'key that is revoked under a view': {
    needs: ['view'],
    async play(scene) {
      const key = await scene.useOwnKey()
      const holder = await addHolder(scene, scene.lock)
      const viewer = await Viewer.open(scene, [holder])
      await scene.deployment.revokeKey(key)
      await viewer.expectStale()
      assert.equal(await viewer.settled(), 'unauthenticated')
      await viewer.expectHolders([holder], { synced: false })
    },
  },

  'view of a client that closes': {
    needs: ['view', 'close'],
    async play(scene) {
      const holder = await addHolder(scene, scene.lock)
      const viewer = await Viewer.open(scene, [holder])
      await viewer.closeClient()
      const code = await viewer.settled()
      assert(code === null || code === 'closed', `the view ended with ${code}`)
      await viewer.expectHolders([holder], { synced: false })
    },
  },
}

function throughOutage(startOutage: (deployment: Deployment) => Promise<void>): ClusterCell {
  return {
    needs: ['view', 'endpoints'],
    failsNodes: true,
    async play(scene) {
      const { deployment, operator, lock } = scene
      const holder = await addHolder(scene, lock)
      const viewer = await Viewer.open(scene, [holder])
      await startOutage(deployment)
      await viewer.expectStale()
      const latecomer = new Viewer(scene)
      await reach(performance.now() + quietMs)
      await viewer.expectHolders([holder], { synced: false })
      viewer.assertNoReport('an outage is reported once, and removes no holder')
      latecomer.assertNoReport('a view does not open during an outage')

      await deployment.recover()
      assert.deepEqual(await viewer.changesUntilSynced(), [])
      await latecomer.expectOpened([holder])
      await operator.send('release', lock, { token: holder.token })
      await viewer.expectChange('removed', holder)
      await viewer.expectHolders([], { synced: true })
      await viewer.close()
    },
  }
}

async function addHolder(
  { operator }: Scene,
  lock: string,
  options: Readonly<Record<string, unknown>> = {},
): Promise<ExpectedHolder> {
  return { lock, token: await operator.acquire(lock, options), metadata: options['metadata'] }
}

function proclaim({ operator }: Scene, { lock, token, metadata }: ExpectedHolder): Promise<void> {
  return operator.send('proclaim', lock, { token, metadata })
}

async function restartNodes(deployment: Deployment, flags?: Flags): Promise<void> {
  for (const node of deployment.nodes) await deployment.fail(node, 'killed')
  await deployment.recover(flags)
}
