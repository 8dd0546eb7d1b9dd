// The work of a member runs only while its member lock is held, and so does every other holder in its session.
import assert from 'node:assert/strict'
import { until } from '../../../support/processes/process-cluster.ts'
import { ttlMs } from '../cell.ts'
import type { Caller, ClusterCells, Scene } from './scene.ts'
import { quietMs, SessionWork } from './session-work.ts'

const session = 'member'

export const memberCells: ClusterCells = {
  'member that joins and leaves': {
    needs: ['runInSession'],
    async play(scene) {
      const { operator, lock } = scene
      const metadata = { address: 'host-7:8080', zones: ['ü'] }
      const member = await SessionWork.join(scene, { metadata })
      const [holder] = (await operator.inspect(lock)).holders
      assert.deepEqual(holder, { ...holder, token: member.token, session: member.session, mode: 'exclusive', metadata })
      await member.caller.expectHeld()
      await member.finish()
      assert.deepEqual(await operator.tokensOf(lock), [])
      assert.equal(scene.adapter.log(), '', 'the client logs nothing')
    },
  },

  'member lock that is revoked': {
    needs: ['runInSession', 'sessions', 'hints'],
    play: (scene) => loseMemberLock(scene, 'revoke'),
  },

  'member lock that is broken': {
    needs: ['runInSession', 'sessions', 'hints'],
    play: (scene) => loseMemberLock(scene, 'break'),
  },

  'former member whose holders outlast the TTL': {
    needs: ['runInSession', 'sessions'],
    async play(scene) {
      const { operator, lock } = scene
      const other = `${lock}/other`
      const member = await SessionWork.join(scene, { session, ttlMs })
      const { holder } = await scene.hold({ session, lock: other })
      await operator.send('revoke', lock, { token: member.token })
      await member.caller.expectLoss('revoked')
      await holder.next('stopped')
      member.caller.channel.send({ command: 'return' })
      await operator.heldForAnother(other, ttlMs + 2000)
      member.caller.assertNoReport('no new work starts beside a holder of the old session')
      await endHolder(holder)
      await member.started()
      await member.finish()
    },
  },

  'member that loses another lock': {
    needs: ['runInSession', 'sessions', 'hints'],
    async play(scene) {
      const { operator, lock } = scene
      const other = `${lock}/other`
      const member = await SessionWork.join(scene, { session })
      const { holder, token } = await scene.hold({ session, lock: other })
      await operator.send('revoke', other, { token })
      await holder.expectLoss('revoked')
      await holder.finish('lock_lost')
      await operator.heldForAnother(lock, quietMs)
      await member.caller.expectHeld()
      await member.finish()
    },
  },

  'two members with one name': {
    needs: ['runInSession', 'hints'],
    async play(scene) {
      const { operator, lock } = scene
      const first = await SessionWork.join(scene)
      const second = new SessionWork(scene, { member: true }, await scene.addProcess())
      await operator.untilQueued(lock)
      await operator.send('revoke', lock, { token: first.token })
      await first.caller.expectLoss('revoked')
      await operator.heldForAnother(lock, quietMs)
      second.caller.assertNoReport('the second member waits until the work of the first has returned')
      first.caller.channel.send({ command: 'return' })
      await second.started()
      await operator.untilQueued(lock)
      first.caller.assertNoReport('the first member now waits for the second')
      await second.finish()
      await first.started()
      await first.finish()
    },
  },

  'member that waits for its name': {
    needs: ['runInSession'],
    async play(scene) {
      const { operator, lock, adapter } = scene
      const token = await operator.acquire(lock, { owner: 'namesake' })
      const member = new SessionWork(scene, { member: true })
      const warning = `waiting to join as ${lock}, which namesake holds`
      await until('the client has said why it waits', async () => adapter.log().includes(warning))
      await operator.heldForAnother(lock, 2 * quietMs)
      assert.equal(adapter.log().split(warning).length - 1, 1, 'the client says so once')
      await operator.send('release', lock, { token })
      await member.started()
      await member.finish()
    },
  },

  'member that loses its session while it waits': {
    needs: ['runInSession'],
    async play(scene) {
      const { operator, lock } = scene
      const token = await operator.acquire(lock)
      const member = new SessionWork(scene, { member: true })
      await operator.endSession(await waitingSession(scene), 'force')
      await operator.untilQueued(lock)
      await operator.send('release', lock, { token })
      await member.started()
      await member.finish()
    },
  },

  'member that is canceled while it waits': {
    needs: ['runInSession'],
    async play(scene) {
      const { operator, lock } = scene
      await operator.acquire(lock)
      const member = new SessionWork(scene, { member: true })
      const waiting = await waitingSession(scene)
      await member.caller.stop()
      await until('the session is closed', async () => !(await operator.isOpen(waiting)), 200)
    },
  },

  'member whose metadata starts over': {
    needs: ['runInSession', 'setMetadata', 'hints'],
    async play(scene) {
      const { operator, lock } = scene
      const member = await SessionWork.join(scene, { metadata: { state: 'starting' } })
      await member.caller.setMetadata({ state: 'ready' })
      await operator.send('revoke', lock, { token: member.token })
      await member.caller.expectLoss('revoked')
      await member.restart()
      assert.deepEqual(await operator.metadataOf(lock), { state: 'starting' })
      await member.caller.setMetadata({ state: 'ready again' })
      assert.deepEqual(await operator.metadataOf(lock), { state: 'ready again' })
      await member.finish()
    },
  },
}

