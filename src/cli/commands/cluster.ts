// Cluster administration: `transfer-leader` moves leadership, `replace-disk` gives a member a new disk, and
// `finalize-upgrade` upgrades the cluster version without waiting for the ten-minute rollback window.
import type { Command } from 'commander'
import { descriptionOf, isCount, isHoldfastError, isRecord, isString, shapeOf } from '../../client/internal.ts'
import { withCluster } from '../common/connection.ts'
import type { Cluster } from '../common/connection.ts'
import { Failure } from '../common/failures.ts'
import { withExamples } from '../common/flags.ts'
import type { ConnectionFlags } from '../common/flags.ts'
import { endpointsWithLeader, requireLeader, requireOneCluster } from '../common/nodes.ts'
import { printable } from '../output/table.ts'

const isPreferredLeader = shapeOf({ member: isString, waitMs: isCount })

export function addTransferLeader(program: Command): void {
  const command = withExamples(
    program.command('transfer-leader'),
    'holdfast transfer-leader n2',
    'holdfast transfer-leader     # to any other voter',
  )
    .summary('transfer cluster leadership to another member')
    .description(
      'Transfer Raft leadership to another member. No lock is lost, and requests pause for a few milliseconds.',
    )
    .argument('[id]', 'member ID of the new leader')
  withCluster(command, async (cluster, to: string | undefined) => {
    await requireOneCluster(cluster)
    await requireSuccessor(cluster, to)
    const response = await sendAdminRequest(cluster, '/v1/cluster/transfer', { to }, isRecord)
    const leader = printable(String(response['leader']))
    cluster.output.result(response, () => [`${leader} is the leader`])
    const preferred = response['preferredLeader']
    if (isPreferredLeader(preferred))
      cluster.output.remark(
        `${printable(preferred.member)} is in --preferred-leaders, and will take leadership back once it has been fit for ${preferred.waitMs / 1000} s, ` +
          `unless ${leader} logs an obstacle, such as a long round trip`,
      )
  })
}

export function addReplaceDisk(program: Command): void {
  const command = withExamples(
    program.command('replace-disk'),
    'holdfast replace-disk n2 019b52c1f3a07d4e8c2b6f10a9e35d77',
  )
    .summary('readmit a member that has lost its data')
    .description(
      'Tell the cluster that a member has permanently lost its disk, and register the new one. First start the node with an empty data directory; it logs this command with the new disk ID.',
    )
    .argument('<id>', 'member ID')
    .argument('<disk-id>', 'ID (incarnation) of the new disk, from the node log')
  withCluster(command, async (cluster, id: string, incarnation: string) => {
    const response = await replaceDisk(cluster, id, incarnation)
    cluster.output.result(response, () => [`registered the new disk of ${id}. If the node has exited, start it again`])
  })
}

export async function replaceDisk(cluster: Cluster, id: string, incarnation: string): Promise<unknown> {
  await requireOneCluster(cluster)
  return sendAdminRequest(cluster, `/v1/cluster/members/${encodeURIComponent(id)}/replace`, { incarnation }, isRecord)
}

/**
 * Fails early if no reachable voter can take over. The cluster would only report, after a delay, an unchanged leader.
 */
async function requireSuccessor(cluster: Cluster, to: string | undefined): Promise<void> {
  await using separate = cluster.openSeparately()
  const { self, leader, members } = await separate.operations.cluster()
  const wanted = members.filter(({ id }) => (to === undefined ? id !== leader : id === to))
  const isNonMember = to !== undefined && wanted.length === 0
  if (isNonMember || wanted.some(({ reachable, learner }) => reachable && learner !== true)) return
  const why = to === undefined ? 'no other voter is' : `${to} is not a voter, or is not`
  throw new Failure('refused', `cannot transfer leadership: ${why} reachable from ${printable(self)}. Nothing was done`)
}

/** Sends an administrative request, and replaces the default error advice, which is about locks. */
export async function sendAdminRequest<Result>(
  cluster: Cluster,
  path: string,
  body: object,
  check: (response: unknown) => response is Result,
): Promise<Result> {
  const nodes = await requireLeader(cluster)
  await using separate = cluster.openSeparately(endpointsWithLeader(cluster.flags.endpoints, nodes))
  return await separate.post(path, body, { check, otherwise: 'outcome_unknown' }).catch((cause: unknown) => {
    if (!isHoldfastError(cause) || (cause.code !== 'not_found' && cause.code !== 'outcome_unknown')) throw cause
    const detail = printable(descriptionOf(cause))
    const ending = cause.code === 'not_found' ? 'refused' : cause.code
    throw new Failure(ending, `${detail}. Run \`holdfast members\` to see the current membership`, { cause })
  })
}

interface FinalizeFlags extends ConnectionFlags {
  readonly without?: readonly string[]
}

export function addFinalizeUpgrade(program: Command): void {
  const command = withExamples(
    program.command('finalize-upgrade'),
    'holdfast finalize-upgrade               # after the last node was upgraded',
    'holdfast finalize-upgrade --without n3  # n3 is permanently lost',
  )
    .summary('finalize a rolling upgrade; prevents rollback')
    .description(
      'Upgrade the cluster version, which enables the features of the new release. By default this happens automatically ten minutes after the last node is upgraded. Until then, any node can be rolled back to the previous release.',
    )
    .option('--without <id...>', 'members to ignore because they are permanently lost')
  withCluster(command, async (cluster, flags: FinalizeFlags) => {
    await requireOneCluster(cluster)
    const body = flags.without === undefined ? {} : { without: flags.without }
    const response = await cluster.post('/v1/cluster/finalize-upgrade', body, { check: shapeOf({ version: isCount }) })
    cluster.output.result(response, () => [`the cluster has version ${response.version}`])
  })
}
