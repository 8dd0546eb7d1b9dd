// `npm run bench -- million`: measures the cost of a million held locks, and the effect of checkpoints and snapshots on
// clients. Select a part with --only. `held` fills a cluster and measures memory, pauses, restarts and a snapshot
// transfer. `member` adds a member to a full cluster. `cost` compares clusters with and without checkpoints.
//
// Resident memory includes garbage: it is read before a full collection, and the heap bytes per lock after one. A
// million locks need a large enough memory limit (docs/reference/limits.md).
import { measureAddedMember } from './added-member.ts'
import { BenchCluster } from './cluster.ts'
import { measureCheckpointCost } from './checkpoint-cost.ts'
import { holdLocks, holdLocksQuickly, openSessions } from './fill-table.ts'
import { addPauses, diskMiB, metric, probe, resetPauses, residentMemory } from './node-stats.ts'
import { measurePairs, seconds } from './acquire-release.ts'
import { measureReplacedDisk } from './replaced-disk.ts'
import type { Collector } from './report.ts'

const pairsLoad = { clients: 64, warmUpSeconds: 1 }

export interface MillionOptions {
  readonly locks: number
  readonly sessions: number
  /** For `cost`: how long each of the two loads lasts, and how often it is repeated. */
  readonly loadSeconds: number
  readonly rounds: number
  readonly isWanted: (part: string) => boolean
}

export async function measureMillion(options: MillionOptions, collector: Collector): Promise<void> {
  if (options.isWanted('held')) await measureHeld(options, collector)
  if (options.isWanted('member')) await measureMember(options, collector)
  if (options.isWanted('cost')) await measureCheckpointCost(options, collector)
}

async function measureHeld({ locks, sessions, loadSeconds }: MillionOptions, collector: Collector): Promise<void> {
  await using cluster = await BenchCluster.start(3, { isProbed: true })
  const opened = await openSessions(cluster.nodes, sessions)
  const before = await memoryOf(cluster)
  let held = 0
  for (const size of sizesUpTo(locks)) {
    await resetPauses(cluster)
    const began = performance.now()
    await holdLocks(cluster.nodes, opened, { from: held, to: size })
    console.log(`${size} locks held; ${((size - held) / (performance.now() - began)).toFixed(1)} a millisecond`)
    held = size
    await addPauses(cluster, collector, `while ${size} locks are taken`)
    const after = await memoryOf(cluster)
    for (const [number, node] of cluster.nodes.entries()) {
      const now = after[number]
      const then = before[number]
      if (now === undefined || then === undefined) continue
      collector.add(`${size} locks held in ${sessions} sessions, per node`, {
        'resident memory': [now.resident.nowMiB, 'MiB'],
        'resident memory, peak': [now.resident.peakMiB, 'MiB'],
        'resident bytes per lock': [((now.resident.nowMiB - then.resident.nowMiB) * 2 ** 20) / size, 'B'],
        'bytes of the heap per lock': [(now.heapBytes - then.heapBytes) / size, 'B'],
        'data folder': [await diskMiB(node), 'MiB'],
      })
    }
  }
  await measurePauses(cluster, loadSeconds, collector, `with ${locks} held`)
  await measureRestarts(cluster, collector)
  await measureReplacedDisk(cluster, collector)
}

async function measureMember({ locks, sessions }: MillionOptions, collector: Collector): Promise<void> {
  await using cluster = await BenchCluster.start(3)
  await holdLocksQuickly(await cluster.leader(), await openSessions(cluster.nodes, sessions), { from: 0, to: locks })
  await measureAddedMember(cluster, collector)
}

/** Powers of ten from 10^4 up to the requested number, and that number. */
function sizesUpTo(locks: number): readonly number[] {
  return [...[10_000, 100_000].filter((size) => size < locks), locks]
}

async function memoryOf({ nodes }: BenchCluster) {
  return Promise.all(
    nodes.map(async (node) => {
      // Read the resident size first, because measuring the heap forces a garbage collection.
      const resident = residentMemory(node)
      const { heapBytes } = await probe(node, 'memory')
      return { resident, heapBytes: heapBytes ?? NaN }
    }),
  )
}

/** Measures event loop pauses under full load on the filled table, for long enough to include checkpoints. */
async function measurePauses(
  cluster: BenchCluster,
  forSeconds: number,
  collector: Collector,
  where: string,
): Promise<void> {
  // Warm up, and let the heap settle after the forced collection.
  await measurePairs(cluster, { ...pairsLoad, nodes: cluster.nodes, seconds: 5 })
  const [first] = cluster.nodes
  const made = async (): Promise<number> => (first === undefined ? NaN : metric(first, 'holdfast_checkpoints_total'))
  const madeBefore = await made()
  await resetPauses(cluster)
  const result = await measurePairs(cluster, { ...pairsLoad, nodes: cluster.nodes, seconds: forSeconds })
  await addPauses(cluster, collector, `C = 64 ${where}`)
  collector.add(`pairs, C = 64, ${where}`, {
    pairs: [result.pairsPerSecond, '/s'],
    'pair, p99': [result.p99Ms, 'ms'],
    'checkpoints in that time': [(await made()) - madeBefore, ''],
  })
}

async function measureRestarts(cluster: BenchCluster, collector: Collector): Promise<void> {
  for (const signal of ['SIGTERM', 'SIGKILL'] as const) {
    const leader = await cluster.leader()
    const follower = cluster.nodes.find((node) => node !== leader) ?? leader
    for (const [who, node] of [
      ['a follower', follower],
      ['the leader', leader],
    ] as const) {
      await cluster.end(node, signal)
      const began = performance.now()
      cluster.restart(node)
      await cluster.ready(node)
      const readyMs = performance.now() - began
      console.log(`${who} is ready ${readyMs.toFixed(0)} ms after it was started again (${signal})`)
      collector.add(`restart after ${signal}, the others running`, { [`${who}, to ready`]: [readyMs / 1000, 's'] })
      await seconds(3)
    }
  }
}
