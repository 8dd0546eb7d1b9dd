// An observer reports the leader of an election, and each change of it.
import type { Caller, ClusterCells, Scene } from './scene.ts'

export const observerCells: ClusterCells = {
  'observer of an election': {
    needs: ['observe'],
    async play(scene) {
      const { operator, lock } = scene
      const observer = await observeVacancy(scene)
      const first = await operator.acquire(lock, { metadata: { value: 'first' } })
      await observer.expect({ report: 'leader', token: first, value: 'first' })
      // A new candidate is no change, and a handover has no vacancy.
      const candidate = await operator.enqueue(lock, { metadata: { value: 'second' } })
      await operator.send('proclaim', lock, { token: first, metadata: { value: 'changed' } })
      await observer.expect({ report: 'leader', token: first, value: 'changed' })
      await operator.send('release', lock, { token: first })
      const second = await candidate.token
      await observer.expect({ report: 'leader', token: second, value: 'second' })
      await operator.send('release', lock, { token: second })
      await observer.expect({ report: 'leader', token: null })
      await observer.stop()
    },
  },

  'observer through an outage': {
    needs: ['observe', 'endpoints'],
    failsNodes: true,
    async play(scene) {
      const { deployment, operator, lock } = scene
      const first = await operator.acquire(lock)
      const observer = scene.start('observe')
      await observer.expect({ report: 'leader', token: first })
      for (const node of deployment.nodes.slice(0, -1)) await deployment.fail(node, 'killed')
      await deployment.recover()
      // The observer neither invents a vacancy nor repeats the leader.
      await operator.send('proclaim', lock, { token: first, metadata: { value: 'changed' } })
      await observer.expect({ report: 'leader', token: first, value: 'changed' })
      await observer.stop()
    },
  },

  'key that is revoked under an observer': {
    needs: ['observe'],
    async play(scene) {
      const key = await scene.useOwnKey()
      const observer = await observeVacancy(scene)
      await scene.deployment.revokeKey(key)
      await observer.expect({ report: 'settled', code: 'unauthenticated' })
    },
  },

  'key file that is replaced under an observer': {
    needs: ['observe', 'keyFile'],
    async play(scene) {
      const { deployment, operator, lock } = scene
      const oldKey = await deployment.addKey()
      scene.writeKeyFile(oldKey)
      const observer = await observeVacancy(scene)
      await deployment.revokeKey(oldKey)
      const token = await operator.acquire(lock)
      // Meanwhile the client reconnects with the revoked key.
      await operator.heldForAnother(lock, 5000)
      scene.writeKeyFile(deployment.clientKey)
      await observer.expect({ report: 'leader', token })
      await observer.stop()
    },
  },
}

async function observeVacancy(scene: Scene): Promise<Caller> {
  const observer = scene.start('observe')
  await observer.expect({ report: 'leader', token: null })
  return observer
}
