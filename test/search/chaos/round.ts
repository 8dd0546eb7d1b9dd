// Runs one chaos round: starts a cluster and its clients, injects faults, and checks the result.
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { createRandom } from '../../support/random.ts'
import { freePort } from '../../support/processes/process-cluster.ts'
import type { ClusterNode } from '../../support/processes/process-cluster.ts'
import { clientFaults } from './client-faults.ts'
import { since } from './clients/records.ts'
import type { TimedRecord } from './clients/records.ts'
import { ClientProcesses } from './client-processes.ts'
import { FarSide } from './far-side.ts'
import type { Testbed, PeerNetwork } from './fault.ts'
import { injectFaults } from './injectors.ts'
import type { Injector } from './injectors.ts'
import { checkHistory } from './check-history.ts'
import { LeaderWatch } from './leader-watch.ts'
import { Member } from './member.ts'
import { NamespacedNetwork } from './namespaced-network.ts'
import { cuts } from './network-faults.ts'
import type { ClusterPlan } from './peer-network.ts'
import { fullDisk, processFaults } from './process-faults.ts'
import { ProxiedNetwork } from './proxied-network.ts'
import { statsOf, shortfallsIn } from './report/stats.ts'
import type { RoundStats } from './report/stats.ts'
import { checkRecovery, acquireLongLived } from './recovery.ts'
import { SmallDisk } from './small-disk.ts'
import { Timeline } from './timeline.ts'
import type { Span } from './timeline.ts'

export interface RoundPlan extends ClusterPlan {
  readonly seed: string
  readonly network: 'proxies' | 'namespaces'
  /** How long faults are injected. */
  readonly forMs: number
  /** Whether a small file system can be mounted and filled. */
  readonly canMount: boolean
}

export interface RoundResult {
  readonly plan: RoundPlan
  readonly lastedMs: number
  /** The lanes in `spans` that show faults. */
  readonly injectors: readonly string[]
  /** All times are milliseconds since the start. */
  readonly spans: readonly Span[]
  readonly records: readonly TimedRecord[]
  readonly stats: RoundStats
  /** Safety violations, or else shortfalls in activity; empty if the round passed. */
  readonly violations: readonly string[]
}

/** The data collected during a round. */
interface RoundLog {
  readonly timeline: Timeline
  readonly records: TimedRecord[]
  injectors: readonly Injector[]
}

export async function runRound(plan: RoundPlan): Promise<RoundResult> {
  mkdirSync(plan.directory)
  const notes: RoundLog = { timeline: new Timeline(), records: [], injectors: [] }
  const { timeline } = notes
  try {
    await executeRound(plan, notes)
  } catch (error) {
    // An error that follows a violation is probably its consequence, so it is not reported.
    if (timeline.violations.length === 0) timeline.breach(String(error))
  }
  const lastedMs = timeline.now
  const records = notes.records.map((each) => since(timeline.beganAt, each))
  const violations = [...timeline.violations, ...checkHistory(records)]
  const stats = statsIn(notes)
  // A violation ends the round early, so minimum activity is required only if there was none.
  return {
    ...{ plan, lastedMs, records, stats, spans: timeline.spans },
    injectors: notes.injectors.map(({ name }) => name),
    violations: violations.length > 0 ? violations : shortfallsIn(stats),
  }
}

/** Runs the round. Rejects on a liveness failure, and records safety violations in the timeline. */
async function executeRound(plan: RoundPlan, notes: RoundLog): Promise<void> {
  const { timeline, records } = notes
  const random = createRandom(plan.seed)
  await using network = await createNetwork(plan)
  const { nodes } = network
  await using farSide = await FarSide.of(nodes)
  const redisPorts = await Promise.all(nodes.map(redisPortsOf))
  const members = nodes.map(
    (node, at) =>
      new Member(node, { httpUrl: farSide.urls[at] ?? node.url, timeline, flags: redisPorts[at]?.flags ?? {} }),
  )
  using smallDisk = plan.canMount ? new SmallDisk(members) : null
  await using _ends = endOf(members)
  await Promise.race([Promise.all(members.map((member) => member.restart())), timeline.broken])
  const lasting = await acquireLongLived(nodes)
  await using watch = new LeaderWatch(nodes, timeline)
  const endpoints = { near: nodes.map(({ url }) => url), far: farSide.urls }
  await using clientProcesses = new ClientProcesses({
    endpoints,
    sentinels: redisPorts.map(({ sentinel }) => sentinel),
    directory: plan.directory,
    random: random.fork('clients'),
    records,
  })

  const anybody = random.fork('anybody')
  const leader = (): Member => members.find(({ id }) => id === watch.leader) ?? anybody.pick(members)
  const scene: Testbed = { members, network, farSide, clientProcesses, leader }
  notes.injectors = [
    { name: 'network', faults: [...cuts, ...network.faults] },
    { name: 'processes', faults: [...processFaults, ...(smallDisk === null ? [] : [fullDisk(smallDisk.member)])] },
    { name: 'clients', faults: clientFaults },
  ]
  const isEnough = (): boolean => shortfallsIn(statsIn(notes)).length === 0
  // Pauses scale with the round's length: short rounds still get every fault, and long ones have quiet periods.
  const { forMs } = plan
  const injection = { scene, timeline, random, pauseMs: forMs / 60, forMs, isEnough }
  const playing = Promise.all(notes.injectors.map((injector) => injectFaults(injector, injection)))
  try {
    await Promise.race([playing.then(() => checkRecovery(scene, { timeline, lasting })), timeline.broken])
  } catch (error) {
    // Save each member's view of the cluster for debugging, while the members are still running.
    const views = await Promise.all(nodes.map((node) => node.view()))
    writeFileSync(join(plan.directory, 'members.log'), views.map((view) => `${JSON.stringify(view)}\n`).join(''))
    throw error
  }
}

async function redisPortsOf({ place: { host = '127.0.0.1' } }: ClusterNode) {
  const redis = await freePort()
  const port = await freePort()
  const ports = { redis: `${host}:${redis}`, sentinel: `${host}:${port}` }
  // By default these ports are announced with the host of the HTTP address, which here is the far side's proxy.
  const flags = { ...ports, 'redis-advertise': ports.redis, 'sentinel-advertise': ports.sentinel }
  return { sentinel: { host, port }, flags }
}

function statsIn({ timeline, records, injectors }: RoundLog): RoundStats {
  const names = injectors.flatMap(({ faults }) => faults.map(({ name }) => name))
  return statsOf(records, timeline.spans, names)
}

export function createNetwork({ network, ...cluster }: ClusterPlan & Pick<RoundPlan, 'network'>): Promise<PeerNetwork> {
  return network === 'namespaces' ? NamespacedNetwork.create(cluster) : ProxiedNetwork.create(cluster)
}

function endOf(members: readonly Member[]): AsyncDisposable {
  return {
    [Symbol.asyncDispose]: async () => {
      await Promise.all(members.map((member) => member[Symbol.asyncDispose]()))
    },
  }
}
