// Cluster administration: `transfer` moves leadership, `replace` gives a member a new disk, and `finalize-upgrade`
// upgrades the cluster version without waiting for the ten-minute rollback window.
import { setTimeout as pause } from 'node:timers/promises'
import type { Command } from 'commander'
import { isHoldfastError, isRecord, processEnvironment } from '../../client/internal.ts'
import { openConnection } from '../common/connection.ts'
import { Failure } from '../common/failures.ts'
import { withConnection, withExamples } from '../common/flags.ts'
import type { ConnectionFlags } from '../common/flags.ts'
import { queryNodes, probeTimeoutMs, isLeaderless, requireOneCluster } from '../common/nodes.ts'
import { Output } from '../output/output.ts'
import { printable } from '../output/table.ts'

const pollMs = 200

export function addTransfer(program: Command): void {
  const command = withExamples(
    program.command('transfer'),
    'holdfast transfer n2',
    'holdfast transfer     # to any other',
  )
    .summary('lets another member lead')
    .description('Hands leadership over to another member. No lock is lost, and calls wait for some milliseconds.')
    .argument('[id]', 'the new leader')
  withConnection(command).action(async (to: string | undefined, flags: ConnectionFlags) => {
    await requireOneCluster(flags)
    await requireSuccessor(to, flags)
    const response = await sendAdminRequest(flags, '/v1/cluster/transfer', { to })
    new Output(flags).result(response, () => [`${printable(String(response['leader']))} leads`])
  })
}

export function addReplace(program: Command): void {
  const command = withExamples(program.command('replace'), 'holdfast replace n2 019b52c1f3a07d4e8c2b6f10a9e35d77')
    .summary('lets a member take part with a new disk')
    .description(
      'Tells the cluster that the disk of a member is lost for good. Start the node with an empty folder first: its log has this command.',
    )
    .argument('<id>', 'the member')
    .argument('<incarnation>', 'id of its new disk, from that line')
  withConnection(command).action(async (id: string, incarnation: string, flags: ConnectionFlags) => {
    await requireOneCluster(flags)
    const response = await sendAdminRequest(flags, `/v1/cluster/members/${encodeURIComponent(id)}/replace`, {
      incarnation,
    })
    new Output(flags).result(response, () => [`${id} is a member with its new disk: if it has ended, start it again`])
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
  const who = to === undefined ? 'there is no other voter' : `${to} is no voter`
  throw new Failure('refused', `${who} that ${printable(self)} reaches. Nothing was done`)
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
    const detail = printable(cause.message.replaceAll(`${cause.code}: `, ''))
    const ending = cause.code === 'not_found' ? 'refused' : cause.code
    throw new Failure(ending, `${detail}. \`holdfast members\` shows who the members are`, { cause })
  })
  if (isRecord(response)) return response
  throw new Failure('outcome_unknown', 'the answer was not that of Holdfast. Check --endpoints')
}

/**
 * Waits until the cluster has a leader. Otherwise the request would be retried until its timeout, and the last,
 * interrupted attempt would leave the outcome unknown.
 */
async function requireLeader({ endpoints, timeout }: ConnectionFlags): Promise<void> {
  const environment = processEnvironment({ endpoints })
  try {
    for (const until = performance.now() + timeout; performance.now() < until; await pause(pollMs))
      if (!isLeaderless(await queryNodes(environment, { endpoints, timeoutMs: Math.min(probeTimeoutMs, timeout) })))
        return
  } finally {
    environment.close()
  }
  throw new Failure(
    'unreachable',
    'no leader has a majority. Nothing was done. Start the voters that are down; if half of them are gone for good, only a backup helps',
  )
}

interface FinalizeFlags extends ConnectionFlags {
  readonly without?: readonly string[]
}

export function addFinalizeUpgrade(program: Command): void {
  const command = withExamples(
    program.command('finalize-upgrade'),
    'holdfast finalize-upgrade               # after the last node was upgraded',
    'holdfast finalize-upgrade --without n3  # n3 is gone for good',
  )
    .summary('ends an upgrade: from then on no node can go back')
    .description(
      'Lets the cluster use what its newest programs bring. It does so by itself ten minutes after the last node was upgraded. Until then every node can go back to the version before.',
    )
    .option('--without <id...>', 'members that are gone for good, and cannot be upgraded')
  withConnection(command).action(async (flags: FinalizeFlags) => {
    await requireOneCluster(flags)
    await using store = openConnection(flags)
    const body = flags.without === undefined ? {} : { without: flags.without }
    const response = await store.operations.post('/v1/cluster/finalize-upgrade', body).catch((error: unknown) => {
      if (!isHoldfastError(error) || error.code !== 'not_found') throw error
      throw new Failure('refused', 'the node that answered runs Holdfast 0.1.0: upgrade every node first', {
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
