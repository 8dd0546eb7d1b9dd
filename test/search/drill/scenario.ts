// Plays a scripted deployment with all clients at once, each as a service of its own, and expects the same of each.
import type { Test } from 'tap'
import { startPostgres } from '../../support/stores/postgres-server.ts'
import { current } from '../../support/releases/builds.ts'
import { prepareClients } from './clients.ts'
import { Cluster } from './cluster.ts'
import { reportsIn } from './reports.ts'
import type { Report } from './reports.ts'
import { Service } from './service.ts'
import { brokenInvariants } from './verdict.ts'

export interface Scenario {
  play(service: Service): Promise<void>
  /** The expected ledger of runs. */
  readonly runs: readonly string[]
  /** All that the replicas are expected to report. Default: nothing. */
  readonly reports?: readonly Report[]
}

export async function prepareDrill(root: Test): Promise<(t: Test, scenario: Scenario) => Promise<void>> {
  // The frameworks use the same clients, and would only add load.
  const clients = (await prepareClients(root)).filter(({ name }) => name !== 'Django' && name !== 'Spring')
  const postgres = await startPostgres(root)
  const cluster = await Cluster.start(root, current)
  return async (t, scenario) => {
    const services: Service[] = []
    for (const client of clients) services.push(await Service.create(t, { cluster, postgres, client, route: 'direct' }))
    await Promise.all(services.map((service) => check(t, scenario, service)))
    t.same(cluster.mtuWarnings, [], 'no node suspects the MTU')
  }
}

async function check(t: Test, scenario: Scenario, service: Service) {
  // The ledger usually explains why a step has failed, so both are shown together.
  try {
    await scenario.play(service)
    await service.stop(...service.running)
  } catch (error) {
    service.report([String(error)])
  }
  service.report(await brokenInvariants(service.database))
  const { title, problems, ledger, log } = service
  t.strictSame(
    { problems, runs: ledger.runs(), reports: reportsIn(log) },
    { problems: [], runs: scenario.runs, reports: scenario.reports?.toSorted() ?? [] },
    title,
    { log },
  )
}
