// A session that reopens runs its work again after every loss, but only when the old work and its session are gone.
import assert from 'node:assert/strict'
import { until } from '../../../support/processes/process-cluster.ts'
import { reach, ttlMs } from '../cell.ts'
import { longTtlMs } from './operator.ts'
import type { ClusterCells, Scene } from './scene.ts'
import { quietMs, SessionWork } from './session-work.ts'

export const reopeningCells: ClusterCells = {
  'reopening session whose work returns': {
    needs: ['runInSession', 'sessions'],
    async play(scene) {
      const { operator, lock } = scene
      const work = await SessionWork.start(scene, { session: 'work' })
      await work.caller.expectHeld()
      assert.deepEqual(await operator.tokensOf(lock), [], 'the call has no member lock')
      await scene.start('acquire', { session: 'work' }).next('started')
      assert.equal((await operator.inspect(lock)).holders[0]?.session, work.session)
      await work.finish()
      assert.deepEqual(await operator.tokensOf(lock), [], 'closing releases a lock that was acquired by hand')
    },
  },

  'reopening session that is closed by force, twice': {
    needs: ['runInSession'],
    async play(scene) {
      const work = await SessionWork.start(scene, { ttlMs })
      for (let losses = 0; losses < 2; losses++) {
        await scene.operator.endSession(work.session, 'force')
        await work.caller.expect({ report: 'stopped', code: 'lock_lost' })
        await work.caller.expectHeld(false)
        await work.restart()
        await work.caller.expectHeld()
      }
      await work.finish()
    },
  },

  'reopening session that is revoked': {
    needs: ['runInSession', 'hints'],
    async play(scene) {
      const { operator, lock } = scene
      const work = await SessionWork.join(scene)
      await operator.endSession(work.session, 'revoke')
      await work.caller.expectLoss('revoked')
      await work.caller.expectHeld(false)
      await operator.heldForAnother(lock, quietMs)
      work.caller.assertNoReport('no new work starts beside the old')
      assert.equal((await operator.inspect(lock)).queueLength, 0, 'the client does not join beside its old work')
      // The old session would block the member lock for an hour, unless the client closes it.
      await work.restart()
      await until('the client has logged the cause', async () => scene.adapter.log().includes('revoked'))
      await work.finish()
    },
  },

  'reopening session whose work throws after a loss': {
    needs: ['runInSession', 'hints'],
    async play(scene) {
      const work = await SessionWork.join(scene)
      await scene.operator.endSession(work.session, 'revoke')
      await work.caller.expectLoss('revoked')
      work.caller.channel.send({ command: 'throw' })
      const isHandled = (): boolean =>
        work.caller.channel.unread().some((report) => report.report === 'error' && report.code === 'work_failed')
      const isLogged = (): boolean => scene.adapter.log().includes('the work failed')
      await until('the error reaches the handler or the log', async () => isHandled() || isLogged())
      await work.startedAfterErrors()
      await work.finish()
    },
  },

  'reopening session whose live work throws': {
    needs: ['runInSession'],
    async play(scene) {
      const work = await SessionWork.join(scene)
      const thrownAt = performance.now()
      work.caller.channel.send({ command: 'throw' })
      await work.caller.expect({ report: 'error', code: 'work_failed' })
      await work.started()
      assert(performance.now() - thrownAt >= 250, 'failed work is repeated only after a backoff')
      await work.finish()
    },
  },

  'reopening session that is canceled': {
    needs: ['runInSession'],
    async play(scene) {
      const work = await SessionWork.join(scene)
      work.caller.channel.send({ command: 'stop' })
      await work.caller.next('stopped')
      await assertKeptWhileStopping(scene, work)
      await work.finish()
    },
  },

  'reopening session that is canceled after a loss': {
    needs: ['runInSession', 'hints'],
    async play(scene) {
      const work = await SessionWork.join(scene)
      await scene.operator.endSession(work.session, 'revoke')
      await work.caller.expectLoss('revoked')
      work.caller.channel.send({ command: 'stop' })
      await assertKeptWhileStopping(scene, work)
      await work.caller.finish()
      await scene.operator.untilFree(scene.lock)
    },
  },

  'reopening session whose client closes': {
    needs: ['runInSession', 'close'],
    async play(scene) {
      const work = await SessionWork.join(scene)
      work.caller.channel.send({ command: 'close' })
      await work.caller.expect({ report: 'stopped', code: 'closed' })
      await assertKeptWhileStopping(scene, work)
      await expectEndOfClosedWork(work)
      await work.caller.channel.closed()
      await work.assertClosed()
    },
  },

  'reopening session that the program closes': {
    needs: ['runInSession', 'sessions'],
    async play(scene) {
      const work = await SessionWork.join(scene, { session: 'work' })
      const { holder } = await scene.hold({ session: 'work', lock: `${scene.lock}/other` })
      await holder.finish()
      holder.channel.send({ command: 'closeSession' })
      await work.caller.next('stopped')
      await assertKeptWhileStopping(scene, work)
      await expectEndOfClosedWork(work)
      await holder.channel.closed()
      await work.assertClosed()
    },
  },

  'reopening session without permission': {
    needs: ['runInSession'],
    async play(scene) {
      // No other cell uses this TTL, so it identifies the sessions of the call.
      const ownTtlMs = longTtlMs - 1
      const { caller } = new SessionWork(scene, { member: true, lock: 'other/lock', ttlMs: ownTtlMs })
      const denial = await caller.channel.next()
      assert.deepEqual(denial, { ...denial, code: 'forbidden' })
      // Like a campaign, the call may either end, or report the denial and keep trying.
      if (denial.report === 'error') {
        caller.channel.send({ command: 'stop' })
        assert.equal((await caller.nextAfterErrors('settled')).code, null)
      }
      const hasNoSession = async (): Promise<boolean> =>
        (await scene.operator.sessions()).every((session) => session.ttlMs !== ownTtlMs)
      await until('the call has left no session open', hasNoSession, 200)
    },
  },

  'reopening session whose key arrives late': {
    needs: ['runInSession', 'keyFile'],
    async play(scene) {
      const { deployment } = scene
      const oldKey = await deployment.addKey()
      await deployment.revokeKey(oldKey)
      scene.writeKeyFile(oldKey)
      const work = new SessionWork(scene, { member: true })
      await work.caller.expect({ report: 'error', code: 'unauthenticated' })
      scene.writeKeyFile(deployment.clientKey)
      await work.startedAfterErrors()
      await work.finish()
    },
  },

  // These calls share one outage, because it has to last longer than a TTL.
  'reopening sessions in an outage': {
    needs: ['runInSession', 'endpoints'],
    failsNodes: true,
    async play(scene) {
      const { deployment, operator, lock } = scene
      const early = await SessionWork.join(scene, { ttlMs })
      const late = await SessionWork.join(scene, { ttlMs, lock: `${lock}/late` })
      const canceled = await SessionWork.join(scene, { ttlMs, lock: `${lock}/canceled` })
      const firstToken = early.token
      await deployment.loseQuorum()
      const newcomer = new SessionWork(scene, { member: true, lock: `${lock}/newcomer` })
      const canceledNewcomer = new SessionWork(scene, { member: true, lock: `${lock}/canceled newcomer` })
      for (const { caller } of [early, late, canceled]) await caller.expect({ report: 'stopped', code: 'lock_lost' })
      for (const { caller } of [early, canceled]) caller.channel.send({ command: 'return' })
      await reach(performance.now() + quietMs)

      // One of these calls is closing its lost session, and the other is opening its first.
      for (const { caller } of [canceled, canceledNewcomer]) caller.channel.send({ command: 'stop' })
      for (const { caller } of [canceled, canceledNewcomer])
        assert.equal((await caller.nextAfterErrors('settled')).code, null, 'a canceled call does not await the cluster')

      await deployment.recover()
      await early.startedAfterErrors()
      const end = await operator.endOf(lock, firstToken)
      assert(end === 'session_closed' || end === 'released', `the client has ended its old grant, but it is ${end}`)
      await newcomer.startedAfterErrors()
      await late.caller.expectHeld(false)
      await late.restart()
      for (const work of [early, late, newcomer]) await work.finish()
      assert.deepEqual(await operator.tokensOf(`${lock}/canceled newcomer`), [])
    },
  },
}

async function assertKeptWhileStopping({ operator, lock }: Scene, work: SessionWork): Promise<void> {
  await operator.heldForAnother(lock, quietMs)
  assert.deepEqual(await operator.tokensOf(lock), [work.token], 'the member lock stays held while the work stops')
  work.caller.assertNoReport('the call waits for its work')
}

/** Like `lead`, the call may succeed, or fail with the reason of its stop. */
async function expectEndOfClosedWork({ caller }: SessionWork): Promise<void> {
  caller.channel.send({ command: 'return' })
  const { code } = await caller.next('settled')
  assert(code === null || code === 'closed', `the call ended with ${code}`)
}
