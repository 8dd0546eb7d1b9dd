// A holder can replace the metadata of its lock for as long as it holds that lock.
import assert from 'node:assert/strict'
import type { Start } from '../protocol.ts'
import type { Caller, ClusterCells, Scene } from './scene.ts'
import { SessionWork } from './session-work.ts'
import { Viewer } from './viewer.ts'

export const metadataCells: ClusterCells = {
  'metadata of a lock': { needs: ['setMetadata', 'inspect'], play: (scene) => replaceMetadata(scene, 'withLock') },

  'metadata of a lock in a session': {
    needs: ['setMetadata', 'inspect', 'sessions'],
    play: (scene) => replaceMetadata(scene, 'acquire', { session: 'only' }),
  },

  'metadata of a member': {
    needs: ['setMetadata', 'runInSession'],
    play: (scene) => replaceMetadata(scene, 'runInSession', { member: true }),
  },

  'metadata of a leader': { needs: ['setMetadata'], play: (scene) => keepValue(scene) },

  'metadata of a leader in a session': {
    needs: ['setMetadata', 'sessions'],
    play: (scene) => keepValue(scene, { session: 'only' }),
  },

  'metadata that a view follows': {
    needs: ['setMetadata', 'view'],
    async play(scene) {
      const { lock } = scene
      const { holder, token } = await scene.hold()
      const viewer = await Viewer.open(scene, [{ lock, token }])
      const states = ['starting', 'ready', 'draining']
      for (const state of states) await holder.setMetadata({ state })
      for (const state of states) await viewer.expectChange('changed', { lock, token, metadata: { state } })
      await viewer.close()
    },
  },

  'metadata from concurrent calls': {
    needs: ['setMetadata'],
    async play(scene) {
      const { holder } = await scene.hold()
      const calls = 20
      for (let call = 0; call < calls; call++) holder.channel.send({ command: 'setMetadata', metadata: { call } })
      for (let call = 0; call < calls; call++) await holder.expect({ report: 'updated', code: null })
      await expectUpdate(scene, holder, { call: 'last' })
      await holder.finish()
    },
  },

  'metadata that is too large': {
    needs: ['setMetadata'],
    async play(scene) {
      const { holder } = await scene.hold()
      await expectUpdate(scene, holder, { state: 'ready' })
      holder.channel.send({ command: 'setMetadata', metadata: { text: 'x'.repeat(4096) } })
      const { code } = await holder.next('updated')
      assert(code === 'invalid_option' || code === 'invalid_request', `the update ended with ${code}`)
      assert.deepEqual(await scene.operator.metadataOf(scene.lock), { state: 'ready' })
      await expectUpdate(scene, holder, { state: 'draining' })
      await holder.finish()
    },
  },

  'metadata of a member that is canceled': {
    needs: ['setMetadata', 'runInSession'],
    async play(scene) {
      const member = await SessionWork.join(scene)
      member.caller.channel.send({ command: 'stop' })
      await member.caller.next('stopped')
      await expectUpdate(scene, member.caller, { state: 'draining' })
      await member.finish()
    },
  },

  'metadata of a member whose client closes': {
    needs: ['setMetadata', 'runInSession', 'close'],
    play: (scene) => updateWhileClosing(scene, scene.start('runInSession', { member: true })),
  },

  'metadata of a holder whose client closes': {
    needs: ['setMetadata', 'close'],
    play: (scene) => updateWhileClosing(scene, scene.start('withLock')),
  },

  'metadata of a revoked lock': {
    needs: ['setMetadata', 'hints'],
    async play(scene) {
      const { holder, token } = await scene.hold()
      await scene.operator.send('revoke', scene.lock, { token })
      await holder.expectLoss('revoked')
      await expectUpdate(scene, holder, { state: 'draining' })
      await holder.finish('lock_lost')
    },
  },

  'metadata of a lost lock': {
    needs: ['setMetadata', 'hints'],
    async play(scene) {
      const { operator, lock } = scene
      const { holder, token } = await scene.hold()
      await operator.send('break', lock, { token })
      await holder.expectLoss('broken')
      await operator.acquire(lock, { metadata: { state: 'of the successor' } })
      holder.channel.send({ command: 'setMetadata', metadata: { state: 'draining' } })
      await holder.expect({ report: 'updated', code: 'lock_lost' })
      assert.deepEqual(await operator.metadataOf(lock), { state: 'of the successor' })
      await holder.finish('lock_lost')
    },
  },
}

/** Outside an election, `value` is a field like any other. */
async function replaceMetadata(scene: Scene, recipe: Start['recipe'], options: Partial<Start> = {}): Promise<void> {
  const holder = scene.start(recipe, { ...options, metadata: { value: 'first', zone: 'a' } })
  const { token } = await holder.next('started')
  await expectUpdate(scene, holder, { state: 'ready', load: { queues: [1, 2.5], name: 'ü' }, until: null })
  await expectUpdate(scene, holder, {})
  assert.deepEqual(await scene.operator.tokensOf(scene.lock), [token], 'the grant is the same')
  await holder.finish()
}

async function keepValue(scene: Scene, options: Partial<Start> = {}): Promise<void> {
  const leader = scene.start('lead', { ...options, value: 'first' })
  await leader.next('started')
  await expectUpdate(scene, leader, { state: 'ready' }, { value: 'first', state: 'ready' })
  leader.channel.send({ command: 'proclaim', value: 'second' })
  await leader.expect({ report: 'updated', code: null })
  assert.deepEqual(await scene.operator.metadataOf(scene.lock), { value: 'second', state: 'ready' })
  await expectUpdate(scene, leader, { zone: 'a' }, { value: 'second', zone: 'a' })
  await expectUpdate(scene, leader, { value: 'third' })
  await expectUpdate(scene, leader, {}, { value: 'third' })
  await leader.finish()
}

async function updateWhileClosing(scene: Scene, holder: Caller): Promise<void> {
  await holder.next('started')
  holder.channel.send({ command: 'close' })
  await holder.expect({ report: 'stopped', code: 'closed' })
  await expectUpdate(scene, holder, { state: 'draining' })
  holder.channel.send({ command: 'return' })
  await holder.channel.closed()
}

async function expectUpdate(
  { operator, lock }: Scene,
  holder: Caller,
  metadata: Readonly<Record<string, unknown>>,
  published = metadata,
): Promise<void> {
  await holder.setMetadata(metadata)
  assert.deepEqual(await operator.metadataOf(lock), published)
}
