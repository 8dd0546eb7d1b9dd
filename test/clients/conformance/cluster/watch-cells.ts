// A watch delivers every event once and in order, through failed nodes and replaced keys.
import assert from 'node:assert/strict'
import { randomUUID } from 'node:crypto'
import { once } from 'node:events'
import { request } from 'node:http'
import type { Duplex } from 'node:stream'
import { lockUrl } from '../../../support/processes/http-client.ts'
import type { EventReport, Report, Start } from '../protocol.ts'
import type { NodeFault } from './deployment.ts'
import { longTtlMs } from './operator.ts'
import type { Caller, ClusterCell, ClusterCells, Scene } from './scene.ts'

/** The fields of an event other than its ID. Those that are left out must be absent. */
type Expected = readonly [type: string, lock?: string, token?: number, endedBy?: string]

export const watchCells: ClusterCells = {
  'watch of a prefix': {
    needs: ['watch'],
    async play(scene) {
      const { operator } = scene
      const prefix = `${scene.lock}/a b&ü+/`
      const held = `${prefix}held`
      const token = await operator.acquire(held)
      await operator.enqueue(held)
      const watcher = scene.start('watch', { lock: prefix, prefix: true })
      await expectEvents(watcher, [['reset'], ['held', held, token], ['waiting', held], ['synced']])
      await acquireAndRelease(scene, scene.lock)
      await expectEvents(watcher, await acquireAndRelease(scene, `${prefix}new`))
      await stopWatch(watcher)
    },
  },

  "order of a lock's events": {
    needs: ['watch'],
    async play(scene) {
      const { operator, lock } = scene
      const watcher = await startWatch(scene)
      await acquireAndRelease(scene, `${lock}/other`)
      const first = await operator.acquire(lock)
      const waiter = await operator.enqueue(lock)
      await operator.send('proclaim', lock, { token: first, metadata: { value: 'new' } })
      await operator.send('release', lock, { token: first })
      const second = await waiter.token
      await operator.send('revoke', lock, { token: second })
      await operator.send('break', lock, { token: second })
      await expectEvents(watcher, [
        ['granted', lock, first],
        ['queued', lock],
        ['changed', lock, first],
        ['released', lock, first, 'released'],
        ['granted', lock, second],
        ['revoked', lock, second],
        ['broken', lock, second, 'broken'],
      ])
      await stopWatch(watcher)
    },
  },

  'order of the events of an unclaimed grant': {
    needs: ['watch'],
    async play(scene) {
      const { deployment, operator, lock } = scene
      const watcher = await startWatch(scene)
      const first = await operator.acquire(lock)
      const { session } = (await deployment.call('/v1/sessions', { body: { ttlMs: longTtlMs } })).body
      const acquire = { session, requestId: randomUUID(), waitMs: 240_000, pollMs: 240_000 }
      await abandonWhileGranted(scene, { acquire, release: { token: first } })
      await expectEvents(watcher, [
        ['granted', lock, first],
        ['queued', lock],
        ['released', lock, first, 'released'],
      ])
      const granted = await watcher.next('event')
      const token = granted.token ?? 0
      assert.equal(granted.type, 'granted')
      await expectEvents(watcher, [['expired', lock, token, 'unclaimed']])
      assert.equal(await operator.acquire(lock, { ...acquire, ttlMs: undefined }), token, 'the retry claims the grant')
      await operator.send('release', lock, { token })
      await expectEvents(watcher, [
        ['granted', lock, token],
        ['released', lock, token, 'released'],
      ])
    },
  },

  'order of the events of a waiter between two polls': {
    needs: ['watch'],
    async play(scene) {
      const { deployment, operator, lock } = scene
      const watcher = await startWatch(scene)
      const first = await operator.acquire(lock)
      const poll = { requestId: randomUUID(), ttlMs: longTtlMs, waitMs: 240_000, pollMs: 0 }
      assert.equal((await deployment.call(lockUrl('', lock, 'acquire'), { body: poll })).status, 202)
      await operator.send('release', lock, { token: first })
      const second = await operator.acquire(lock, poll)
      await expectEvents(watcher, [
        ['granted', lock, first],
        ['queued', lock],
        ['released', lock, first, 'released'],
        ['left', lock],
        ['granted', lock, second],
      ])
    },
  },

  'watch that resumes after an event': {
    needs: ['watch'],
    async play(scene) {
      const first = await startWatch(scene)
      const events = await acquireAndRelease(scene, scene.lock)
      const [granted] = await expectEvents(first, events)
      await stopWatch(first)
      const missed = await acquireAndRelease(scene, scene.lock)
      assert(typeof granted?.id === 'string', 'a change has an ID')
      const second = scene.start('watch', { after: granted.id })
      await expectEvents(second, [...events.slice(1), ...missed])
    },
  },

  'watch through a killed node': throughEachNode('killed'),

  'watch through a frozen node': throughEachNode('frozen'),

  'watch without permission': {
    needs: ['watch'],
    play: (scene) => scene.start('watch', { lock: 'other/lock' }).expect({ report: 'settled', code: 'forbidden' }),
  },

  'watch of a client that closes': {
    needs: ['watch', 'close'],
    async play(scene) {
      const watcher = await startWatch(scene)
      watcher.channel.send({ command: 'close' })
      const { code } = await watcher.next('settled')
      assert(code === null || code === 'closed', `the watch ended with ${code}`)
      await watcher.channel.closed()
    },
  },

  'key that is revoked under a watch': {
    needs: ['watch'],
    async play(scene) {
      const key = await scene.useOwnKey()
      const watcher = await startWatch(scene)
      await scene.deployment.revokeKey(key)
      await expectEnd(watcher, 'unauthenticated')
    },
  },

  'key file that is replaced under a watch': {
    needs: ['watch', 'keyFile'],
    async play(scene) {
      const { deployment, operator, lock } = scene
      const oldKey = await deployment.addKey()
      scene.writeKeyFile(oldKey)
      const watcher = await startWatch(scene)
      await deployment.revokeKey(oldKey)
      const token = await operator.acquire(lock)
      // Meanwhile the client reconnects with the revoked key.
      await operator.heldForAnother(lock, 5000)
      scene.writeKeyFile(deployment.clientKey)
      await expectEvents(watcher, [['granted', lock, token]])
      await stopWatch(watcher)
    },
  },
}

