// `holdfast members`: lists the cluster members, and adds, removes or moves one while the cluster keeps serving.
import { setTimeout as sleep } from 'node:timers/promises'
import type { Command } from 'commander'
import type { ClusterStatus } from '../../client/internal.ts'
import { sendAdminRequest } from './cluster.ts'
import { clusterAction } from '../common/connection.ts'
import type { Cluster } from '../common/connection.ts'
import { Failure } from '../common/failures.ts'
import { durationOrForever, withConnection, withExamples } from '../common/flags.ts'
import type { ConnectionFlags } from '../common/flags.ts'
import { checkAdmitted, checkOneCluster, surveyNodes } from '../common/nodes.ts'
import { bytesText, printable, tableLines } from '../output/table.ts'

interface ChangeFlags {
  readonly force: boolean
}

/** The timeout for querying a node. It is short because a healthy node responds immediately. */
const responseMaxMs = 2000
const pollMs = 200

export function addMembers(program: Command): void {
  const members = withExamples(
    program.command('members'),
    'holdfast members',
    'holdfast members add n4 10.0.0.4:7200   # after n4 was started with --join',
    'holdfast members remove n2',
  )
    .summary('list, add, remove or move cluster members')
    .description(
      'Manage cluster membership. Change one member at a time; the cluster keeps serving. To replace a lost member, remove it first, then add the new one.',
    )
  const subcommand = (usage: string, example: string): Command =>
    withConnection(withExamples(members.command(usage, { isDefault: usage === 'ls' }), `holdfast members ${example}`))
  subcommand('ls', 'ls --json')
    .description('list the members, as reported by the leader')
    .allowExcessArguments()
    .action(clusterAction(list))
  subcommand('add <id> <address>', 'add n4 10.0.0.4:7200')
    .description('add a node that was started with --join, by its peer address, and wait until it is a voter')
    .option('--force', 'add the node even if a member is unreachable', false)
    .option('--wait <duration>', 'how long to wait for the node to catch up (default: 10m)', durationOrForever)
    .action(clusterAction(addMember))
  subcommand('remove <id>', 'remove n2')
    .description('remove a member, whether or not it is running')
    .option(
      '--force',
      'remove the member even if the cluster loses quorum; no lock is granted until quorum returns',
      false,
    )
    .action(clusterAction(removeMember))
  subcommand('move <id> <address>', 'move n3 10.0.1.3:7200')
    .description('change the peer address of a member that was restarted elsewhere with its data')
    .option('--force', 'change the address even if the member is not reachable there yet', false)
    .action(
      clusterAction(async (cluster, id: string, address: string, flags: ChangeFlags) => {
        const { response, unreachable } = await change(cluster, flags, `/${encodeURIComponent(id)}/move`, {
          address: withoutScheme(address),
        })
        // Without `--force`, the move succeeds only if the member responded at its new address, so it is reachable.
        const still = flags.force ? unreachable : unreachable.filter((other) => other !== id)
        report(cluster, { response, unreachable: still }, `moved ${id} to ${withoutScheme(address)}`)
      }),
    )
}

/** Lists the members. As the default subcommand it also receives unknown subcommands, and rejects them. */
async function list(cluster: Cluster, _flags: ConnectionFlags, { args: [verb] }: Command): Promise<void> {
  if (verb !== undefined)
    throw new Failure('usage', `unknown members command ${JSON.stringify(verb)}. Use ls, add, remove or move`)
  const view = await bestView(cluster)
  if (view === null) throw new Failure('unreachable', 'no member responded. Check --endpoints (or HOLDFAST_ENDPOINTS)')
  const { clusterId, leader, members, commitIndex, self } = view
  const rows = members.map(({ id, learner, reachable, matchIndex, peerUrl, httpUrl, program, memoryBytes = null }) => [
    id,
    id === leader ? 'leader' : learner === true ? 'learner' : 'voter',
    reachable ? 'yes' : 'no',
    matchIndex === null ? null : Math.max(0, commitIndex - matchIndex),
    withoutScheme(peerUrl),
    httpUrl,
    program ?? null,
    memoryBytes === null ? null : bytesText(memoryBytes),
  ])
  const { output } = cluster
  const header = ['MEMBER', 'ROLE', 'REACHABLE', 'LAG', 'PEER ADDRESS', 'CLIENT ADDRESS', 'VERSION', 'MEMORY']
  output.result({ clusterId, leader, members }, () => tableLines(header, rows))
  if (self !== leader) output.remark(`no leader responded; showing the view of ${self}, which may be stale`)
}

