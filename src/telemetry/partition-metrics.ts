// The metrics of partition groups. They are built for each scrape, because only the groups that the caller may read
// are named. The others are counted, so that the alerts cover every group with any key.
//
// A group without workers may have finished its work, and the lock table cannot tell that from an outage. So its
// partitions do not count as not running, and it has an alert of its own.
import { Gauge, Registry } from '@prometheus-io/client'
import type { LockName } from '../base/ids.ts'
import type { LockState } from '../lockfsm/state/state.ts'
import { groupNames, summarizeGroups } from '../lockfsm/views/partitions.ts'
import type { GroupSummary } from '../lockfsm/views/partitions.ts'

/** Bounds the number of series. */
const groupsExportedMax = 200

const notRunningIn = ({ workerCount, notRunning }: GroupSummary): number => (workerCount === 0 ? 0 : notRunning)

export function partitionMetricsText(state: LockState, isReadable: (lock: string) => boolean): Promise<string> {
  const registry = new Registry()
  const { partitions, notRunning, paused, workers, unlisted, withoutWorkersUnlisted } = createMetrics(registry)
  const { names, withWorkers } = groupNames(state, { prefix: '', after: null })
  const readable = new Set(names.filter((name) => isReadable(`${name}/`)))
  // The search can stop at its limit. Finished groups accumulate, so they come last, and must displace no others.
  const rank = (name: LockName): number => (withWorkers.has(name) ? 0 : 2) + (readable.has(name) ? 0 : 1)
  const ranked = names.toSorted((a, b) => rank(a) - rank(b))
  const checked = summarizeGroups(state, ranked, Infinity)
  const exported = checked
    .filter(({ group }) => readable.has(group))
    .sort((a, b) => notRunningIn(b) - notRunningIn(a))
    .slice(0, groupsExportedMax)
  for (const summary of exported) {
    const labels = { group: summary.group }
    partitions.set(labels, summary.partitionCount)
    notRunning.set(labels, notRunningIn(summary))
    paused.set(labels, summary.paused ?? 0)
    workers.set(labels, summary.workerCount)
  }
  const omitted = checked.filter((summary) => summary.notRunning > 0 && !exported.includes(summary))
  for (const { workerCount } of omitted) (workerCount > 0 ? unlisted : withoutWorkersUnlisted).inc()
  for (const name of ranked.slice(checked.length)) (withWorkers.has(name) ? unlisted : withoutWorkersUnlisted).inc()
  return registry.metrics()
}

function createMetrics(registry: Registry) {
  const gauge = (name: string, help: string, labelNames = ['group']): Gauge<string> =>
    new Gauge({ name: `holdfast_${name}`, help, labelNames, registers: [registry] })
  return {
    partitions: gauge(
      'group_partitions',
      `Partitions of a group. Groups are exported only if the caller may read them, and at most ${groupsExportedMax}: those with partitions that are not running first, and those without workers last.`,
    ),
    notRunning: gauge(
      'group_partitions_not_running',
      'Partitions that are unassigned, hung, failing or stopping, or whose worker is unresponsive, unless they are paused. It is 0 for a group without workers.',
    ),
    paused: gauge('group_partitions_paused', 'Partitions that are paused.'),
    workers: gauge(
      'group_workers',
      'Workers of a group, including crashed ones whose sessions have not expired. It is 0 from the loss of all workers until the group is retired.',
    ),
    unlisted: gauge(
      'groups_unlisted',
      'Groups with workers and without series of their own that have partitions that are not running, or that were too many to check.',
      [],
    ),
    withoutWorkersUnlisted: gauge(
      'groups_without_workers_unlisted',
      'Groups without workers that have no series of their own, unless they are known to be paused.',
      [],
    ),
  }
}