/** Starts a watch of locks that are free. */
async function startWatch(scene: Scene, options: Partial<Start> = {}): Promise<Caller> {
  const watcher = scene.start('watch', options)
  await expectEvents(watcher, [['reset'], ['synced']])
  return watcher
}

async function expectEvents(watcher: Caller, events: readonly Expected[]): Promise<EventReport[]> {
  const reports: EventReport[] = []
  for (const [type, lock = null, token = null, endedBy = null] of events) {
    const report = type === 'synced' ? await watcher.channel.next() : await nextOtherThanSynced(watcher)
    assert(report.report === 'event', `expected the event ${type}, but got ${JSON.stringify(report)}`)
    const actual = [report.type, report.lock ?? null, report.token ?? null, report.endedBy ?? null]
    assert.deepEqual(actual, [type, lock, token, endedBy])
    reports.push(report)
  }
  return reports
}

/** Ends a watch, which must have no further change to report. */
async function stopWatch(watcher: Caller): Promise<void> {
  watcher.channel.send({ command: 'stop' })
  await expectEnd(watcher, null)
}

async function expectEnd(watcher: Caller, code: string | null): Promise<void> {
  const report = await nextOtherThanSynced(watcher)
  assert.deepEqual(report, { ...report, report: 'settled', code })
}

/** A node also sends `synced` whenever a resumed stream has caught up. */
async function nextOtherThanSynced(watcher: Caller): Promise<Report> {
  for (;;) {
    const report = await watcher.channel.next()
    if (report.report !== 'event' || report.type !== 'synced') return report
  }
}

/** Returns the events that it causes. */
async function acquireAndRelease({ operator }: Scene, lock: string): Promise<Expected[]> {
  const token = await operator.acquire(lock)
  await operator.send('release', lock, { token })
  return [
    ['granted', lock, token],
    ['released', lock, token, 'released'],
  ]
}

/** The watch stays at its node until that one fails, so failing each node in turn hits it at least once. */
function throughEachNode(fault: NodeFault): ClusterCell {
  return {
    needs: ['watch', 'endpoints'],
    failsNodes: true,
    async play(scene) {
      const { deployment, lock } = scene
      const watcher = await startWatch(scene, { prefix: true })
      for (const node of deployment.nodes) {
        const missed = await scene.whileStopped(async () => {
          await deployment.fail(node, fault)
          await deployment.leader()
          return [...(await acquireAndRelease(scene, `${lock}/a`)), ...(await acquireAndRelease(scene, `${lock}/b`))]
        })
        await expectEvents(watcher, missed)
        await deployment.recover()
        // A restarted node has only the events since its start, so the cursor must move past that.
        await expectEvents(watcher, await acquireAndRelease(scene, lock))
      }
      await stopWatch(watcher)
    },
  }
}

/**
 * Queues a request, and abandons its call while the lock is being granted to it. The release and the cancellation are
 * one write to a multiplexed connection, so the node sees both before it applies the release.
 */
async function abandonWhileGranted(scene: Scene, bodies: Record<'acquire' | 'release', object>): Promise<void> {
  const { deployment, operator, lock } = scene
  const headers = {
    authorization: `Bearer ${deployment.operatorKey}`,
    connection: 'Upgrade',
    upgrade: 'holdfast-calls',
  }
  const opening = request(`${(await deployment.leader()).url}/v1/calls`, { headers, agent: false }).end()
  const [, socket] = (await once(opening, 'upgrade')) as [unknown, Duplex]
  socket.on('error', () => {}).resume()
  const lineOf = (id: number, verb: keyof typeof bodies): string =>
    `${JSON.stringify({ id, method: 'POST', path: lockUrl('', lock, verb), body: bodies[verb] })}\n`
  socket.write(lineOf(1, 'acquire'))
  await operator.untilQueued(lock)
  socket.end(`${lineOf(2, 'release')}${JSON.stringify({ cancel: 1 })}\n`)
}
