// Makes the work of a simulated node take CPU time: starting a call, responding to it, and applying an entry.
import { decodePayload } from '../../../../src/codec/command.ts'
import { costOf } from '../../../../src/lockfsm/rules/commands.ts'
import type { Entry } from '../../../../src/raft/entry.ts'
import type { SlowCluster } from '../liveness/cluster.ts'
import { precondition } from '../../../support/harness-error.ts'

/** `unitMs` is the time for one lock of a command. A call and its response take two units each, as over plain HTTP. */
export function chargeCpuTime(cluster: SlowCluster, unitMs: number): void {
  const costs = new Map<string, number>()
  const declaredCost = ({ term, index, payload }: Entry): number => {
    const key = `${term} ${index}`
    const cost = costs.get(key) ?? decodePayload(payload).reduce((sum, { command }) => sum + costOf(command), 0)
    costs.set(key, cost)
    return cost
  }
  for (const id of cluster.ids) {
    const replica = cluster.replicaOf(id)
    const processor = cluster.processorOf(id)
    precondition(replica !== null, 'every node runs')
    const charged =
      <Args extends unknown[], Result>(work: (...args: Args) => Result) =>
      (...args: Args): Result => {
        processor.spend(2 * unitMs)
        return work(...args)
      }
    const call = charged(replica.call.bind(replica))
    const read = charged(replica.read.bind(replica))
    replica.call = (request) => call(Object.assign(request, { respond: charged(request.respond.bind(request)) }))
    replica.read = (request) => read({ ready: charged(() => request.ready()), noLeader: () => request.noLeader() })
    const { compaction, table } = replica
    const applied = compaction.applied.bind(compaction)
    compaction.applied = (entry) => {
      // The events reveal the work that no command declares, such as a mass expiry.
      processor.spend(unitMs * Math.max(declaredCost(entry), table.events.length))
      applied(entry)
    }
  }
}
