// `holdfast members`: lists the cluster members, and adds, removes or moves one while the cluster keeps serving.
import { setTimeout as pause } from 'node:timers/promises'
import type { Command } from 'commander'
import { processEnvironment } from '../../client/internal.ts'
import type { ClusterStatus } from '../../client/internal.ts'
import { sendAdminRequest } from './cluster.ts'
import { Failure } from '../common/failures.ts'
import { durationOrForever, withConnection, withExamples } from '../common/flags.ts'
import type { ConnectionFlags } from '../common/flags.ts'
import { queryNodes, checkAdmitted, checkOneCluster } from '../common/nodes.ts'
import { Output } from '../output/output.ts'
import { bytesText, printable, tableLines } from '../output/table.ts'

interface ChangeFlags extends ConnectionFlags {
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
    .summary('shows the members, and adds, removes or moves one')
    .description(
      'Members change one at a time while the cluster works. To replace one that is gone, remove it first, then add the new one.',
    )
  const subcommand = (usage: string, example: string): Command =>
    withConnection(withExamples(members.command(usage, { isDefault: usage === 'ls' }), `holdfast members ${example}`))
  subcommand('ls', 'ls --json')
    .description('shows the members as the leader sees them')
    .allowExcessArguments()
    .action(list)
  subcommand('add <id> <address>', 'add n4 10.0.0.4:7200')
    .description('adds a node that was started with --join, at its peer address, and waits until it votes')
    .option('--force', 'although a member does not answer', false)
    .option('--wait <duration>', 'how long to wait for it to catch up (default: 10m)', durationOrForever)
    .action(add)
  subcommand('remove <id>', 'remove n2')
    .description('removes a member, whether it runs or not')
    .option('--force', 'although the rest is no majority now: nothing is granted until it is', false)
    .action(remove)
  subcommand('move <id> <address>', 'move n3 10.0.1.3:7200')
    .description('tells the others the peer address at which a member was started with its data')
    .option('--force', 'although it does not answer there yet', false)
    .action(async (id: string, address: string, flags: ChangeFlags) => {
      const { response, unreachable } = await change(flags, `/${encodeURIComponent(id)}/move`, {
        address: withoutScheme(address),
      })
      // Without `--force`, the move succeeds only if the member responded at its new address, so it is reachable.
      const still = flags.force ? unreachable : unreachable.filter((other) => other !== id)
      report(flags, { response, unreachable: still }, `${id} is at ${withoutScheme(address)}`)
    })
}

/** Lists the members. As the default subcommand it also receives unknown subcommands, and rejects them. */
async function list(flags: ConnectionFlags, { args: [verb] }: Command): Promise<void> {
  if (verb !== undefined)
    throw new Failure('usage', `members has no verb ${JSON.stringify(verb)}, only ls, add, remove and move`)
  const view = await bestView(flags)
  if (view === null) throw new Failure('unreachable', 'no member answers. Check --endpoints (or HOLDFAST_ENDPOINTS)')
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
  const output = new Output(flags)
  const header = ['MEMBER', 'ROLE', 'REACHED', 'BEHIND', 'PEER ADDRESS', 'CLIENT ADDRESS', 'PROGRAM', 'MEMORY']
  output.result({ clusterId, leader, members }, () => tableLines(header, rows))
  if (self !== leader) output.remark(`no leader answers: this is what ${self} knows`)
}

async function add(id: string, address: string, flags: ChangeFlags & { readonly wait?: number }): Promise<void> {
  const { wait = 600_000 } = flags
  const changed = await change(flags, '', { id, address: withoutScheme(address) })
  const { response } = changed
  if (response.voters.includes(id)) return report(flags, changed, `${id} is a member already`)
  if (wait === 0) return report(flags, changed, `${id} is a learner, and will vote as soon as it keeps up`)
  new Output(flags).remark(`${id} is a learner: waiting until it keeps up`)
  for (const until = performance.now() + wait; performance.now() < until; await pause(pollMs)) {
    const view = await bestView(flags)
    if (view === null) continue
    const voters = view.members.filter(({ learner }) => learner !== true).map((member) => member.id)
    if (voters.includes(id)) {
      remarkIfSmallest(id, view, flags)
      return report(flags, { response: { ...response, voters }, unreachable: unreachableIn(view) }, `${id} votes`)
    }
    if (view.self === view.leader && !view.members.some((member) => member.id === id))
      throw new Failure('refused', `${id} was removed again meanwhile`)
  }
  throw new Failure(
    'outcome_unknown',
    `${id} is still a learner, and will vote as soon as it keeps up. \`holdfast members\` shows how far it is`,
  )
}

