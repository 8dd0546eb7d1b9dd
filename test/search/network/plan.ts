// Draws what a seed does: the events of one cluster, and the histories of the processes that use it side by side.
// All times are milliseconds since the start of the seed, and a node is its index.
import { createRandom, shuffled } from '../../support/random.ts'
import type { Random } from '../../support/random.ts'

export const clientNames = ['node', 'python', 'asyncio', 'go', 'java', 'cli'] as const
export type ClientName = (typeof clientNames)[number]

export const nodes = [0, 1, 2] as const
export type NodeIndex = (typeof nodes)[number]

/** README.md describes each fault. */
export const faults = ['refusing', 'resetting', 'shut down', 'unplugged', 'silent', 'slow'] as const
export type Fault = (typeof faults)[number]

/** How one node looks to one process. */
export type EndpointState =
  | { readonly kind: 'healthy' | Exclude<Fault, 'slow'> }
  | { readonly kind: 'slow'; readonly roundTripMs: number }

export interface Outage {
  readonly kind: 'restart' | 'crash' | 'freeze'
  readonly node: NodeIndex
  readonly atMs: number
  readonly downMs: number
  /** The leadership is transferred to this node beforehand, so that the seed decides whether the outage hits the leader. */
  readonly leader: NodeIndex
  readonly transferAtMs: number
}

/** Concurrent calls, each for a lock of its own. All release their locks together. */
export interface Burst {
  readonly kind: 'burst'
  readonly atMs: number
  readonly size: number
  readonly holdMs: number
}

/** An acquire of a lock that a rival releases after `waitMs`. */
export interface Wait {
  readonly kind: 'wait'
  readonly atMs: number
  readonly waitMs: number
}

/** One call after another, each after all connections were closed. This shows a leak that a burst would hide. */
export interface Churn {
  readonly kind: 'churn'
  readonly atMs: number
  readonly untilMs: number
}

export type Calls = Burst | Wait | Churn

/** A period in which the network does not change. */
export interface Phase {
  readonly fromMs: number
  readonly untilMs: number
  readonly endpoints: readonly EndpointState[]
  readonly calls: readonly Calls[]
}

export interface History {
  readonly name: string
  readonly client: ClientName
  readonly ttlMs: number
  /** Whether all locks of the process are in one session. */
  readonly usesSession: boolean
  readonly phases: readonly Phase[]
}

export interface Plan {
  readonly outages: readonly Outage[]
  readonly histories: readonly History[]
}

/** A node must be ready again this long after its outage began. Until then, no history relies on it. */
export const outageMaxMs = 14_000
/** With `outageMaxMs`, this ensures that no phase overlaps more than two outages, which leaves one node to rely on. */
const outagePeriodMs = 30_000
/** These processes need less than one core on average, which leaves two cores enough room for their bursts. */
const historiesPerClient = 6
/** The histories start one after another, because the first call of a process can take a second of CPU time. */
const staggerMs = 800

export function drawPlan(seed: number): Plan {
  const random = createRandom(seed)
  const outages = drawOutages(random.fork('outages'))
  const histories = clientNames.flatMap((client, clientIndex) =>
    Array.from({ length: historiesPerClient }, (_, index) => {
      const name = `${client}-${index + 1}`
      const startMs = (index * clientNames.length + clientIndex) * staggerMs
      // Each call of the CLI is a process, which cannot leak anything for long.
      const hasChurn = client !== 'cli' && index === 0
      const usesSession = client !== 'cli' && index % 2 === 1
      return { ...drawHistory(random.fork(name), { name, client, startMs, hasChurn, outages }), usesSession }
    }),
  )
  return { outages, histories }
}

function drawOutages(random: Random): readonly Outage[] {
  const kinds = [
    { kind: 'restart', hitsLeader: true },
    { kind: 'crash', hitsLeader: true },
    { kind: 'freeze', hitsLeader: true },
    { kind: random.pick(['restart', 'crash', 'freeze'] as const), hitsLeader: false },
  ] as const
  return shuffled(kinds, random).map(({ kind, hitsLeader }, index) => {
    const node = random.pick(nodes)
    const leader = hitsLeader ? node : random.pick(nodes.filter((other) => other !== node))
    const transferAtMs = index * outagePeriodMs + 2000
    const atMs = transferAtMs + random.whole(8000, 14_000)
    return { kind, node, atMs, downMs: random.whole(2000, 6000), leader, transferAtMs }
  })
}

