// Plays a deployment with all clients at once, each as a service of its own, and expects the same of each.
import type { Test } from 'tap'
import { prepareClients } from './clients.ts'
import type { Client } from './clients.ts'
import { reportsIn } from './reports.ts'
import type { Report } from './reports.ts'
import { Service, startCluster } from './service.ts'
import type { Cluster } from './service.ts'

export interface Scenario {
  play(service: Service): Promise<void>
  /** The expected ledger of runs. */
  readonly runs: readonly string[]
  /** All that the replicas are expected to report. Default: nothing. */
  readonly reports?: readonly Report[]
}

export async function prepareDrill(root: Test): Promise<(t: Test, scenario: Scenario) => Promise<void>> {
  const clients = await prepareClients(root)
  const cluster = await startCluster(root)
  return async (t, scenario) => {
    await Promise.all(clients.map((client) => check(t, scenario, { cluster, client })))
  }
}

async function check(t: Test, scenario: Scenario, { cluster, client }: { cluster: Cluster; client: Client }) {
  const service = await Service.create(t, cluster, client)
  // The ledger usually explains why a step has failed, so both are shown together.
  let failure: string | null = null
  try {
    await scenario.play(service)
    await service.stop(...service.running)
  } catch (error) {
    failure = String(error)
  }
  const { ledger, log } = service
  const { owners, overlaps } = ledger.partitions()
  t.strictSame(
    { failure, runs: ledger.runs(), reports: reportsIn(log), overlaps, unstopped: [...owners.keys()] },
    { failure: null, runs: scenario.runs, reports: scenario.reports?.toSorted() ?? [], overlaps: [], unstopped: [] },
    client.name,
    { log },
  )
}
