// `npm run bench -- idle` measures the CPU time and wakeups of clusters that have no clients. All clusters run at once
// and are measured in the same intervals.
import { readdirSync, readFileSync } from 'node:fs'
import { seconds } from '../acquire-release.ts'
import { residentMemoryOf } from '../node-stats.ts'
import type { Collector } from '../report.ts'
import type { Settings } from '../settings.ts'
import { replicatedContenders, Running } from './contenders.ts'
import type { Contender, System } from './system.ts'

/** A new process compiles code and collects garbage for a while, so the first intervals are not measured. */
const settlingIntervals = 4

interface ThreadUsage {
  readonly cpuMs: number
  readonly wakeups: number
}

export async function measureIdle(settings: Settings, collector: Collector): Promise<void> {
  await using running = await Running.start(replicatedContenders(settings))
  for (const [contender, system] of running.systems) await lockOnce(contender, system)
  await seconds(settlingIntervals * settings.loadSeconds)
  for (let round = 0; round < settings.rounds; round++) {
    const results = [...running.systems].map(async ([{ name }, system]) => ({
      load: name,
      figures: await measure(system, settings.loadSeconds),
    }))
    collector.addRound(await Promise.all(results), { figure: 'CPU', baseline: 'etcd' })
  }
  // Check that the clusters still work, because a broken one might use the least CPU time.
  for (const [contender, system] of running.systems) await lockOnce(contender, system)
}

async function lockOnce({ modes: [mode] }: Contender, system: System): Promise<void> {
  await using connected = await system.connect(1, mode)
  for (const client of connected.clients) await client.pair(0)
}

async function measure({ pids }: System, forSeconds: number) {
  const before = usageByThread(pids)
  const began = performance.now()
  await seconds(forSeconds)
  const after = usageByThread(pids)
  const elapsedMs = performance.now() - began
  const increase = (field: keyof ThreadUsage): number =>
    [...after].reduce((sum, [thread, usage]) => sum + usage[field] - (before.get(thread)?.[field] ?? 0), 0)
  return {
    CPU: [(100 * increase('cpuMs')) / elapsedMs, '% of a core'],
    wakeups: [(1000 * increase('wakeups')) / elapsedMs, '/s'],
    'memory per node': [pids.reduce((sum, pid) => sum + residentMemoryOf(pid).nowMiB, 0) / pids.length, 'MiB'],
  } as const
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
