// `partitions` and `retire-group`: list partition groups, show the workers and partitions of one, and retire one.
import type { Command } from 'commander'
import { describePause } from '../../base/pause-text.ts'
import { readPages, withCluster } from '../common/connection.ts'
import type { Cluster } from '../common/connection.ts'
import { readGroup, readGroups } from '../common/diagnostics.ts'
import type { GroupStatus } from '../common/diagnostics.ts'
import { Failure, withLockName } from '../common/failures.ts'
import { limitOption, withExamples } from '../common/flags.ts'
import type { ConnectionFlags } from '../common/flags.ts'
import { durationText } from '../output/durations.ts'
import { namerFor, ownerText, withheldText } from '../output/lock-tables.ts'
import { cellMax, compareNames, printable, tableLines } from '../output/table.ts'

interface PartitionFlags extends ConnectionFlags {
  readonly limit: number
}

export function addPartitions(program: Command): void {
  const command = withExamples(program.command('partitions'), 'holdfast partitions', 'holdfast partitions orders')
    .summary('list partition groups, or show the workers of one')
    .description(
      'List the partition groups, or show the workers and partitions of one group. Partitions that are not running come first.',
    )
    .argument('[group]', 'group name')
    .addOption(limitOption())
  withCluster(command, (cluster, group: string | undefined, flags: PartitionFlags) =>
    group === undefined ? listGroups(cluster, flags) : showGroup(cluster, group, flags),
  )
}

async function listGroups(cluster: Cluster, flags: PartitionFlags): Promise<void> {
  let isPartial = false
  const { items: groups, isCut } = await readPages(flags.limit, async (request) => {
    const page = await readGroups(cluster, request)
    isPartial ||= page.isPartial
    return { items: page.groups, cursor: page.cursor }
  })
  const hasPauses = groups.some(({ paused }) => paused !== undefined)
  const rows = groups.map(({ group, workerCount, partitionCount, running, notRunning, paused = 0 }) => [
    group,
    workerCount,
    partitionCount,
    notRunning,
    ...(hasPauses ? [paused, running] : []),
  ])
  const { output } = cluster
  output.result({ groups, isCut, isPartial }, () =>
    tableLines(['GROUP', 'WORKERS', 'PARTITIONS', 'NOT RUNNING', ...(hasPauses ? ['PAUSED', 'RUNNING'] : [])], rows, {
      cellMax,
    }),
  )
  if (isCut) output.remark(`showing only the first ${flags.limit}; increase --limit to see more`)
  if (groups.some(({ workerCount, notRunning }) => workerCount === 0 && notRunning > 0))
    output.remark('a group has lost all its workers. Start them, or retire it with `holdfast retire-group NAME`')
  for (const { group, stillRunning } of groups)
    if (stillRunning !== undefined)
      output.remark(`${printable(group)}: the work of ${stillRunning} of its paused partitions has not stopped`)
  if (isPartial) output.remark('the cluster has too many sessions to find every group; name a group to show it')
}

async function showGroup(cluster: Cluster, name: string, flags: PartitionFlags): Promise<void> {
  const group = await readGroup(cluster, name)
  if (group.workerCount + group.partitions.length + (group.paused ?? 0) === 0) throw noWorkers(group)
  const { output } = cluster
  output.result(group, () => groupLines(group, flags.limit))
  if (!output.isJson && group.partitions.length > flags.limit)
    output.remark(`showing only ${flags.limit} partitions; increase --limit to see more`)
}

function noWorkers({ group, partitionCount }: GroupStatus): Failure {
  const advice =
    partitionCount === 0
      ? '. Run `holdfast partitions` to list the groups'
      : `, so none of its ${partitionCount} partitions is running. ${withLockName('Start its workers, or run `holdfast retire-group NAME`', group)}`
  return new Failure('refused', `group ${printable(group)} has no workers${advice}`)
}

export function addRetireGroup(program: Command): void {
  const command = withExamples(program.command('retire-group'), 'holdfast retire-group orders')
    .summary('retire a partition group whose workers have stopped')
    .description(
      'Retire a partition group that is no longer needed, so that it is not listed or reported as having no workers. A worker that joins later registers the group again.',
    )
    .argument('<group>', 'group name')
  withCluster(command, async (cluster, name: string) => {
    const group = await readGroup(cluster, name)
    if (group.workerCount > 0)
      throw new Failure('refused', `group ${printable(name)} still has workers. Stop them before you retire it`)
    if (group.partitionCount === 0)
      throw new Failure(
        'refused',
        `there is no group named ${printable(name)}. Run \`holdfast partitions\` to list the groups`,
      )
    await cluster.operations.retireGroup(name)
    cluster.output.result({ group: name }, () => [`retired group ${printable(name)}`])
  })
}