export async function addMember(
  cluster: Cluster,
  id: string,
  address: string,
  flags: ChangeFlags & { readonly wait?: number },
): Promise<void> {
  const { wait = 600_000 } = flags
  const changed = await change(cluster, flags, '', { id, address: withoutScheme(address) })
  const { response } = changed
  if (response.voters.includes(id)) return report(cluster, changed, `${id} is already a member`)
  if (wait === 0) return report(cluster, changed, `${id} is a learner, and becomes a voter when it has caught up`)
  cluster.output.remark(`${id} is a learner; waiting for it to catch up`)
  for (const until = performance.now() + wait; performance.now() < until; await sleep(pollMs)) {
    const view = await bestView(cluster)
    if (view === null) continue
    const voters = view.members.filter(({ learner }) => learner !== true).map((member) => member.id)
    if (voters.includes(id)) {
      remarkIfSmallest(cluster, id, view)
      return report(
        cluster,
        { response: { ...response, voters }, unreachable: unreachableIn(view) },
        `${id} is now a voter`,
      )
    }
    if (view.self === view.leader && !view.members.some((member) => member.id === id))
      throw new Failure('refused', `${id} was removed from the cluster before it became a voter`)
  }
  throw new Failure(
    'outcome_unknown',
    `${id} is still a learner, and becomes a voter when it has caught up. Run \`holdfast members\` to see its lag`,
  )
}

export async function removeMember(cluster: Cluster, id: string, flags: ChangeFlags): Promise<void> {
  const changed = await change(cluster, flags, `/${encodeURIComponent(id)}/remove`, {}).catch((cause: unknown) => {
    if (!flags.force || !(cause instanceof Failure) || cause.ending !== 'outcome_unknown') throw cause
    const consequence = 'If the remaining voters have no quorum, no lock is granted or renewed until quorum returns'
    throw new Failure(cause.ending, `${cause.message}. ${consequence}`, { cause: cause.cause })
  })
  report(cluster, changed, `removed ${id}`)
  cluster.output.remark(`update the endpoints of clients that list ${id}: a client needs a current member to start`)
}

function remarkIfSmallest(cluster: Cluster, id: string, { members }: ClusterStatus): void {
  const bytes = members.find((member) => member.id === id)?.memoryBytes ?? Infinity
  if (members.every((other) => other.id === id || (other.memoryBytes ?? Infinity) > bytes))
    cluster.output.remark(
      `${id} has only ${bytesText(bytes)} for locks and sessions, which is now the memory limit of the cluster`,
    )
}

interface MemberChange {
  readonly response: { readonly voters: readonly string[] }
  /** The members that the leader cannot reach. */
  readonly unreachable: readonly string[]
}

async function change(cluster: Cluster, flags: ChangeFlags, path: string, body: object): Promise<MemberChange> {
  // This also rejects endpoints that span two clusters; otherwise the change could go to either one.
  const view = await bestView(cluster)
  const request = { force: flags.force, ...body }
  const response = await sendAdminRequest(cluster, `/v1/cluster/members${path}`, request, hasVoters)
  return { response, unreachable: unreachableIn(view) }
}

function hasVoters(response: unknown): response is MemberChange['response'] {
  return typeof response === 'object' && response !== null && 'voters' in response && Array.isArray(response.voters)
}

/** Returns the unreachable members. Only the leader connects to all members, so any other node's view yields none. */
function unreachableIn(view: ClusterStatus | null): readonly string[] {
  if (view === null || view.self !== view.leader) return []
  return view.members.filter(({ reachable }) => !reachable).map(({ id }) => id)
}

function report(cluster: Cluster, { response, unreachable }: MemberChange, what: string): void {
  const { voters } = response
  const down = voters.filter((id) => unreachable.includes(id))
  cluster.output.result(response, () => [
    `${what}. Voters: ${voters.join(', ')}; ${faultToleranceText(voters.length, down)}`,
  ])
}

function faultToleranceText(voters: number, down: readonly string[]): string {
  const spare = Math.floor((voters - 1) / 2) - down.length
  const failures = `${spare === 0 ? 'no' : spare}${down.length > 0 ? ' more' : ''} ${spare === 1 ? 'failure' : 'failures'}`
  const tolerance = spare < 0 ? 'the other voters are not a quorum' : `the cluster tolerates ${failures}`
  if (down.length === 0) return tolerance
  return `${down.join(', ')} ${down.length === 1 ? 'is' : 'are'} unreachable, and ${tolerance}`
}

/**
 * Returns the leader's view of the cluster, or else that of the most up-to-date node, or null if no member responds.
 * Fails if the nodes belong to different clusters.
 */
export async function bestView(cluster: Cluster): Promise<ClusterStatus | null> {
  const nodes = await surveyNodes(cluster, responseMaxMs)
  checkAdmitted(nodes)
  const views = nodes.flatMap((node) => (node.kind === 'answered' && node.view.clusterId !== null ? [node.view] : []))
  const [obstacle] = nodes.flatMap((node) => (node.kind === 'silent' ? (node.detail ?? []) : []))
  if (views.length === 0 && obstacle !== undefined) throw new Failure('refused', printable(obstacle))
  const nonMember = nodes.find((node) => node.kind === 'answered')
  if (views.length === 0 && nonMember !== undefined) {
    const why = `${printable(nonMember.view.self)} has not joined a cluster yet, and no member responded`
    throw new Failure('unreachable', `${why}. Add a member to --endpoints (or HOLDFAST_ENDPOINTS)`)
  }
  checkOneCluster(nodes)
  views.sort((a, b) => b.term - a.term || b.commitIndex - a.commitIndex)
  return views.find(({ self, leader }) => self === leader) ?? views[0] ?? null
}

/** Strips the scheme from a peer address, which `GET /v1/cluster` reports as a URL. */
function withoutScheme(address: string): string {
  return address.replace(/^tcp:\/\//, '')
}
