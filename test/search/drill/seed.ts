// Plays the events of a seed against the whole deployment, and judges each application by its database after each.
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Test } from 'tap'
import { startPostgres } from '../../support/stores/postgres-server.ts'
import { latestRelease } from '../../support/releases/builds.ts'
import { root } from '../../support/checkout.ts'
import { createRandom } from '../../support/random.ts'
import type { Random } from '../../support/random.ts'
import { prepareBurst } from './burst.ts'
import type { Client } from './clients.ts'
import { Cluster, routes } from './cluster.ts'
import { deploy, drawEvents, installRelease, recoveryMs, restartNodes, runPeriodSeconds } from './events.ts'
import type { Deployment, Event } from './events.ts'
import { Service } from './service.ts'
import { brokenInvariants, idleWorkers, openTransactions, unreportedRuns, unstartedReplicas } from './verdict.ts'

/** On two slow cores, sixteen replicas need more than a minute to load their frameworks. */
const startupMs = 180_000
/** Once all workers make progress again, their earlier transactions have only this long to end. */
const cleanupMs = 5000

export interface Seed {
  readonly seed: number
  /** A short seed has only an upgrade and a deployment, which wait for no lease. */
  readonly isShort?: boolean
}

const startReplicas: Event = {
  title: 'the replicas start',
  play: (deployment) =>
    deployment.forEach(async (service) => {
      const farMonth = ((new Date().getUTCMonth() + 6) % 12) + 1
      const release = { cron: `@every ${runPeriodSeconds}s`, yearly: `0 3 1 ${farMonth} *` }
      service.launch(release)
      service.launch({ ...release, drainSeconds: 1 })
    }),
}

function shuffled<Item>(items: readonly Item[], random: Random): Item[] {
  const left = [...items]
  return items.flatMap(() => left.splice(random.whole(0, left.length - 1), 1))
}

/** Each seed begins with an upgrade. If the files are replaced first, the old nodes get their first calls afterwards. */
async function drawPlan(t: Test, random: Random, isShort: boolean) {
  const redeploy = deploy('both replicas', 'slow')
  if (isShort) return [installRelease, startReplicas, restartNodes, redeploy]
  const events = shuffled(drawEvents(random, await prepareBurst(t)), random)
  if (random.chance(0.5)) return [startReplicas, installRelease, restartNodes, redeploy, ...events]
  return [installRelease, startReplicas, restartNodes, ...events]
}

export async function playSeed(t: Test, clients: readonly Client[], { seed, isShort = false }: Seed): Promise<void> {
  const random = createRandom(seed)
  const events = await drawPlan(t, random, isShort)
  const postgres = await startPostgres(t)
  const cluster = await Cluster.start(t, latestRelease)
  const services: Service[] = []
  for (const [index, client] of shuffled(clients, random).entries())
    services.push(
      await Service.create(t, { cluster, postgres, client, route: routes[index % routes.length] ?? 'direct' }),
    )
  const deployment: Deployment = {
    cluster,
    async forEach(action) {
      await Promise.all(services.map((service) => action(service).catch((error) => service.report([String(error)]))))
    },
  }

  t.comment(`seed ${seed} starts on release ${latestRelease.version}`)
  const hasFailed = (): boolean => !t.passing() || services.some(({ problems }) => problems.length > 0)
  for (const event of events) {
    if (hasFailed()) break
    const startedAt = Date.now()
    t.comment(`${new Date(startedAt).toISOString()} ${event.title}`)
    await t.resolves(event.play(deployment), 'the event is over')
    await deployment.forEach(awaitRecovery)
    await deployment.forEach(async (service) => {
      if (event.isHarmless) await service.database.addPeriod({ kind: 'harmless', from: startedAt })
      service.report(await brokenInvariants(service.database))
    })
  }
  if (!hasFailed()) await deployment.forEach(shutDown)
  t.same(cluster.mtuWarnings, [], 'no node suspects the MTU')
  if (hasFailed()) t.comment(`The logs and ledgers are in ${saveEvidence(seed, cluster, services)}.`)
  for (const { title, problems } of services) {
    for (const problem of problems) t.comment(`${title}: ${problem}`)
    t.ok(problems.length === 0, title, { diagnostic: false })
  }
}

async function awaitRecovery(service: Service): Promise<void> {
  const { database, running } = service
  if (running.length === 0) return
  const expected = { replicas: running.map(({ name }) => name), since: Date.now() }
  await service.expectWithin(startupMs, () => unstartedReplicas(database, expected.replicas))
  await service.expectWithin(recoveryMs, () => idleWorkers(database, expected))
  const recoveredAt = Date.now()
  await service.expectWithin(cleanupMs, () => openTransactions(database, { since: recoveredAt }))
}

async function shutDown(service: Service): Promise<void> {
  await service.stop(...service.running)
  service.report(await brokenInvariants(service.database))
  service.report(await unreportedRuns(service.database, { log: service.log, periodSeconds: runPeriodSeconds }))
}

function saveEvidence(seed: number, cluster: Cluster, services: readonly Service[]): string {
  const directory = join(root, '.holdfast', `drill-${seed}`)
  mkdirSync(directory, { recursive: true })
  for (const { id, log } of cluster.nodes) writeFileSync(join(directory, `${id}.log`), log)
  for (const { client, log, ledger } of services) {
    writeFileSync(join(directory, `${client.name}.log`), log)
    writeFileSync(join(directory, `${client.name}.ledger`), ledger.lines().join('\n'))
  }
  return directory
}
