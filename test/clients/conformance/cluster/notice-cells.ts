// What holders and waiters gain from hints and notices, and that they lose nothing where the stream is unavailable.
import assert from 'node:assert/strict'
import type { ServerResponse } from 'node:http'
import { until } from '../../../support/processes/process-cluster.ts'
import { ttlMs } from '../cell.ts'
import type { Start } from '../protocol.ts'
import { Listener } from './listener.ts'
import type { ClusterCell, ClusterCells, Scene } from './scene.ts'

/** By this age of a grant, its client has opened the stream and sent the renewal that follows. */
const connectedMs = 4000
/** With the documented backoff, a client makes at most five requests in the 20 seconds of a lease. */
const noticeRequestsMax = 8

const eventStream = { 'content-type': 'text/event-stream' }
const missingRoute = { type: 'urn:holdfast:error:not_found', title: 'Not found', status: 404, code: 'not_found' }

export const noticeCells: ClusterCells = {
  'revoked holder': { needs: ['hints'], play: (scene) => endGrant(scene, 'revoke') },

  'broken holder': { needs: ['hints'], play: (scene) => endGrant(scene, 'break') },

  'revoked holder in a session': {
    needs: ['hints', 'sessions'],
    play: (scene) => endGrant(scene, 'revoke', { session: 'only' }),
  },

  'revoked holder of a multi-lock': {
    needs: ['hints', 'withLocks'],
    async play(scene) {
      const { operator, lock } = scene
      const holder = scene.start('withLocks', { locks: [`${lock}/other`, lock] })
      const { tokens = [] } = await holder.next('started')
      await operator.heldForAnother(lock, connectedMs)
      await operator.send('revoke', lock, { token: tokens[1] })
      await holder.expectLoss('revoked')
    },
  },

  'holder that is revoked before the stream opens': {
    needs: ['notices'],
    async play(scene) {
      const { holder, token } = await scene.hold()
      await scene.operator.send('revoke', scene.lock, { token })
      await holder.expectLoss('revoked')
    },
  },

  'holder that is revoked while its node is killed': {
    needs: ['notices'],
    failsNodes: true,
    async play(scene) {
      const { deployment, operator } = scene
      // The stream is at one of the nodes, and stays there until that one is killed.
      for (const node of deployment.nodes) {
        const { holder, token } = await scene.hold()
        await operator.heldForAnother(scene.lock, connectedMs)
        await scene.whileStopped(async () => {
          await deployment.fail(node, 'killed')
          await operator.send('revoke', scene.lock, { token })
        })
        await holder.expectLoss('revoked')
        await holder.finish('lock_lost')
        await deployment.recover()
      }
    },
  },

  'holder that is revoked after its key was replaced': {
    needs: ['notices', 'keyFile'],
    async play(scene) {
      const { deployment, operator, lock } = scene
      const oldKey = await deployment.addKey()
      scene.writeKeyFile(oldKey)
      const { holder, token } = await scene.hold()
      await operator.heldForAnother(lock, connectedMs)
      scene.writeKeyFile(deployment.clientKey)
      await deployment.revokeKey(oldKey)
      await holder.expectHeld()
      await operator.send('revoke', lock, { token })
      await holder.expectLoss('revoked')
    },
  },

  'key that is revoked under the notice stream': {
    needs: ['notices'],
    route: 'gateway',
    async play(scene) {
      const key = await scene.useOwnKey()
      const { holder } = await scene.hold()
      await until('the client has opened the stream', async () => scene.balancer.noticeRequests > 0)
      await scene.deployment.revokeKey(key)
      await scene.operator.heldForAnother(scene.lock, ttlMs)
      // The lock of a revoked key lasts until its deadline, and the key can still release it.
      await holder.expectHeld()
      await holder.finish()
      assertFewRequests(scene)
    },
  },

  'queued waiter at a frozen leader': {
    needs: ['endpoints'],
    failsNodes: true,
    async play(scene) {
      const { deployment, operator, lock } = scene
      // The first call tells the client which node is the leader.
      const other = await scene.hold({ lock: `${lock}/other` })
      const first = await operator.acquire(lock)
      const waiter = scene.start('withLock')
      await operator.untilQueued(lock)
      await operator.heldForAnother(lock, connectedMs)
      await deployment.fail(await deployment.leader(), 'frozen')
      await deployment.leader()
      await operator.send('release', lock, { token: first })
      const rival = operator.acquire(lock, { waitMs: 240_000 })
      const started = waiter.next('started')
      const winner = await Promise.race([started.then(() => 'client'), rival.then(() => 'rival')])
      assert.equal(winner, 'client', 'the waiter keeps its queue position')
      const { token } = await started
      // The former leader now handles the calls that it had received.
      await deployment.recover()
      assert.deepEqual(await operator.tokensOf(lock), [token])
      await waiter.finish()
      await operator.send('release', lock, { token: await rival })
      assert.deepEqual(await operator.tokensOf(lock), [], 'the client has left no second request behind')
      await other.holder.finish()
    },
  },

  'stream that the nodes lack': withoutStream((response) => {
    response.writeHead(404, { 'content-type': 'application/problem+json' }).end(JSON.stringify(missingRoute))
  }),

  'stream that a gateway blocks': withoutStream((response) => {
    response.writeHead(403, { 'content-type': 'text/html' }).end('<h1>Forbidden</h1>')
  }),

  'stream that a gateway cuts': withoutStream((response) => void response.destroy()),

  'stream that a gateway buffers': withoutStream(() => {}),

  'stream that a gateway buffers after its headers': withoutStream((response) => {
    response.writeHead(200, eventStream).flushHeaders()
  }),

  'notices that are wrong': {
    needs: ['notices'],
    route: 'gateway',
    async play(scene) {
      const { balancer, operator, lock } = scene
      const streams: ServerResponse[] = []
      balancer.interceptNotices = (response) => {
        streams.push(response.writeHead(200, eventStream))
        sendNotice(response, { type: 'leader', leader: scene.deployment.url })
      }
      const { holder, token } = await scene.hold()
      const stream = await until('the client has opened the stream', async () => streams.at(-1))
      sendNotice(stream, { type: 'of_a_later_release' })
      sendNotice(stream, { type: 'renew', tokens: [token], sessions: [] })
      sendNotice(stream, { type: 'leader', leader: null })
      await operator.heldForAnother(lock, connectedMs)
      await holder.expectHeld()
      await holder.finish()
    },
  },
}

