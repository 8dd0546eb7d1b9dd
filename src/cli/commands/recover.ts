// Recovery from permanent quorum loss: `recover` makes a surviving node the only member of a new cluster, and
// `quarantine` shows or shortens the period in which that cluster grants nothing.
import { existsSync } from 'node:fs'
import { Option } from 'commander'
import type { Command } from 'commander'
import { isRecord } from '../../client/internal.ts'
import type { ClusterStatus } from '../../client/internal.ts'
import type { Recovery, RecoveryPlan } from '../../server/recover.ts'
import { withCluster } from '../common/connection.ts'
import type { Cluster } from '../common/connection.ts'
import { Failure } from '../common/failures.ts'
import { duration, withExamples } from '../common/flags.ts'
import type { ConnectionFlags } from '../common/flags.ts'
import { bestInformed, requireLeader, requireOneCluster } from '../common/nodes.ts'
import { failWithoutServer, ifInstalled, rethrowAsFileFailure } from '../common/offline.ts'
import { durationText } from '../output/durations.ts'
import { Output } from '../output/output.ts'
import { printable } from '../output/table.ts'
import { sendAdminRequest } from './cluster.ts'

interface RecoverFlags {
  readonly data: string
  readonly confirmLost?: readonly string[]
  readonly quarantine?: number
  readonly accessFile?: string
  readonly dropRuns: boolean
  readonly json: boolean
}

export function addRecover(program: Command): void {
  withExamples(
    program.command('recover'),
    'holdfast recover --data /var/lib/holdfast                       # show the plan; changes nothing',
    'holdfast recover --data /var/lib/holdfast --confirm-lost n2,n3',
  )
    .summary('make a surviving node a new cluster after quorum loss')
    .description(
      'Turn the data directory of a stopped node into that of a new cluster with this node as its only member. Use it only if half or more of the voters are permanently lost. Fencing tokens keep growing and completed job runs are kept. All locks and sessions end, and new grants wait for a quarantine to pass.',
    )
    .addOption(new Option('--data <dir>', 'data directory of the node').env('HOLDFAST_DATA').makeOptionMandatory())
    .option(
      '--confirm-lost <ids>',
      'comma-separated IDs of all other members, to confirm that they can never start again with their old data',
      (text, before: readonly string[] | undefined) => [
        ...(before ?? []),
        ...text.split(/[\s,]+/).filter((id) => id !== ''),
      ],
    )
    .option(
      '--quarantine <duration>',
      'how long to grant nothing (default: for each lock, the largest TTL plus lock delay of the identities that may hold it, and at least 30s)',
      duration({ maxMs: 365 * 86_400_000 }),
    )
    .option(
      '--access-file <path>',
      'access file of the cluster, which tells the locks that each identity may hold (default: HOLDFAST_ACCESS_FILE, or access.json if it exists)',
    )
    .option('--drop-runs', 'do not keep completed job runs, so that they can run again', false)
    .option('--json', 'print results and errors as JSON', false)
    .action(recover)
}

async function recover(flags: RecoverFlags): Promise<void> {
  const server = (await ifInstalled(import('../../server/recover.ts'))) ?? failWithoutServer()
  const { data, confirmLost: lost = [], quarantine = 'auto', dropRuns } = flags
  const accessFile = flags.accessFile ?? defaultAccessFile()
  const options = { lost, quarantine, accessFile, keepsRuns: !dropRuns } as const
  const result = await server.recover(data, options).catch(rethrowAsFileFailure)
  const output = new Output(flags)
  output.result(result, () =>
    [...planLines(result), ...scopeLines(result, accessFile), ...('clusterId' in result ? doneLines(result) : [])].map(
      printable,
    ),
  )
  for (const warning of result.warnings) output.remark(printable(warning))
  if ('clusterId' in result) return
  const others = printable(result.otherMembers.join(','))
  throw new Failure(
    'usage',
    `nothing was changed. ${lost.length > 0 ? '--confirm-lost must name exactly the other members. ' : ''}Make sure ` +
      `that no other member (${others}) can ever start again with its old data: members that return can form a ` +
      `quorum of their own, and grant the same locks. Then repeat the command with --confirm-lost ${others}`,
  )
}

