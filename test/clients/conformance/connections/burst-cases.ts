// The cases that count the handshakes and connections of many concurrent calls of one client.
import assert from 'node:assert/strict'
import { randomUUID } from 'node:crypto'
import { until } from '../../../support/processes/process-cluster.ts'
import type { Channel } from '../adapter-process.ts'
import { longTtlMs } from './scene.ts'
import type { Scene } from './scene.ts'

/** Twice the initial limit of a lane. */
const handshakesMax = 8
/** A handshake no longer counts after a second. */
const replacementsPerSecond = 4

/** Starts the client, and makes each of its concurrent calls need a connection. */
async function holdWithoutUpgrade(scene: Scene, ttlMs = longTtlMs): Promise<void> {
  scene.gateway.forwardsUpgrades = false
  await scene.acquire({ ttlMs })
}

function startCalls(scene: Scene, count: number, lockOf: () => string): Promise<Channel[]> {
  return Promise.all(Array.from({ length: count }, () => scene.start({ lock: lockOf(), ttlMs: longTtlMs })))
}

async function acquireFreeLocks(scene: Scene, count: number): Promise<void> {
  for (const channel of await startCalls(scene, count, () => `${scene.lock}/${randomUUID()}`)) {
    const report = await channel.next()
    assert.equal(report.report, 'started', `a lock was not acquired: ${JSON.stringify(report)}`)
  }
}

export const burstCases = {
  async 'shares its connections in a burst, and starts few handshakes while they hang'(scene: Scene): Promise<void> {
    const { gateway } = scene
    await holdWithoutUpgrade(scene)
    // The client may reserve its first connections for renewals.
    const firstDelaysMs = [0, 0]
    gateway.handshakes.nextDelayMs = () => firstDelaysMs.shift() ?? Infinity
    gateway.responseDelayMs = 100
    const startedAt = performance.now()
    await acquireFreeLocks(scene, 40)
    for (const { at, inProgress } of gateway.handshakes.arrivals) {
      const allowed = handshakesMax + replacementsPerSecond * Math.floor((at - startedAt) / 1000)
      assert(inProgress <= allowed, `${inProgress} handshakes were in progress, but only ${allowed} are allowed`)
    }
  },
  async 'renews on a new connection ahead of a burst of slow handshakes'(scene: Scene): Promise<void> {
    const { handshakes } = scene.gateway
    await holdWithoutUpgrade(scene, 15_000)
    // Otherwise the renewal could use a connection that a waiter has freed.
    scene.gateway.ignores = (path) => path.endsWith('/acquire')
    handshakes.nextDelayMs = () => 1200
    await startCalls(scene, 200, () => scene.lock)
    await until('the waiters connect', async () => handshakes.arrivals.length > handshakesMax)
    await scene.renew()
  },
  async 'starts more handshakes for a burst of waiters at a distant node'(scene: Scene): Promise<void> {
    const { handshakes } = scene.gateway
    await holdWithoutUpgrade(scene)
    // An adapter may start its calls slowly, but they all reconnect at once.
    await startCalls(scene, 100, () => scene.lock)
    await until('the calls wait', async () => scene.gateway.openRequests >= 100)
    handshakes.nextDelayMs = () => 400
    scene.gateway.disconnect()
    await until('the limit has grown', async () => handshakes.arrivals.some((each) => each.inProgress > handshakesMax))
  },
  async 'keeps the connections of a burst when a response is late'(scene: Scene): Promise<void> {
    const { gateway } = scene
    await holdWithoutUpgrade(scene)
    gateway.responseDelayMs = 200
    await acquireFreeLocks(scene, 4)
    gateway.responseDelayMs = 3000
    await acquireFreeLocks(scene, 1)
    await until('all attempts have ended', async () => gateway.openRequests === 0)
    const closed = [...gateway.usedSockets].filter((socket) => socket.destroyed)
    assert.equal(closed.length, 0, `the client closed ${closed.length} working connections`)
  },
}