async function remove(id: string, flags: ChangeFlags): Promise<void> {
  const changed = await change(flags, `/${encodeURIComponent(id)}/remove`, {}).catch((cause: unknown) => {
    if (!flags.force || !(cause instanceof Failure) || cause.ending !== 'outcome_unknown') throw cause
    const consequence = 'If the rest is no majority, nothing is granted or renewed until enough of them are back'
    throw new Failure(cause.ending, `${cause.message}. ${consequence}`, { cause: cause.cause })
  })
  report(flags, changed, `${id} is removed`)
}

function remarkIfSmallest(id: string, { members }: ClusterStatus, flags: ConnectionFlags): void {
  const bytes = members.find((member) => member.id === id)?.memoryBytes ?? Infinity
  if (members.every((other) => other.id === id || (other.memoryBytes ?? Infinity) > bytes))
    new Output(flags).remark(
      `${id} has only ${bytesText(bytes)} for locks and sessions: that is the limit of the cluster`,
    )
}

interface MemberChange {
  readonly response: { readonly voters: readonly string[] }
  /** The members that the leader cannot reach. */
  readonly unreachable: readonly string[]
}

async function change(flags: ChangeFlags, path: string, body: object): Promise<MemberChange> {
  // This also rejects endpoints that span two clusters; otherwise the change could go to either one.
  const view = await bestView(flags)
  const response = await sendAdminRequest(flags, `/v1/cluster/members${path}`, { force: flags.force, ...body })
  if (hasVoters(response)) return { response, unreachable: unreachableIn(view) }
  throw new Failure('outcome_unknown', 'the answer was not that of Holdfast. Check --endpoints')
}

function hasVoters(response: unknown): response is MemberChange['response'] {
  return typeof response === 'object' && response !== null && 'voters' in response && Array.isArray(response.voters)
}

/** Returns the unreachable members. Only the leader connects to all members, so any other node's view yields none. */
function unreachableIn(view: ClusterStatus | null): readonly string[] {
  if (view === null || view.self !== view.leader) return []
  return view.members.filter(({ reachable }) => !reachable).map(({ id }) => id)
}

function report(flags: ConnectionFlags, { response, unreachable }: MemberChange, what: string): void {
  const { voters } = response
  const down = voters.filter((id) => unreachable.includes(id))
  new Output(flags).result(response, () => [
    `${what}. Voters: ${voters.join(', ')}; ${faultToleranceText(voters.length, down)}`,
  ])
}

function faultToleranceText(voters: number, down: readonly string[]): string {
  const spare = Math.floor((voters - 1) / 2) - down.length
  if (down.length === 0) return `${spare === 0 ? 'none' : spare} of them may fail`
  const rest = spare < 0 ? 'the rest is no majority' : `${spare === 0 ? 'no other' : `${spare} more`} may fail`
  return `${down.join(', ')} ${down.length === 1 ? 'does' : 'do'} not answer, and ${rest}`
}

/**
 * Returns the leader's view of the cluster, or else that of the most up-to-date node, or null if no member responds.
 * Fails if the nodes belong to different clusters.
 */
async function bestView({ endpoints, timeout }: ConnectionFlags): Promise<ClusterStatus | null> {
  const environment = processEnvironment({ endpoints })
  const nodes = await queryNodes(environment, { endpoints, timeoutMs: Math.min(responseMaxMs, timeout) })
  environment.close()
  checkAdmitted(nodes)
  const views = nodes.flatMap((node) => (node.kind === 'answered' && node.view.clusterId !== null ? [node.view] : []))
  const [obstacle] = nodes.flatMap((node) => (node.kind === 'silent' ? (node.detail ?? []) : []))
  if (views.length === 0 && obstacle !== undefined) throw new Failure('refused', printable(obstacle))
  const nonMember = nodes.find((node) => node.kind === 'answered')
  if (views.length === 0 && nonMember !== undefined) {
    const why = `${printable(nonMember.view.self)} is in no cluster yet, and no member answers`
    throw new Failure('unreachable', `${why}. Name a member in --endpoints (or HOLDFAST_ENDPOINTS)`)
  }
  checkOneCluster(nodes)
  views.sort((a, b) => b.term - a.term || b.commitIndex - a.commitIndex)
  return views.find(({ self, leader }) => self === leader) ?? views[0] ?? null
}

/** Strips the scheme from a peer address, which `GET /v1/cluster` reports as a URL. */
function withoutScheme(address: string): string {
  return address.replace(/^tcp:\/\//, '')
}