/** Ends one of two grants of the client. Only a hint can tell its holder, and the other holder is not disturbed. */
async function endGrant(scene: Scene, verb: 'revoke' | 'break', options: Partial<Start> = {}): Promise<void> {
  const { operator, lock } = scene
  const other = await scene.hold({ ...options, lock: `${lock}/other` })
  const { holder, token } = await scene.hold(options)
  await operator.heldForAnother(lock, connectedMs)
  await operator.send(verb, lock, { token })
  await holder.expectLoss(verb === 'revoke' ? 'revoked' : 'broken')
  if (verb === 'revoke')
    assert.deepEqual(await operator.tokensOf(lock), [token], 'the lock is held while the work stops')
  await holder.finish('lock_lost')
  await operator.untilFree(lock)
  await other.holder.expectHeld()
  await other.holder.finish()
}

/** Without a stream, a holder relies on its regular renewals, and neither it nor a listener sees an error. */
function withoutStream(intercept: (response: ServerResponse) => void): ClusterCell {
  return {
    needs: ['listener'],
    route: 'gateway',
    async play(scene) {
      const { balancer, operator, lock } = scene
      balancer.interceptNotices = intercept
      const listener = await Listener.start(scene)
      const { holder, token } = await scene.hold({ ttlMs })
      await operator.heldForAnother(lock, ttlMs + 1000)
      await holder.expectHeld()
      assertFewRequests(scene)
      assert.equal(scene.adapter.log(), '', 'the client logs nothing')
      assert.equal(await listener.isReachable(), true)
      await operator.send('revoke', lock, { token })
      await holder.expectLoss('revoked')
      await holder.finish('lock_lost')
      await listener.heard('loss')
      assert.deepEqual(listener.kinds(), ['grant', 'loss'])
    },
  }
}

function assertFewRequests({ balancer: { noticeRequests } }: Scene): void {
  assert(noticeRequests <= noticeRequestsMax, `the client requested the stream ${noticeRequests} times`)
}

function sendNotice(
  response: ServerResponse,
  notice: { readonly type: string; readonly [field: string]: unknown },
): void {
  response.write(`event: ${notice.type}\ndata: ${JSON.stringify(notice)}\n\n`)
}
