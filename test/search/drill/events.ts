// What happens to a deployment. An event affects all its services at once, and ends with every replica and node running.
import { setTimeout as sleep } from 'node:timers/promises'
import { current } from '../../support/releases/builds.ts'
import type { Random } from '../../support/random.ts'
import type { HoldBurst } from './burst.ts'
import { routes } from './cluster.ts'
import type { Cluster, Route } from './cluster.ts'
import type { PriceState } from './ledger.ts'
import type { Replica, Service } from './service.ts'
import { freeze } from './signals.ts'
import { lostThroughput, missingSuccessors, unfencedWork, unstalledWorkers } from './verdict.ts'

export const runPeriodSeconds = 5
/** Allows for an expired lease, followed by the longest backoff of failed work. */
export const recoveryMs = 90_000
/** Longer than the default TTL. */
const beyondLeaseMs = 34_000
/** Longer than a client's `close` waits by default, and shorter than any lease that it then leaves to expire. */
const beyondCloseMs = 18_000
/** A holder may learn of a revocation only from its next renewal. */
const beyondRenewalMs = 12_000
const beyondShortDrainMs = 3000
/** The time after which clients are served at full speed again (L4). */
const failoverMs = 15_000

export interface Deployment {
  readonly cluster: Cluster
  /** Runs an action for all services at once. */
  forEach(action: (service: Service) => Promise<void>): Promise<void>
}

export interface Event {
  readonly title: string
  /** Whether the guarantees let no work notice it, except as a delay. */
  readonly isHarmless?: true
  play(deployment: Deployment): Promise<void>
}

type OneReplica = 'the older replica' | 'the newer replica'
type Target = OneReplica | 'both replicas'

function replicasOf({ running }: Service, target: Target): readonly Replica[] {
  if (target === 'both replicas') return running
  return target === 'the older replica' ? running.slice(0, 1) : running.slice(1)
}

/** Runs an action while the price service keeps all work, including a run, in the middle of its transaction. */
function amidTransactions(service: Service, prices: PriceState, action: () => Promise<void>): Promise<void> {
  const periodMs = runPeriodSeconds * 1000
  return service.ledger.whilePrices(prices, async () => {
    await sleep(periodMs - (Date.now() % periodMs) + 1000)
    await action()
  })
}

export function deploy(target: Target, prices: PriceState): Event {
  return {
    title: `a deployment replaces ${target} while prices are ${prices}`,
    play: (deployment) =>
      deployment.forEach(async (service) => {
        const replicas = replicasOf(service, target)
        await amidTransactions(service, prices, async () => {
          service.terminate(...replicas)
          await sleep(beyondShortDrainMs)
        })
        await service.stop(...replicas)
        for (const { release } of replicas) service.launch(release)
      }),
  }
}

/** The new replicas take whatever an old one releases too early. At most one old replica has a run, whose drain delays its close. */
const deployBesideStuckWork: Event = {
  title: 'new replicas start while the work of both old ones outlasts their close',
  play: (deployment) =>
    deployment.forEach(async (service) => {
      const replicas = service.running
      await amidTransactions(service, 'stuck', async () => {
        service.terminate(...replicas)
        for (const { release } of replicas) service.launch(release)
        await sleep(beyondCloseMs)
      })
      await service.stop(...replicas)
    }),
}

function killReplicas(target: Target): Event {
  return {
    title: `SIGKILL ends ${target}`,
    play: (deployment) =>
      deployment.forEach(async (service) => {
        const replicas = replicasOf(service, target)
        await amidTransactions(service, 'slow', () => service.kill(...replicas))
        for (const { release } of replicas) service.launch(release)
      }),
  }
}

function freezeReplicas(target: Target, durationMs: number): Event {
  return {
    title: `SIGSTOP freezes ${target} for ${durationMs / 1000} s`,
    ...(durationMs < beyondLeaseMs && { isHarmless: true }),
    play: (deployment) =>
      deployment.forEach(async (service) => {
        const replicas = replicasOf(service, target)
        const from = Date.now()
        const signal = freeze(replicas.flatMap(({ processes }) => processes))
        await sleep(durationMs)
        signal('SIGCONT')
        if (durationMs < beyondLeaseMs) return
        // Work that had just checked its lock can still start after the pause.
        await sleep(1000)
        for (const { name } of replicas) await service.database.addPeriod({ kind: 'frozen', replica: name, from })
      }),
  }
}

/** In all other events, a client stops its work, or the idle timeout ends it, before a stale token can reach the guard. */
function overtakeReplica(target: OneReplica): Event {
  return {
    title: `${target} stalls before its transactions until its successors have committed`,
    play: (deployment) =>
      deployment.forEach(async (service) => {
        for (const replica of replicasOf(service, target)) await overtake(service, replica)
      }),
  }
}