function groupLines(group: GroupStatus, limit: number): readonly string[] {
  const { partitionCount, paused = 0, workers, partitions } = group
  const running = `${group.running} of ${partitionCount} partitions are running`
  const unnamed = partitionCount - partitions.length
  const workerRows = workers.map((worker) => [
    ownerText(worker),
    worker.session,
    worker.state === 'standby' ? 'unhealthy' : worker.state,
    durationText(worker.joinedMs),
    worker.held,
    worker.maxPartitions ?? null,
    problemsOf(worker),
  ])
  const nameOf = namerFor(workers)
  const isRunning = ({ state }: { state: string }): number => Number(state === 'running')
  const partitionRows = partitions
    .toSorted((a, b) => isRunning(a) - isRunning(b) || compareNames(a.partition, b.partition))
    .slice(0, limit)
    .map(({ partition, holder, ...facts }) =>
      holder === null
        ? [partition, stateText(facts), null, null, null]
        : [partition, stateText(facts), nameOf(holder), holder.token, durationText(holder.heldMs)],
    )
  return [
    `${printable(group.group)}: ${running}${paused > 0 ? `, ${paused} paused` : ''}`,
    ...pauseLines(group),
    ...revocationLines(group),
    ...(group.listsDiffer ? ['The workers have different lists of partitions.'] : []),
    '',
    ...tableLines(['WORKER', 'SESSION', 'STATE', 'AGE', 'PARTITIONS', 'MAX', 'PROBLEMS'], workerRows, { cellMax }),
    '',
    ...tableLines(['PARTITION', 'STATE', 'WORKER', 'TOKEN', 'HELD'], partitionRows, { cellMax }),
    ...(unnamed > 0 ? [`and ${unnamed} unassigned, whose names only the workers know`] : []),
    ...failureLines(group, limit),
  ]
}

function stateText(partition: Omit<GroupStatus['partitions'][number], 'partition' | 'holder'>): string {
  const { state, actualState = 'unassigned' } = partition
  if (state === 'unassigned') return withheldText(partition) ?? state
  return actualState === 'unassigned' ? state : `${state}, ${actualState === 'running' ? 'still running' : actualState}`
}

function pauseLines({ pauses = [], partitions }: GroupStatus): readonly string[] {
  const lines = pauses.map((pause) => printable(`${pause.scope} is ${describePause(pause)}`))
  if (
    partitions.some(
      ({ state, holder }) => state === 'paused' && holder !== null && holder.revokedEndsInMs === undefined,
    )
  )
    lines.push('A paused partition that has a worker still runs. To stop it, repeat `holdfast pause` with --revoke.')
  return lines
}

function revocationLines({ partitions }: GroupStatus): readonly string[] {
  const times = partitions.flatMap(({ holder }) => holder?.revokedEndsInMs ?? [])
  if (times.length === 0) return []
  const locks =
    times.length === 1
      ? 'The lock of 1 partition is revoked, and expires'
      : `The locks of ${times.length} partitions are revoked, and expire`
  return [`${locks} in ${durationText(Math.max(...times))} at the latest.`]
}

/** A table of its own, because an error message needs more room than a cell has. */
function failureLines({ workers, partitions }: GroupStatus, limit: number): readonly string[] {
  const nameOf = namerFor(workers)
  const rows = workers.flatMap((worker) => {
    const held = partitions.filter(({ cause, holder }) => cause !== undefined && holder?.session === worker.session)
    // The partitions may already have moved to other workers.
    const failures = held.length > 0 ? held : [{ partition: worker.failing[0] ?? '', cause: worker.cause }]
    return failures.flatMap(({ partition, cause }) => (cause === undefined ? [] : [[partition, nameOf(worker), cause]]))
  })
  return rows.length === 0 ? [] : ['', ...tableLines(['FAILED', 'WORKER', 'CAUSE'], rows.slice(0, limit))]
}

function problemsOf({ hung, failing, unnamedFailing }: GroupStatus['workers'][number]): string | null {
  const count = unnamedFailing === undefined ? null : [`${failing.length + unnamedFailing} partitions`]
  const problems = Object.entries({ hung, failing: count ?? failing }).filter(([, names]) => names.length > 0)
  return problems.length === 0 ? null : problems.map(([kind, names]) => `${kind}: ${names.join(', ')}`).join('; ')
}
