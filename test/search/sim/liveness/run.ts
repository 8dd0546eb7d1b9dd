// Runs one seed of the liveness simulation, in which faults stay. It checks L1 to L4: if a healthy majority exists,
// clients get its speed within 15 s, and if the only majority is slow, the cluster is slow but works. A slow leader must
// have handed over by then, and a healthy one must have stayed, also while an earlier fault came and went.
// The only exception is a transfer to a preferred leader, during which the same bounds apply to the clients.
import { assert } from '../../../../src/base/assert.ts'
import { asLockName, asToken } from '../../../../src/base/ids.ts'
import type { NodeId } from '../../../../src/base/ids.ts'
import { SharedServers } from '../calls/servers.ts'
import { rethrowHarnessError } from '../../../support/harness-error.ts'
import { createRandom } from '../../../support/random.ts'
import type { Random } from '../../../support/random.ts'
import { SlowCluster } from './cluster.ts'
import type { Fault } from './cluster.ts'
import { awaitTransfer, checkTransfers, drawPreferences, isStableSince, transfersOf } from './preferences.ts'
import { drawScenario } from './scenario.ts'
import type { Scenario } from './scenario.ts'
import { drawSetting, isRemote } from './setting.ts'
import type { Setting } from './setting.ts'
import { drawWorkloads } from './workloads.ts'
import type { Bounds } from './workloads.ts'

const recoveryMs = 15_000
/** The time between an earlier fault and the next, and between two faults of successive leaders that look like load (H93). */
const restMs = 10_000
const probationMs = 30_000
const slowBounds: Bounds = { callMs: 10_000, noticeMs: 10_000, ttlStretch: 2 }

type Log = (line: string) => void

interface Summary extends Pick<Scenario, 'majority'> {
  /** The number of transfers to preferred leaders. */
  readonly transfers: number
}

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
      const { majority, transfers } = await runLivenessSeed(seed, servers, log)
      if (!quiet) console.log(`seed ${seed}: the majority is ${majority}, transfers to preferred leaders: ${transfers}`)
    } catch (error) {
      rethrowHarnessError(error, `seed ${seed}`)
      failed.push(seed)
      console.log(error instanceof Error ? error.message : error)
    }
  }
  await servers.close()
  console.log(`${count} seeds, ${failed.length} failed ${failed.join(' ')}`)
  return failed.length === 0
}

/** Rejects if a guarantee is violated. */
export async function runLivenessSeed(seed: number, servers: SharedServers, log?: Log): Promise<Summary> {
  const random = createRandom(`liveness ${seed}`)
  const nodes = random.pick([3, 3, 3, 5])
  const backgroundShare = random.pick([0.01, 0.15])
  const preferences = drawPreferences(createRandom(`preferences ${seed}`), nodes)
  const overrides = preferences.lists.map((preferredLeaders) => ({ preferredLeaders }))
  const cluster = await SlowCluster.start({ nodes, backgroundShare, seed, servers, overrides })
  const description: string[] = []
  const describe = (what: object): void => {
    description.push(`${cluster.leader} leads, ${JSON.stringify(what)}`)
    log?.(description.at(-1) ?? '')
  }
  if (log !== undefined) void logChanges(cluster, log)
  try {
    const first = leaderOf(cluster)
    const setting = drawSetting(random, [first, ...cluster.ids.filter((id) => id !== first)])
    describe({ backgroundShare, ...setting, ...preferences })
    // A holder makes the leader write, so the other runs do without one and can be nearly idle.
    const lock = preferences.lists.flat().length > 0 ? await cluster.finish(cluster.client().acquire('held')) : null
    await cluster.finish(prepare(cluster, setting, preferences.calmMs))
    const scenario = drawScenario(random, {
      ids: cluster.ids,
      leader: cluster.leader,
      hasRegions: setting.regions.length > 1,
    })
    describe(scenario)
    await cluster.finish(play(cluster, setting, scenario, random))
    checkTransfers(cluster, preferences)
    assert(lock?.signal.aborted !== true, 'a holder lost its lock')
    return { majority: scenario.majority, transfers: transfersOf(cluster).length }
  } catch (cause) {
    const failure = `seed ${seed} at ${cluster.time.now() / 1000} s: ${String(cause)}`
    throw new Error([failure, ...description, `npm run sim -- --liveness --seed ${seed}`].join('\n  '), { cause })
  } finally {
    await cluster.stop()
  }
}