async function overtake(service: Service, { name, processes }: Replica): Promise<void> {
  const { database, ledger } = service
  const from = Date.now()
  ledger.stallWork(name)
  // A run stalls too, if this replica gets the next one.
  await sleep(runPeriodSeconds * 1000)
  await service.expectWithin(recoveryMs, () => unstalledWorkers(database, { replica: name, since: from }))
  // A running client would keep renewing the locks of its stalled work.
  const signal = freeze(processes)
  await service.expectWithin(recoveryMs, () => missingSuccessors(database))
  // Work that records its stall only after the pause may have no successor yet.
  const lineCount = ledger.lines().length
  ledger.resumeWork(name)
  signal('SIGCONT')
  await service.expectWithin(recoveryMs, () => unfencedWork(database, { lineCount }))
  await database.addPeriod({ kind: 'frozen', replica: name, from })
}

function revoke(prices: PriceState): Event {
  return {
    title: `an operator revokes all locks while prices are ${prices}`,
    play: (deployment) =>
      deployment.forEach((service) =>
        amidTransactions(service, prices, async () => {
          for (const lock of ['report', 'leader', 'section', 'orders/partitions/0', 'orders/partitions/1'])
            await service.revoke(lock)
          await sleep(beyondRenewalMs)
        }),
      ),
  }
}

const failWork: Event = {
  title: 'all work fails halfway',
  play: (deployment) =>
    deployment.forEach(async (service) => {
      await amidTransactions(service, 'slow', async () => {})
      await service.ledger.whilePrices('failing', () => sleep(800))
    }),
}

const killLeader: Event = {
  title: 'the Raft leader is killed',
  isHarmless: true,
  async play({ cluster }) {
    const leader = await cluster.member('leader')
    await leader.kill()
    await sleep(3000)
    await cluster.startNode(leader)
  },
}

function silenceNode(role: 'leader' | 'follower'): Event {
  return {
    title: `a Raft ${role} is silent for longer than a lease`,
    isHarmless: true,
    async play(deployment) {
      const lengthMs = beyondLeaseMs - failoverMs
      await sleep(lengthMs)
      const node = await deployment.cluster.member(role)
      const controlEnd = Date.now()
      node.signal('SIGSTOP')
      await sleep(beyondLeaseMs)
      node.signal('SIGCONT')
      const periods = { controlEnd, end: Date.now(), lengthMs }
      await deployment.forEach(async (service) => service.report(await lostThroughput(service.database, periods)))
    },
  }
}

const restartGateways: Event = {
  title: 'the gateways restart',
  isHarmless: true,
  async play({ cluster }) {
    for (const gateway of cluster.gateways.values()) await gateway.restart()
  },
}

const rotateCredentials: Event = {
  title: 'the access keys and the certificates of the nodes are rotated',
  isHarmless: true,
  async play(deployment) {
    const graceMs = 5000
    await deployment.forEach(async (service) => service.deliverKey(await service.rotateKey(graceMs)))
    await deployment.cluster.shell('for n in 1 2 3; do holdfast tls cert n$n; done')
    await sleep(graceMs)
  },
}

function burst(route: Route, holdBurst: HoldBurst): Event {
  return {
    title: `other processes take 1,500 locks at once (${route})`,
    isHarmless: true,
    play: ({ cluster }) => holdBurst(cluster, route),
  }
}

export const installRelease: Event = {
  title: 'the current build is installed over the running release',
  isHarmless: true,
  play: ({ cluster }) => cluster.install(current),
}

export const restartNodes: Event = {
  title: 'the nodes restart one by one',
  isHarmless: true,
  async play({ cluster }) {
    for (const node of cluster.nodes) {
      await cluster.shell(`holdfast can-stop ${node.id} --wait 1m`)
      await node.stop()
      await cluster.startNode(node)
    }
  },
}

/** Draws one event of every kind, except for the steps of an upgrade. */
export function drawEvents(random: Random, holdBurst: HoldBurst): readonly Event[] {
  const one = (): OneReplica => random.pick(['the older replica', 'the newer replica'])
  const any = (): Target => (random.chance(0.3) ? 'both replicas' : one())
  return [
    deployBesideStuckWork,
    deploy(any(), random.pick(['normal', 'slow', 'stuck'])),
    killReplicas(any()),
    freezeReplicas(any(), random.chance(0.7) ? beyondLeaseMs : 4000),
    overtakeReplica(one()),
    revoke(random.pick(['slow', 'stuck'])),
    failWork,
    killLeader,
    silenceNode(random.pick(['leader', 'follower'])),
    restartGateways,
    rotateCredentials,
    burst(random.pick(routes), holdBurst),
  ]
}
