// The metrics of partition groups. They are built for each scrape, because a caller sees only the groups that it may read.
import { Gauge, Registry } from 'prom-client'
import type { LockState } from '../lockfsm/state/state.ts'
import { groupNames, summarizeGroups } from '../lockfsm/views/partitions.ts'

/** Bounds the number of series. Groups with partitions that are not running come first, so that an alert can name them. */
const groupsExportedMax = 200

export function partitionMetricsText(state: LockState | null, isReadable: (lock: string) => boolean): Promise<string> {
  const registry = new Registry()
  const gauge = (name: string, help: string, labelNames = ['group']) =>
    new Gauge({ name: `holdfast_${name}`, help, labelNames, registers: [registry] })
  const partitions = gauge(
    'group_partitions',
    `Partitions of a group that has workers. Groups are exported only if the caller may read them, and at most ${groupsExportedMax}, those with partitions that are not running first.`,
  )
  const notRunning = gauge(
    'group_partitions_not_running',
    'Partitions that are unassigned, hung, failing or stopping, or whose worker is unresponsive.',
  )
  const workers = gauge('group_workers', 'Workers of a group, including crashed ones whose sessions have not expired.')
  const unlisted = gauge(
    'groups_unlisted',
    'Readable groups without series that have partitions that are not running, or that were too many to check.',
    [],
  )
  if (state === null) return registry.metrics()
  const { names } = groupNames(state, { prefix: '', after: null })
  const readable = names.filter((name) => isReadable(`${name}/`))
  const groups = summarizeGroups(state, readable, Infinity).toSorted((a, b) => b.notRunning - a.notRunning)
  for (const { group, ...counts } of groups.slice(0, groupsExportedMax)) {
    partitions.set({ group }, counts.partitionCount)
    notRunning.set({ group }, counts.notRunning)
    workers.set({ group }, counts.workerCount)
  }
  const omitted = groups.slice(groupsExportedMax).filter((group) => group.notRunning > 0)
  unlisted.set(omitted.length + readable.length - groups.length)
  return registry.metrics()
}
