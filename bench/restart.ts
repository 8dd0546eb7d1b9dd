// `npm run bench -- restart --build DIR` compares how long builds take to restart a follower. One cluster is filled,
// and the builds take turns on the data directory of one follower, so they all load the same checkpoint and replay the
// same log. The first other build fills the cluster and runs the other two nodes. To see the noise, pass a copy of that
// build as well. A restart is timed as in peers/footprint.ts. With `--keep`, a later run reuses the filled cluster.
import { randomUUID } from 'node:crypto'
import { existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { defaultCheckpointLimits } from '../src/node/checkpoints/checkpoint-schedule.ts'
import { seconds } from './acquire-release.ts'
import { thisBuild } from './builds.ts'
import type { Build } from './builds.ts'
import { BenchCluster, cpuSecondsOf } from './cluster.ts'
import type { ClusterOptions, Node } from './cluster.ts'
import { Connection } from './connection.ts'
import { holdLocksQuickly, openSessions, until2xx } from './fill-table.ts'
import { metric, residentMemory } from './node-stats.ts'
import { inTurn } from './peers/contenders.ts'
import { poll } from './peers/servers.ts'
import { nodeAt } from './peers/system.ts'
import type { Collector, Figures } from './report.ts'
import type { Settings } from './settings.ts'

const sessions = 250
/** The locks that are acquired after the last checkpoint. On average, a node is halfway to its next one. */
const replayedLocks = defaultCheckpointLimits.records / 2
/** A rate that every build exceeds. It only sets the time after which a sample has failed. */
const leastLocksPerSecond = 5000
/** Lets the other nodes finish their work for the last restart. */
const settlingSeconds = 0.3

export async function measureRestarts(settings: Settings, collector: Collector): Promise<void> {
  const { builds, locks, rounds, keptDirectory } = settings
  const baseline = builds[1] ?? thisBuild
  const directory = keptDirectory ?? mkdtempSync(join(tmpdir(), 'holdfast-bench-'))
  const options = { build: baseline, directory }
  const checkpointed = Math.max(0, locks - replayedLocks)
  if (!existsSync(join(directory, 'n1'))) await fillCheckpoint(options, checkpointed)
  await using cluster = await BenchCluster.start(3, options)
  // Registered after the handlers that kill the nodes.
  if (keptDirectory === null) process.once('exit', () => rmSync(directory, { recursive: true, maxRetries: 5 }))
  await fillLog(cluster, { checkpointed, locks })
  const follower = nodeAt('follower', await cluster.leader(), cluster.nodes)
  for (let round = 0; round < rounds; round++) {
    const results = await inTurn(builds, round, (build) =>
      collector.sample(build.name, locks / leastLocksPerSecond, () => measureRestart(cluster, follower, build)),
    )
    collector.addRound(results, { figure: 'restart', baseline: baseline.name })
  }
}

/** Acquires `locks` locks in a new cluster, and ends it when they are in every node's checkpoint. */
async function fillCheckpoint(options: Partial<ClusterOptions>, locks: number): Promise<void> {
  await using cluster = await BenchCluster.start(3, { ...options, flags: ['--checkpoint-entries', '1'] })
  const leader = await cluster.leader()
  await holdLocksQuickly(leader, await openSessions([leader], sessions), { from: 0, to: locks })
  const filledAt = await metric(leader, 'holdfast_applied_index')
  for (const node of cluster.nodes) {
    while (!((await metric(node, 'holdfast_digest_index')) >= filledAt)) {
      // A node skips the requests for checkpoints that arrive while it makes one, so it may need another entry.
      await acquireNewLock(cluster)
      await seconds(settlingSeconds)
    }
  }
}

/** Acquires the locks after the checkpoint, unless a kept cluster has them. Each restart adds a lock for a while. */
async function fillLog(
  cluster: BenchCluster,
  { checkpointed, locks }: { checkpointed: number; locks: number },
): Promise<void> {
  const leader = await cluster.leader()
  const held = await metric(leader, 'holdfast_held')
  const isAbout = (count: number): boolean => Math.abs(held - count) < replayedLocks / 2
  if (isAbout(locks)) return
  if (!isAbout(checkpointed)) throw new Error(`the kept cluster has ${held} locks instead of ${locks}`)
  await holdLocksQuickly(leader, await openSessions([leader], sessions), {
    from: Math.max(held, checkpointed),
    to: locks,
  })
}

/** Returns the lock's path. */
async function acquireNewLock(cluster: BenchCluster): Promise<string> {
  const lock = `/v1/locks/${randomUUID()}`
  const connection = new Connection((await cluster.leader()).http)
  await until2xx(connection, `${lock}/acquire`, '{"ttlMs":600000}').finally(() => connection.close())
  return lock
}

async function measureRestart(cluster: BenchCluster, follower: Node, build: Build): Promise<Figures> {
  await cluster.end(follower, 'SIGTERM')
  const lock = await acquireNewLock(cluster)
  await seconds(settlingSeconds)
  cluster.restart(follower, build)
  const began = performance.now()
  const view = await poll('the restarted follower', () => read(follower, lock))
  const restartSeconds = (performance.now() - began) / 1000
  if (!view.includes('"token":')) throw new Error(`a linearizable read at the restarted follower missed ${lock}`)
  const { pid } = follower.process
  const mainThreadNs = Number.parseInt(readFileSync(`/proc/${pid}/schedstat`, 'utf8'), 10)
  return {
    restart: [restartSeconds, 's'],
    'CPU time, main thread': [mainThreadNs / 1e9, 's'],
    'CPU time, all threads': [cpuSecondsOf(pid), 's'],
    'resident memory, peak': [residentMemory(follower).peakMiB, 'MiB'],
  }
}

/** Returns null while the node cannot serve the read. */
async function read({ http }: Node, path: string): Promise<string | null> {
  const connection = new Connection(http)
  const { status, body } = await connection.get(path).finally(() => connection.close())
  return status === 200 ? body : null
}