function planLines({ node, oldClusterId, lastEntry, otherMembers, ...plan }: RecoveryPlan): readonly string[] {
  const { ttlMs, ttlOf, lockDelayMs } = plan.leases
  const largest = ttlOf === null ? 'none' : `${durationText(ttlMs)} (${ttlOf})`
  return [
    `survivor:       ${node} of cluster ${oldClusterId}`,
    `last entry:     term ${lastEntry.term}, index ${lastEntry.index}`,
    `other members:  ${otherMembers.join(', ')}`,
    `job runs kept:  ${plan.keptRuns}`,
    `largest TTL:    ${largest}`,
    `lock delay:     ${lockDelayMs === 0 ? 'none' : `up to ${durationText(lockDelayMs)}`}`,
    `quarantine:     ${plan.quarantineMs === 0 ? 'none' : durationText(plan.quarantineMs)}`,
  ]
}

/** The same default as for `holdfast key`. */
function defaultAccessFile(): string | undefined {
  return process.env['HOLDFAST_ACCESS_FILE']?.trim() || (existsSync('access.json') ? 'access.json' : undefined)
}

function scopeLines(
  { quarantinedScopes = [] }: Partial<RecoveryPlan>,
  accessFile: string | undefined,
): readonly string[] {
  return [
    ...quarantinedScopes.map(({ scope, durationMs }) => `                ${durationText(durationMs)} for ${scope}`),
    ...(accessFile === undefined ? [] : [`access file:    ${accessFile}`]),
  ]
}

function doneLines({ node, address, clusterId, firstToken, archive }: Recovery): readonly string[] {
  return [
    `new cluster:    ${clusterId}, with tokens from ${firstToken}`,
    `old data:       ${archive}`,
    '',
    `Start the node with --members ${node}=${address ?? 'HOST:PORT'} and without --join or --restore. Then start new nodes with`,
    'empty data directories and --join, and add each with `holdfast members add`.',
  ]
}

interface QuarantineFlags extends ConnectionFlags {
  readonly shortenTo?: number
}

export function addQuarantine(program: Command): void {
  const command = withExamples(
    program.command('quarantine'),
    'holdfast quarantine                  # show the remaining time',
    'holdfast quarantine --shorten-to 2m',
    'holdfast quarantine --shorten-to 0   # end it now',
  )
    .summary('show or shorten the quarantine after a restore or recovery')
    .description(
      'A restored or recovered cluster grants nothing until the leases of the lost cluster have expired. Shorten this quarantine only if their holders have stopped, or will have by then. It cannot be extended.',
    )
    .option('--shorten-to <duration>', 'end the quarantine after at most this time', duration({}))
  withCluster(command, async (cluster, flags: QuarantineFlags) => {
    await requireOneCluster(cluster)
    const quarantine = await (flags.shortenTo === undefined
      ? readQuarantine(cluster)
      : shorten(cluster, flags.shortenTo))
    cluster.output.result(quarantine, () => quarantineLines(quarantine).map(printable))
  })
}

type Quarantine = Partial<NonNullable<ClusterStatus['quarantine']>> & { readonly remainingMs: number }

export function quarantineLines({ remainingMs, allLocksMs = remainingMs, scopes = [] }: Quarantine): readonly string[] {
  if (remainingMs === 0) return ['the cluster is not in quarantine']
  if (allLocksMs === remainingMs) return [`the quarantine ends in ${durationText(remainingMs)}`]
  return [
    `the quarantine ends in ${durationText(remainingMs)}, and covers:`,
    ...(allLocksMs > 0 ? [`  all locks for ${durationText(allLocksMs)}`] : []),
    ...scopes.map((each) => `  ${each.scope} for ${durationText(each.remainingMs)}`),
    ...(scopes.at(-1)?.remainingMs === remainingMs ? [] : ['  locks that you may not read']),
  ]
}

export async function readQuarantine(cluster: Cluster): Promise<Quarantine> {
  const view = bestInformed(await requireLeader(cluster))?.view ?? (await cluster.operations.cluster())
  if (view.isLoaded === false)
    throw new Failure('unreachable', `${printable(view.self)} has not loaded its data yet. Retry when it is ready`)
  return view.quarantine ?? { remainingMs: 0 }
}

async function shorten(cluster: Cluster, remainingMs: number): Promise<Quarantine> {
  const response = await sendAdminRequest(cluster, '/v1/cluster/quarantine/shorten', { remainingMs }, isRecord)
  return { remainingMs: Number(response['remainingMs']) }
}