/** The session has a holder of each kind, a waiter and a candidate. */
async function loseMemberLock(scene: Scene, verb: 'revoke' | 'break'): Promise<void> {
  const { operator, lock } = scene
  const nameOf = (role: string): string => `${lock}/${role}`
  const member = await SessionWork.join(scene, { session })
  const heldLocks = ['withLock', 'lead', 'acquire'].map(nameOf)
  const block = scene.start('withLock', { session, lock: nameOf('withLock') })
  const leader = scene.start('lead', { session, lock: nameOf('lead') })
  const byHand = scene.start('acquire', { session, lock: nameOf('acquire') })
  for (const holder of [block, leader, byHand]) await holder.next('started')
  await operator.acquire(nameOf('busy'))
  const waiter = scene.start('withLock', { session, lock: nameOf('busy') })
  const candidate = scene.start('lead', { session, lock: nameOf('busy') })
  await operator.untilQueued(nameOf('busy'), 2)

  await operator.send(verb, lock, { token: member.token })
  await member.caller.expectLoss(verb === 'revoke' ? 'revoked' : 'broken')
  await member.caller.expectHeld(false)
  for (const holder of [block, leader, byHand]) await holder.next('stopped')
  assert.notEqual((await waiter.next('settled')).code, null, 'the wait fails')
  await candidate.nextAfterErrors('settled')
  await operator.untilQueued(nameOf('busy'), 0)
  const newcomer = scene.start('withLock', { session, lock: nameOf('free') })
  assert.notEqual((await newcomer.next('settled')).code, null, 'the session accepts no new acquire')

  await endHolder(block)
  member.caller.channel.send({ command: 'return' })
  await operator.heldForAnother(nameOf('lead'), quietMs)
  assert.equal((await operator.tokensOf(nameOf('acquire'))).length, 1, 'the session stays open while its leader stops')
  member.caller.assertNoReport('no new work starts beside the old leader')
  await endHolder(leader)
  await member.started()
  for (const name of heldLocks)
    assert.deepEqual(await operator.tokensOf(name), [], `${name} is released, and not acquired again`)

  const { holder } = await scene.hold({ session, lock: nameOf('withLock') })
  await holder.finish()
  await member.finish()
}

/** Lets the work of a stopped holder return. Its result differs between the clients. */
async function endHolder(holder: Caller): Promise<void> {
  holder.channel.send({ command: 'return' })
  await holder.nextAfterErrors('settled')
}

function waitingSession({ operator, lock }: Scene): Promise<string> {
  return until('the member is queued', async () => (await operator.inspect(lock)).queue[0]?.session, 200)
}