interface Setting {
  readonly name: string
  readonly client: ClientName
  readonly startMs: number
  readonly hasChurn: boolean
  readonly outages: readonly Outage[]
}

function drawHistory(
  random: Random,
  { name, client, startMs, hasChurn, outages }: Setting,
): Omit<History, 'usesSession'> {
  const ttlMs = hasChurn ? 10_000 : random.pick([10_000, 10_000, 30_000])
  // After its churn, a history must outlast the time for which a client may keep closed connections.
  const phaseCount = (ttlMs === 10_000 ? 7 : 3) + (hasChurn ? 1 : 0)
  // Each call of the CLI is a process.
  const burstMax = client === 'cli' ? 2 : random.pick([2, 16, 32, 32])
  const waitingPhase = random.whole(1, phaseCount - 2)
  const phases: Phase[] = []
  let fromMs = startMs
  for (let index = 0; index < phaseCount; index++) {
    // A phase outlasts the TTL. If the reachable node changed faster, it could evade any client.
    const untilMs = fromMs + ttlMs + random.whole(4000, 7000)
    // The last phase lasts until all calls have ended.
    const reliable = nodesWithoutOutage(outages, { fromMs, untilMs: index === phaseCount - 1 ? Infinity : untilMs })
    // The process probably uses a node that was healthy so far, so it must fail over more often if those are avoided.
    const recovering = reliable.filter((node) => phases.at(-1)?.endpoints[node]?.kind !== 'healthy')
    const reachable = random.pick(recovering.length > 0 && random.chance(0.7) ? recovering : reliable)
    const endpoints = nodes.map((node): EndpointState => (node === reachable ? { kind: 'healthy' } : drawState(random)))
    // A burst would raise the limit on descriptors above what the churn can leak.
    const calls: Calls[] = hasChurn ? [] : drawBursts(random, { fromMs, untilMs, ttlMs, burstMax })
    if (index === waitingPhase) {
      calls.push({ kind: 'wait', atMs: random.whole(fromMs, untilMs), waitMs: random.whole(5000, 30_000) })
    }
    phases.push(hasChurn && index === 0 ? churnPhase(fromMs, untilMs) : { fromMs, untilMs, endpoints, calls })
    fromMs = untilMs
  }
  return { name, client, ttlMs, phases }
}

function churnPhase(fromMs: number, untilMs: number): Phase {
  const churn: Churn = { kind: 'churn', atMs: fromMs, untilMs: untilMs - 2000 }
  return { fromMs, untilMs, endpoints: nodes.map(() => ({ kind: 'healthy' })), calls: [churn] }
}

function nodesWithoutOutage(outages: readonly Outage[], period: Pick<Phase, 'fromMs' | 'untilMs'>): NodeIndex[] {
  const overlapping = outages.filter(({ atMs }) => atMs < period.untilMs && atMs + outageMaxMs > period.fromMs)
  return nodes.filter((node) => overlapping.every((outage) => outage.node !== node))
}

function drawState(random: Random): EndpointState {
  const kind = random.pick(['healthy', ...faults] as const)
  return kind === 'slow' ? { kind, roundTripMs: random.pick([200, 600, 1500, 3000, 6000]) } : { kind }
}

interface BurstLimits extends Pick<Phase, 'fromMs' | 'untilMs'> {
  readonly ttlMs: number
  readonly burstMax: number
}

/** A phase without a burst is an idle period, in which the process only renews. */
function drawBursts(random: Random, { fromMs, untilMs, ttlMs, burstMax }: BurstLimits): Burst[] {
  // The changes of the network are the most interesting moments.
  const moments = [fromMs + random.whole(0, 1000), random.whole(fromMs, untilMs), untilMs - random.whole(1, 2000)]
  return moments
    .filter(() => random.chance(0.25))
    .map((atMs) => ({
      kind: 'burst',
      atMs,
      size: random.pick([1, burstMax / 2, burstMax, burstMax]),
      // After half the TTL, all locks of the burst have been renewed together.
      holdMs: random.pick([0, 300, 300, ttlMs / 2]),
    }))
}
