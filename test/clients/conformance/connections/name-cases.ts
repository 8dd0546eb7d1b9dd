// The cases for a gateway that encodes a path again, so that the node acts on another lock, job or group.
import assert from 'node:assert/strict'
import { until } from '../../../support/processes/process-cluster.ts'
import type { EnvironmentStart } from '../protocol.ts'
import { longTtlMs } from './scene.ts'
import type { Scene } from './scene.ts'

interface LockList {
  readonly locks: readonly { readonly holders: readonly object[]; readonly queueLength: number }[]
}

// Its last run is due at once. A slow start could miss the run of a frequent schedule.
const schedule = { recipe: 'schedule', cron: '@yearly', catchUpMs: 400 * 86_400_000 } as const
const partitions = { recipe: 'partitions', count: 2 } as const

// The first slash stays as it is, or the node would deny the call.
const requestedName = (scene: Scene): string => `${scene.lock}/report`
const changedName = (scene: Scene): string => `${scene.lock}%2Freport`

async function reportsChangedName(scene: Scene, options: Partial<EnvironmentStart> = {}): Promise<void> {
  scene.gateway.forwardsUpgrades = false
  scene.gateway.rewrite = (path) => path.replace('%2Freport', '%252Freport')
  const channel = await scene.start({ lock: requestedName(scene), ttlMs: longTtlMs, ...options })
  const report = await channel.next()
  assert(report.report === 'settled' || report.report === 'error', `no error was reported: ${JSON.stringify(report)}`)
  for (const part of [requestedName(scene), changedName(scene), 'gateway|proxy', 'encod'])
    assert.match(report.message ?? '', new RegExp(part))
}

async function untilRequestsRemain(scene: Scene, count: number): Promise<void> {
  await until('the client has given back what it got', async () => {
    const { locks } = await scene.callNode<LockList>(`/v1/locks?prefix=${encodeURIComponent(scene.lock)}`)
    return locks.reduce((sum, lock) => sum + lock.holders.length + lock.queueLength, 0) === count
  })
}

export const nameCases = {
  async 'gives back a grant under a changed name'(scene: Scene): Promise<void> {
    await reportsChangedName(scene)
    await untilRequestsRemain(scene, 0)
  },
  async 'does not keep waiting under a changed name'(scene: Scene): Promise<void> {
    await scene.callNode(`/v1/locks/${encodeURIComponent(changedName(scene))}/acquire`, { ttlMs: longTtlMs })
    await reportsChangedName(scene)
    await untilRequestsRemain(scene, 1)
  },
  async 'runs no job under a changed name'(scene: Scene): Promise<void> {
    await reportsChangedName(scene, schedule)
    await untilRequestsRemain(scene, 0)
  },
  async 'runs no partition under a changed name'(scene: Scene): Promise<void> {
    await reportsChangedName(scene, partitions)
    await untilRequestsRemain(scene, 0)
  },
  async 'sees no changed name in reserved characters or other alphabets'(scene: Scene): Promise<void> {
    scene.gateway.forwardsUpgrades = false
    for (const options of [{ recipe: 'withLock' } as const, partitions, schedule])
      await scene.acquire({ lock: `${scene.lock}/${options.recipe}/a%2Fb +?#é e\u0301 счёт 🔒`, ...options })
  },
}