async function prepare(cluster: SlowCluster, setting: Setting, calmMs: number): Promise<void> {
  const { regions, roundTripsMs, load, earlier } = setting
  for (const [at, roundTripMs] of roundTripsMs.entries())
    cluster.separate(regions[at] ?? [], regions[(at + 1) % regions.length] ?? [], roundTripMs)
  if (load !== null) for (const id of cluster.ids) cluster.inject(id, load)
  await cluster.sleep(calmMs)
  if (earlier === null) return
  // While a lock is held, the leader writes twice a second.
  const lock = await cluster.client().acquire('earlier')
  await awaitTransfer(cluster)
  const term = cluster.term
  const leader = leaderOf(cluster)
  const heal = cluster.inject(earlier.node, earlier.fault)
  await cluster.sleep(earlier.forMs)
  heal()
  await cluster.sleep(restMs)
  await awaitTransfer(cluster)
  const isHealthy = (node: NodeId): boolean => earlier.node !== node || earlier.fault.kind === 'work'
  // A remote preferred leader can take over during the fault. Afterwards it is the slowest node, and hands over.
  const mustStay = (successor: NodeId): boolean => isHealthy(successor) && !isRemote(setting, successor)
  assert(
    !isHealthy(leader) || isStableSince(cluster, term, mustStay),
    'L4: a healthy leader lost its leadership to the earlier fault',
  )
  await lock.release()
}

async function play(cluster: SlowCluster, setting: Setting, scenario: Scenario, random: Random): Promise<void> {
  const { majority, core, passing, passingMs, lasting } = scenario
  const checks = await Promise.all(drawWorkloads(random).map((start) => start(cluster)))
  await awaitTransfer(cluster)
  const firstTerm = cluster.term
  const first = leaderOf(cluster)
  const faultsOf = (node: NodeId) => lasting.flatMap(([id, fault]) => (id === node ? [fault] : []))
  const isRepeated = firstTerm > 1 && lasting.some(([, { kind }]) => kind === setting.earlier?.fault.kind)
  await cluster.sleep(isRepeated ? probationMs : 1000)
  const heals = passing.map(([id, fault]) => cluster.inject(id, fault))
  await cluster.sleep(passingMs)
  for (const heal of heals) heal()
  for (const [id, fault] of lasting) cluster.inject(id, fault)
  // A slow disk falls behind, and a narrow link fills up, only under load.
  const needsLoad = lasting.some(([, { kind }]) => kind === 'disk' || kind === 'bandwidth')
  if (majority === 'healthy' && needsLoad) void writeEntries(cluster, 600)
  await cluster.sleep(recoveryMs)
  await awaitTransfer(cluster)

  const term = cluster.term
  const leader = leaderOf(cluster)
  const distanceMs = Math.max(0, ...setting.roundTripsMs)
  const isSlow = (node: NodeId): boolean =>
    majority === 'healthy' && faultsOf(node).some((fault) => isClearlySlow(fault, distanceMs))
  assert(!isSlow(leader), () => `L4: ${leader} is slow, and still leads`)
  // A leader whose links are about four times as slow as the others' may stay, and a read may wait for its round.
  const healthyBounds = { callMs: 100 + 10 * distanceMs, noticeMs: 3000, ttlStretch: 1 }
  await Promise.all(checks.map((check) => check(majority === 'healthy' ? healthyBounds : slowBounds)))
  await awaitTransfer(cluster)
  assert(isStableSince(cluster, term), 'L3: the leader changed')
  assert(!isSlow(leaderOf(cluster)), 'L4: a slow preferred leader has taken over')
  // A passing fault may not have healed by the time that the lasting ones begin, which can cost any leader its quorum.
  const isHealthy = (node: NodeId): boolean =>
    majority === 'uniform' || (faultsOf(node).length + passing.length === 0 && !isRemote(setting, node))
  assert(!isHealthy(first) || isStableSince(cluster, firstTerm, isHealthy), () => `L4: ${first} lost its leadership`)
  const unready = core.filter((id) => !cluster.ready.includes(id))
  assert(majority === 'healthy' || unready.length === 0, () => `the quorum needs ${unready.join()}, which is unready`)
}

function isClearlySlow(fault: Fault, distanceMs: number): boolean {
  if (fault.kind === 'latency') return fault.peers === undefined && fault.roundTripMs >= 5 * distanceMs
  return fault.kind === 'disk' || fault.kind === 'pauses'
}

export function leaderOf({ leader }: SlowCluster): NodeId {
  assert(leader !== null, 'L3: there is no leader')
  return leader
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
