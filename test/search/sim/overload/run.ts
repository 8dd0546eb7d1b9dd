// Runs one seed of the overload simulation, which checks L5: while bursts of calls run up to the documented limits, a
// bystander keeps its leases of 3 s, the leader keeps its leadership, and probes get a response.
import { assert } from '../../../../src/base/assert.ts'
import type { NodeId } from '../../../../src/base/ids.ts'
import { Keyring } from '../../../../src/testing/keyring.ts'
import { rethrowHarnessError } from '../../../support/harness-error.ts'
import { createRandom } from '../../../support/random.ts'
import { SlowCluster } from '../liveness/cluster.ts'
import { leaderOf } from '../liveness/run.ts'
import { drawBurst, sendBurst } from './bursts.ts'
import type { Burst, Sender } from './bursts.ts'
import { holdLeases, pollRedisKey, ttlMs } from './bystander.ts'
import type { Leases } from './bystander.ts'
import { chargeCpuTime } from './cpu-time.ts'
import { FrontEnds } from './front-ends.ts'

export interface Scenario {
  readonly nodes: number
  /** The CPU time for one lock of a command. An idle core of today needs 0.02 ms. */
  readonly unitMs: number
  readonly roundTripMs: number
  readonly writeMs: number
  /** Whether the bystander has its own identity, and has used up its connections. Default: no access control. */
  readonly bystander?: 'anonymous' | 'own identity' | 'at connection quota'
  /** The TTL of the bystander's Redis key. Default: that of its other leases. */
  readonly keyTtlMs?: number
  /** `ids` has the leader first. */
  readonly bursts: (ids: readonly NodeId[]) => readonly Burst[]
}

/** How many calls of the bursts ended with each error code, or with `ok`. */
export type Counts = Record<string, number>

const burstsMs = 20_000
/** The timeout of a Kubernetes probe, by default. */
const probeMs = 1000
/** These mean that the node blamed something other than the load, or that a burst is malformed. */
const forbiddenCodes = ['no_leader', 'outcome_unknown', 'internal', 'invalid_request', 'unauthenticated', 'forbidden']
const identities = { bystander: { hold: ['*'] }, burst: { operate: ['*'], administer: true } }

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
      rethrowHarnessError(error, `seed ${seed}`)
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
    bystander: createRandom(`bystander ${seed}`).pick(['anonymous', 'own identity', 'at connection quota'] as const),
    // An extension that reads its TTL needs two commits, and other renewals need one.
    keyTtlMs: 2 * ttlMs,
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
  const { nodes, bystander = 'anonymous', keyTtlMs = ttlMs } = scenario
  const keyring = bystander === 'anonymous' ? undefined : new Keyring(identities, () => 0)
  const accessKey = keyring?.keyOf('bystander')
  const frontEnds = new FrontEnds(keyring)
  const cluster = await SlowCluster.start({ nodes, seed, accessKey, serversOf: frontEnds.serversOf })
  try {
    const leader = leaderOf(cluster)
    const bursts = scenario.bursts([leader, ...cluster.ids.filter((id) => id !== leader)])
    for (const part of [{ leader, ...scenario }, ...bursts]) log(JSON.stringify(part))
    cluster.separate(cluster.ids, cluster.ids, scenario.roundTripMs)
    for (const id of cluster.ids) cluster.inject(id, { kind: 'disk', writeMs: scenario.writeMs })
    chargeCpuTime(cluster, scenario.unitMs)
    const redis = { port: frontEnds.openRedisPort(bursts[0]?.nodes[0] ?? leader), accessKey, keyTtlMs }
    const leases = await cluster.finish(holdLeases(cluster, redis))
    const pollReplies = await cluster.finish(pollRedisKey(cluster, redis))
    if (accessKey !== undefined && bystander === 'at connection quota') frontEnds.fillConnectionQuota(accessKey)
    const counts = await cluster.finish(play({ cluster, accessKey: keyring?.keyOf('burst') }, bursts, leases))
    // Without an identity of its own, the bystander's polls wait among the calls of the bursts.
    const expectedReply = bystander === 'anonymous' ? /^\$-1$|\(overloaded\)$/ : /^\$-1$/
    for (const reply of pollReplies)
      assert(expectedReply.test(reply), () => `a poll of the held Redis key got ${reply}`)
    return counts
  } finally {
    await cluster.stop()
  }
}

async function play(sender: Sender, bursts: readonly Burst[], leases: Leases): Promise<Counts> {
  const { cluster } = sender
  const { term } = cluster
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
  const sent = Promise.all(bursts.map((burst) => sendBurst(sender, burst, count)))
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
