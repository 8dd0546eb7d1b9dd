// Runs one seed of the overload simulation, which checks L5: while bursts of calls run up to the documented limits, a
// bystander keeps its leases of 3 s, the leader keeps its leadership, and probes get a response.
import { once } from 'node:events'
import { assert } from '../../../src/base/assert.ts'
import type { NodeId } from '../../../src/base/ids.ts'
import { createRandom } from '../../support/random.ts'
import { SlowCluster } from '../liveness/cluster.ts'
import { leaderOf } from '../liveness/run.ts'
import { HeartbeatWorker } from '../workers/heartbeat-worker.ts'
import type { Work } from '../workers/heartbeat-worker.ts'
import { Link } from '../workers/link.ts'
import { drawBurst, sendBurst } from './bursts.ts'
import type { Burst } from './bursts.ts'
import { chargeCpuTime } from './cpu-time.ts'

export interface Scenario {
  readonly nodes: number
  /** The CPU time for one lock of a command. An idle core of today needs 0.02 ms. */
  readonly unitMs: number
  readonly roundTripMs: number
  readonly writeMs: number
  /** `ids` has the leader first. */
  readonly bursts: (ids: readonly NodeId[]) => readonly Burst[]
}

/** How many calls of the bursts ended with each error code, or with `ok`. */
export type Counts = Record<string, number>

const ttlMs = 3000
const burstsMs = 20_000
/** The timeout of a Kubernetes probe, by default. */
const probeMs = 1000
/** These mean that the node blamed something other than the load, or that a burst is malformed. */
const forbiddenCodes = ['no_leader', 'outcome_unknown', 'internal', 'invalid_request']

type Log = (line: string) => void

/** Runs `count` seeds and prints their failures. Returns whether all passed. */
export async function runOverloadSeeds(
  from: number,
  count: number,
  { quiet, log }: { quiet: boolean; log?: Log },
): Promise<boolean> {
  const failed: number[] = []
  for (let seed = from; seed < from + count; seed++) {
    try {
      const counts = await runOverloadSeed(seed, log)
      if (!quiet || log !== undefined) console.log(`seed ${seed}: ${JSON.stringify(counts)}`)
    } catch (error) {
      failed.push(seed)
      console.log(error instanceof Error ? error.message : error)
    }
  }
  console.log(`${count} seeds, ${failed.length} failed ${failed.join(' ')}`)
  return failed.length === 0
}

/** Rejects if the guarantee is violated. */
export async function runOverloadSeed(seed: number, log?: Log): Promise<Counts> {
  const random = createRandom(`overload ${seed}`)
  const scenario: Scenario = {
    nodes: random.chance(0.1) ? 5 : 3,
    unitMs: random.pick([0.02, 0.04]),
    ...random.pick([lan, lan, { ...lan, roundTripMs: 100 }, { ...lan, writeMs: 50 }]),
    bursts: (ids) => Array.from({ length: random.pick([1, 1, 2, 3]) }, () => drawBurst(random, ids)),
  }
  const description: string[] = []
  try {
    return await runScenario(scenario, seed, (line) => (description.push(line), log?.(line)))
  } catch (cause) {
    const lines = [`seed ${seed} failed: ${String(cause)}`, ...description, `npm run sim -- --overload --seed ${seed}`]
    throw new Error(lines.join('\n  '), { cause })
  }
}

export const lan = { roundTripMs: 0, writeMs: 0 }

export async function runScenario(scenario: Scenario, seed = 1, log: Log = () => {}): Promise<Counts> {
  const cluster = await SlowCluster.start({ nodes: scenario.nodes, seed })
  try {
    const leader = leaderOf(cluster)
    const bursts = scenario.bursts([leader, ...cluster.ids.filter((id) => id !== leader)])
    for (const part of [{ leader, ...scenario }, ...bursts]) log(JSON.stringify(part))
    cluster.separate(cluster.ids, cluster.ids, scenario.roundTripMs)
    for (const id of cluster.ids) cluster.inject(id, { kind: 'disk', writeMs: scenario.writeMs })
    chargeCpuTime(cluster, scenario.unitMs)
    return await cluster.finish(play(cluster, bursts))
  } finally {
    await cluster.stop()
  }
}

async function play(cluster: SlowCluster, bursts: readonly Burst[]): Promise<Counts> {
  const { term } = cluster
  const leases = await holdLeases(cluster)
  const counts: Counts = {}
  const state = { isOver: false, slowestProbeMs: 0 }
  const probes = cluster.ids.map(async (id) => {
    for (; !state.isOver; await cluster.sleep(500)) {
      const sentAt = cluster.time.now()
      await cluster.http(id, '/healthz')
      state.slowestProbeMs = Math.max(state.slowestProbeMs, cluster.time.now() - sentAt)
    }
  })
  const count = (code: string): void => void (counts[code] = (counts[code] ?? 0) + 1)
  const sent = Promise.all(bursts.map((burst) => sendBurst(cluster, burst, count)))
  const hasEnded = await Promise.race([sent.then(() => true), cluster.sleep(burstsMs).then(() => false)])
  await cluster.sleep(ttlMs)
  state.isOver = true
  await Promise.all(probes)
  const lost = Object.keys(leases).filter((name) => leases[name]?.aborted === true)
  assert(lost.length === 0, () => `L5: the bystander lost its ${lost.join(', ')}`)
  assert(cluster.term === term, 'L5: the leader lost its leadership')
  assert(hasEnded, () => `some calls got no response, and the others ${JSON.stringify(counts)}`)
  assert(state.slowestProbeMs < probeMs, () => `L5: a probe took ${state.slowestProbeMs} ms`)
  assert(!forbiddenCodes.some((code) => code in counts), () => `the calls ended with ${JSON.stringify(counts)}`)
  return counts
}

/** One client follows the leader, and the other rotates among the nodes, as it would behind a load balancer. */
async function holdLeases(cluster: SlowCluster): Promise<Readonly<Record<string, AbortSignal>>> {
  const [direct, balanced] = [cluster.client(), cluster.client({ followLeader: false })]
  const lead = (leads: (signal: AbortSignal) => void): void =>
    void direct.lead('elected', ({ signal }) => (leads(signal), once(signal, 'abort')), { ttlMs }).catch(() => {})
  const work = (works: (signal: AbortSignal) => void): void => {
    const run: Work = ({ signal }) => (works(signal), once(signal, 'abort'))
    void new HeartbeatWorker(cluster, new Link(cluster), { group: 'shards', count: 1, ttlMs, work: run })
  }
  return {
    lock: (await direct.acquire('held', { ttlMs })).signal,
    'balanced lock': (await balanced.acquire('held too', { ttlMs })).signal,
    session: (await (await direct.session({ ttlMs })).acquire('held in a session')).signal,
    leadership: await new Promise(lead),
    partition: await new Promise(work),
  }
}
