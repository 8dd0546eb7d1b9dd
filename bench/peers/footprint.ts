// `npm run bench -- footprint` measures what a cluster costs apart from its load. First all clusters are empty and
// without clients, and their CPU time and wakeups are measured in the same intervals, as sums over all threads of the
// three nodes. Then each cluster is filled, with one request per lock, and every round restarts one of its followers.
import { readdirSync, readFileSync } from 'node:fs'
import { seconds } from '../acquire-release.ts'
import { residentMemoryOf } from '../node-stats.ts'
import type { Collector, Figures } from '../report.ts'
import type { Settings } from '../settings.ts'
import { inTurn, replicatedContenders, Running } from './contenders.ts'
import { poll } from './servers.ts'
import type { ReplicatedSystem, Session, System } from './system.ts'

export const idleWarmUpLoad = 'before idle CPU'

/** The pause before memory is read. It also keeps one restart from disturbing the next. */
const settlingSeconds = 2
const sessions = 250
/** Rates that every system exceeds. They only set the time after which a sample has failed. */
const leastLocksPerSecond = { filling: 500, loading: 5000 }

interface ThreadUsage {
  readonly cpuMs: number
  readonly wakeups: number
}

let lastLock = 0

export async function measureFootprint(settings: Settings, collector: Collector): Promise<void> {
  const { rounds, loadSeconds, locks } = settings
  await using running = await Running.start(replicatedContenders(settings))
  const clusters = [...running.systems].map(([{ name }, system]) => ({ name, system }))
  await warmUpIdle(settings, collector)
  for (let round = 0; round < rounds; round++) {
    const results = clusters.map(async ({ name, system }) => ({
      load: name,
      figures: await measureIdle(system, loadSeconds),
    }))
    collector.addRound(await Promise.all(results), { figure: 'idle CPU', baseline: 'etcd' })
  }
  const filled = []
  for (const cluster of clusters) {
    const progress = { held: 0 }
    const result = await collector.sample(cluster.name, locks / leastLocksPerSecond.filling, () =>
      fill(cluster.system, locks, progress),
    )
    if (result === null) continue
    collector.add(result.load, result.figures)
    filled.push(cluster)
  }
  for (let round = 0; round < rounds; round++) {
    const results = await inTurn(filled, round, ({ name, system }) =>
      collector.sample(name, locks / leastLocksPerSecond.loading, () => measureRestart(system)),
    )
    collector.addRound(results, { figure: 'restart', baseline: 'ZooKeeper' })
  }
}

/** A new process compiles code and collects garbage for minutes. Waits for that, and records the wait in the report. */
export async function warmUpIdle({ idleWarmUpSeconds }: Settings, collector: Collector): Promise<void> {
  console.log(`All clusters now run for ${idleWarmUpSeconds} s before their idle CPU is measured.`)
  await seconds(idleWarmUpSeconds)
  collector.add(idleWarmUpLoad, { 'warm-up': [idleWarmUpSeconds, 's'] })
}

export async function measureIdle({ pids }: System, forSeconds: number): Promise<Figures> {
  const before = usageByThread(pids)
  const began = performance.now()
  await seconds(forSeconds)
  const after = usageByThread(pids)
  const elapsedMs = performance.now() - began
  const increase = (field: keyof ThreadUsage): number =>
    [...after].reduce((sum, [thread, usage]) => sum + usage[field] - (before.get(thread)?.[field] ?? 0), 0)
  return {
    'idle CPU': [(100 * increase('cpuMs')) / elapsedMs, '% of a core'],
    wakeups: [(1000 * increase('wakeups')) / elapsedMs, '/s'],
    'memory when empty': [pids.reduce((sum, pid) => sum + residentMemoryOf(pid).nowMiB, 0) / pids.length, 'MiB'],
  }
}

/** After a failure, the next attempt continues from `progress`. */
export async function fill(system: ReplicatedSystem, locks: number, progress: { held: number }): Promise<Figures> {
  let unclaimed = locks - progress.held
  const fillSession = async (session: Session): Promise<void> => {
    for (; unclaimed-- > 0; progress.held++) await session.acquire(newLockName())
    session.disconnect()
  }
  await Promise.all((await system.openSessions(sessions)).map(fillSession)).finally(() => (unclaimed = 0))
  await seconds(settlingSeconds)
  return { 'memory when filled': [residentMemoryOf((await system.follower()).pid()).nowMiB, 'MiB'] }
}

/**
 * Measures the time from the start of the new process until a linearizable read there shows a lock as held. The lock is
 * acquired while the follower is down, so the follower must load its data, rejoin the cluster and catch up first.
 */
export async function measureRestart(system: ReplicatedSystem): Promise<Figures> {
  const follower = await system.follower()
  const opened = await system.openSessions(1)
  const lock = newLockName()
  await follower.stop()
  try {
    for (const session of opened) await session.acquire(lock).finally(() => session.disconnect())
  } finally {
    follower.start()
  }
  const began = performance.now()
  const isHeld = await poll('the restarted follower', () => follower.isHeld(lock))
  if (!isHeld) throw new Error(`a linearizable read at the restarted follower missed the lock ${lock}`)
  const restartSeconds = (performance.now() - began) / 1000
  await seconds(settlingSeconds)
  return { restart: [restartSeconds, 's'], 'memory after restart': [residentMemoryOf(follower.pid()).nowMiB, 'MiB'] }
}

function newLockName(): string {
  return `bench/held-${String(++lastLock).padStart(16, '0')}`
}

/**
 * Reads the scheduler's counters, which have a resolution of nanoseconds. The totals in /proc/PID/stat count in steps
 * of 10 ms, which is too coarse for an idle process. A wakeup follows each voluntary context switch.
 */
function usageByThread(pids: readonly number[]): ReadonlyMap<string, ThreadUsage> {
  const threads = pids.flatMap((pid) => readdirSync(`/proc/${pid}/task`).map((id) => `/proc/${pid}/task/${id}`))
  const usage = new Map<string, ThreadUsage>()
  for (const thread of threads) {
    try {
      const cpuMs = Number.parseInt(readFileSync(`${thread}/schedstat`, 'utf8'), 10) / 1e6
      const switches = /^voluntary_ctxt_switches:\s+(\d+)$/m.exec(readFileSync(`${thread}/status`, 'utf8'))?.[1]
      usage.set(thread, { cpuMs, wakeups: Number(switches) })
    } catch {
      // The thread has exited since it was listed.
    }
  }
  return usage
}
