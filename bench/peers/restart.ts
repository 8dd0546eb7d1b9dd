// `npm run bench -- restart` measures how soon a restarted follower serves clients again, and its memory. Each cluster
// is filled once. In every round, one follower of each cluster is restarted in turn.
import { seconds } from '../acquire-release.ts'
import { residentMemoryOf } from '../node-stats.ts'
import type { Collector } from '../report.ts'
import type { Settings } from '../settings.ts'
import { replicatedContenders, Running } from './contenders.ts'
import { poll } from './servers.ts'
import type { Follower, ReplicatedSystem, Session } from './system.ts'

const sessions = 250
/** The pause between a restart and the reading of memory. It also keeps one restart from disturbing the next. */
const settlingSeconds = 2

export async function measureRestart(settings: Settings, collector: Collector): Promise<void> {
  await using running = await Running.start(replicatedContenders(settings))
  const clusters = []
  for (const [{ name }, system] of running.systems) {
    await fill(system, settings.locks)
    await seconds(settlingSeconds)
    const follower = await system.follower()
    clusters.push({ name, system, follower, filledMiB: residentMemoryOf(follower.pid()).nowMiB })
  }
  for (let round = 0; round < settings.rounds; round++) {
    const results = []
    for (const { name, system, follower, filledMiB } of clusters) {
      const readySeconds = await restart(system, follower, lockName(settings.locks + round))
      await seconds(settlingSeconds)
      const figures = {
        'restart to ready': [readySeconds, 's'],
        'memory after filling': [filledMiB, 'MiB'],
        'memory after a restart': [residentMemoryOf(follower.pid()).nowMiB, 'MiB'],
      } as const
      results.push({ load: name, figures })
    }
    collector.addRound(results, { figure: 'restart to ready', baseline: 'ZooKeeper' })
  }
}

async function fill(system: ReplicatedSystem, locks: number): Promise<void> {
  let next = 0
  const fillSession = async (session: Session): Promise<void> => {
    while (next < locks) await session.acquire(lockName(next++))
    session.disconnect()
  }
  await Promise.all((await system.openSessions(sessions)).map(fillSession))
}

/**
 * Returns the seconds from the start of the new process until it shows `lock` as held. The lock is acquired while the
 * follower is down, so the follower must load its data, rejoin the cluster and catch up before it can respond.
 */
async function restart(system: ReplicatedSystem, follower: Follower, lock: string): Promise<number> {
  const opened = await system.openSessions(1)
  await follower.stop()
  for (const session of opened) {
    await session.acquire(lock)
    session.disconnect()
  }
  const began = performance.now()
  follower.start()
  const isHeld = await poll('the restarted follower', () => follower.isHeld(lock))
  if (!isHeld) throw new Error(`a linearizable read at the restarted follower missed the lock ${lock}`)
  return (performance.now() - began) / 1000
}

function lockName(index: number): string {
  return `bench/held-${String(index).padStart(16, '0')}`
}
