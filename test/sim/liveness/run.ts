// Runs one seed of the liveness simulation, in which faults stay. It checks L1 to L4: if a healthy majority exists,
// clients get its speed within 15 s, and if the only majority is slow, the cluster is slow but works.
import { assert } from '../../../src/base/assert.ts'
import { asLockName, asToken } from '../../../src/base/ids.ts'
import { SharedServers } from '../calls/servers.ts'
import { createRandom } from '../../support/random.ts'
import { SlowCluster } from './cluster.ts'
import { drawScenario } from './scenario.ts'
import type { Scenario } from './scenario.ts'
import { drawWorkloads } from './workloads.ts'
import type { Bounds, Workload } from './workloads.ts'

const recoveryMs = 15_000
const healthyBounds: Bounds = { callMs: 100, noticeMs: 3000, ttlStretch: 1 }
const slowBounds: Bounds = { callMs: 10_000, noticeMs: 10_000, ttlStretch: 2 }

type Log = (line: string) => void

/** Runs `count` seeds and prints their failures. Returns whether all passed. */
export async function runLivenessSeeds(
  from: number,
  count: number,
  { quiet, log }: { quiet: boolean; log?: Log },
): Promise<boolean> {
  const servers = new SharedServers()
  const failed: number[] = []
  for (let seed = from; seed < from + count; seed++) {
    try {
      const { majority } = await runLivenessSeed(seed, servers, log)
      if (!quiet) console.log(`seed ${seed}: the majority is ${majority}`)
    } catch (error) {
      failed.push(seed)
      console.log(error instanceof Error ? error.message : error)
    }
  }
  await servers.close()
  console.log(`${count} seeds, ${failed.length} failed ${failed.join(' ')}`)
  return failed.length === 0
}

/** Rejects if a guarantee is violated. */
export async function runLivenessSeed(seed: number, servers: SharedServers, log?: Log): Promise<Scenario> {
  const random = createRandom(`liveness ${seed}`)
  const cluster = await SlowCluster.start({ nodes: random.pick([3, 3, 3, 5]), seed, servers })
  const scenario = drawScenario(random, cluster.ids, cluster.leader)
  const description = `${cluster.leader} led at first, ${JSON.stringify(scenario)}`
  log?.(description)
  if (log !== undefined) void logChanges(cluster, log)
  try {
    await cluster.finish(play(cluster, scenario, drawWorkloads(random)))
    return scenario
  } catch (cause) {
    const failure = `seed ${seed} at ${cluster.time.now() / 1000} s: ${String(cause)}`
    throw new Error(`${failure}\n  ${description}\n  npm run sim -- --liveness --seed ${seed}`, { cause })
  } finally {
    await cluster.stop()
  }
}

async function play(
  cluster: SlowCluster,
  { majority, core, passing, passingMs, lasting }: Scenario,
  workloads: readonly Workload[],
): Promise<void> {
  const checks = await Promise.all(workloads.map((start) => start(cluster)))
  await cluster.sleep(1000)
  const firstTerm = cluster.term
  const heals = passing.map(([id, fault]) => cluster.inject(id, fault))
  await cluster.sleep(passingMs)
  for (const heal of heals) heal()
  for (const [id, fault] of lasting) cluster.inject(id, fault)
  // A slow disk falls behind, and a narrow link fills up, only under load.
  const needsLoad = lasting.some(([, { kind }]) => kind === 'disk' || kind === 'bandwidth')
  if (majority === 'healthy' && needsLoad) void writeEntries(cluster, 600)
  await cluster.sleep(recoveryMs)

  const { term } = cluster
  assert(term > 0, 'L3: there is no leader')
  await Promise.all(checks.map((check) => check(majority === 'healthy' ? healthyBounds : slowBounds)))
  assert(cluster.term === (majority === 'uniform' ? firstTerm : term), 'L3: the leader changed')
  const unready = core.filter((id) => !cluster.ready.includes(id))
  assert(majority === 'healthy' || unready.length === 0, () => `the quorum needs ${unready.join()}, which is unready`)
}

/** Has the leader append small entries, bypassing HTTP, which would dominate the cost of a run. */
export async function writeEntries(cluster: SlowCluster, count: number): Promise<void> {
  const command = { kind: 'release', lock: asLockName('load'), token: asToken(1), session: null } as const
  for (let written = 0; written < count; written++) {
    const { leader } = cluster
    if (leader !== null) cluster.replicaOf(leader)?.call({ command, waitMs: 0, respond: () => true })
    await cluster.sleep(25)
  }
}

async function logChanges(cluster: SlowCluster, log: Log): Promise<void> {
  for (let last = ''; ; await cluster.sleep(50)) {
    const state = `leader ${cluster.leader} in term ${cluster.term}, ready: ${cluster.ready.join()}`
    if (state !== last) log(`${(cluster.time.now() / 1000).toFixed(2).padStart(7)} ${state}`)
    last = state
  }
}
