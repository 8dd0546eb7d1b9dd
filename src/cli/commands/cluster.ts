// Cluster administration: `transfer-leader` moves leadership, `replace-disk` gives a member a new disk, and
// `finalize-upgrade` upgrades the cluster version without waiting for the ten-minute rollback window.
import { setTimeout as sleep } from 'node:timers/promises'
import type { Command } from 'commander'
import { descriptionOf, isHoldfastError, isRecord, processEnvironment } from '../../client/internal.ts'
import { openConnection } from '../common/connection.ts'
import { Failure } from '../common/failures.ts'
import { withConnection, withExamples } from '../common/flags.ts'
import type { ConnectionFlags } from '../common/flags.ts'
import { queryNodes, probeTimeoutMs, isLeaderless, knowsLeader, requireOneCluster } from '../common/nodes.ts'
import { Output } from '../output/output.ts'
import { printable } from '../output/table.ts'

const pollMs = 200

export function addTransferLeader(program: Command): void {
  const command = withExamples(
    program.command('transfer-leader').alias('transfer'),
    'holdfast transfer-leader n2',
    'holdfast transfer-leader     # to any other voter',
  )
    .summary('transfer cluster leadership to another member')
    .description(
      'Transfer Raft leadership to another member. No lock is lost, and requests pause for a few milliseconds.',
    )
    .argument('[id]', 'member ID of the new leader')
  withConnection(command).action(async (to: string | undefined, flags: ConnectionFlags) => {
    await requireOneCluster(flags)
    await requireSuccessor(to, flags)
    const response = await sendAdminRequest(flags, '/v1/cluster/transfer', { to })
    new Output(flags).result(response, () => [`${printable(String(response['leader']))} is the leader`])
  })
}

export function addReplaceDisk(program: Command): void {
  const command = withExamples(
    program.command('replace-disk').alias('replace'),
    'holdfast replace-disk n2 019b52c1f3a07d4e8c2b6f10a9e35d77',
  )
    .summary('readmit a member that has lost its data')
    .description(
      'Tell the cluster that a member has permanently lost its disk, and register the new one. First start the node with an empty data directory; it logs this command with the new disk ID.',
    )
    .argument('<id>', 'member ID')
    .argument('<disk-id>', 'ID (incarnation) of the new disk, from the node log')
  withConnection(command).action(async (id: string, incarnation: string, flags: ConnectionFlags) => {
    await requireOneCluster(flags)
    const response = await sendAdminRequest(flags, `/v1/cluster/members/${encodeURIComponent(id)}/replace`, {
      incarnation,
    })
    new Output(flags).result(response, () => [
      `registered the new disk of ${id}. If the node has exited, start it again`,
    ])
  })
}

/**
 * Fails early if no reachable voter can take over. The cluster would only report, after a delay, an unchanged leader.
 */
async function requireSuccessor(to: string | undefined, flags: ConnectionFlags): Promise<void> {
  await using store = openConnection(flags)
  const { self, leader, members } = await store.operations.cluster()
  const wanted = members.filter(({ id }) => (to === undefined ? id !== leader : id === to))
  const isNonMember = to !== undefined && wanted.length === 0
  if (isNonMember || wanted.some(({ reachable, learner }) => reachable && learner !== true)) return
  const why = to === undefined ? 'no other voter is' : `${to} is not a voter, or is not`
  throw new Failure('refused', `cannot transfer leadership: ${why} reachable from ${printable(self)}. Nothing was done`)
}

/** Sends an administrative request, and replaces the default error advice, which is about locks. */
export async function sendAdminRequest(
  flags: ConnectionFlags,
  path: string,
  body: object,
): Promise<Readonly<Record<string, unknown>>> {
  await requireLeader(flags)
  await using store = openConnection(flags)
  const response = await store.operations.post(path, body).catch((cause: unknown) => {
    if (!isHoldfastError(cause) || (cause.code !== 'not_found' && cause.code !== 'outcome_unknown')) throw cause
    const detail = printable(descriptionOf(cause))
    const ending = cause.code === 'not_found' ? 'refused' : cause.code
    throw new Failure(ending, `${detail}. Run \`holdfast members\` to see the current membership`, { cause })
  })
  if (isRecord(response)) return response
  throw new Failure('outcome_unknown', 'the response did not come from a Holdfast node. Check --endpoints')
}

/**
 * Waits until the cluster has a leader. Otherwise the request would be retried until its timeout, and the last,
 * interrupted attempt would leave the outcome unknown.
 */
export async function requireLeader({ endpoints, timeout }: ConnectionFlags): Promise<void> {
  const environment = processEnvironment({ endpoints })
  try {
    const query = () => queryNodes(environment, { endpoints, timeoutMs: Math.min(probeTimeoutMs, timeout) })
    const until = performance.now() + timeout
    // If no member responds, the request itself reports why. Later silence does not mean that there is a leader.
    if (!isLeaderless(await query())) return
    for (; performance.now() < until; await sleep(pollMs)) if (knowsLeader(await query())) return
  } finally {
    environment.close()
  }
  throw new Failure(
    'unreachable',
    'the cluster has no leader with a quorum. Nothing was done. Start the voters that are down; if half or more are permanently lost, see `holdfast recover --help`',
  )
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
  withConnection(command).action(async (flags: FinalizeFlags) => {
    await requireOneCluster(flags)
    await using store = openConnection(flags)
    const body = flags.without === undefined ? {} : { without: flags.without }
    const response = await store.operations.post('/v1/cluster/finalize-upgrade', body).catch((error: unknown) => {
      if (!isHoldfastError(error) || error.code !== 'not_found') throw error
      throw new Failure('refused', 'the node that responded still runs Holdfast 0.1.0. Upgrade every node first', {
        cause: error,
      })
    })
    new Output(flags).result(response, () => [versionLine(response)])
  })
}

function versionLine(response: unknown): string {
  const version = typeof response === 'object' && response !== null && 'version' in response ? response.version : '?'
  return `the cluster has version ${String(version)}`
}
