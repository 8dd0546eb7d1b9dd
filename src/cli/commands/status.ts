// `holdfast status`: prints a table of all nodes, warns about shortages, limits, pauses, pending upgrades, expiring
// certificates and access control problems, and reports in its exit code whether the cluster has a quorum and all nodes have
// loaded the same configuration.
import { bytesText, printable, tableLines } from '../output/table.ts'
import type { Command } from 'commander'
import { describePause } from '../../base/pause-text.ts'
import { isRecord, isString } from '../../client/internal.ts'
import type { Environment, Pause } from '../../client/internal.ts'
import { durationText } from '../output/durations.ts'
import { expiryRemarks } from '../common/certificate-expiry.ts'
import { withCluster } from '../common/connection.ts'
import type { Cluster } from '../common/connection.ts'
import { Failure } from '../common/failures.ts'
import { withExamples } from '../common/flags.ts'
import {
  configErrorRemarks,
  differenceRemarks,
  isAccessMigration,
  readMemberConfigs,
} from '../common/member-configs.ts'
import { describeNoLeader, groupByMessage, leaderOf, nodeHeader, nodeRows } from '../output/node-status.ts'
import type { NodeStatus } from '../output/node-status.ts'
import { queryNodes, queryPauses, checkAdmitted, checkOneCluster } from '../common/nodes.ts'
import { probe } from '../common/probe.ts'

/** The timeout for querying a node. It is short because a healthy node responds immediately. */
const responseMaxMs = 2000
const pausesShown = 5

const notInForce =
  'some configuration failed to reload. Correct it before you restart a node, which may not start with it'
const notTheSame =
  'the configuration differs between the nodes, so some may accept a key that others have revoked. Give all nodes the same files and flags'

export function addStatus(program: Command): void {
  const command = withExamples(program.command('status'), 'holdfast status', 'holdfast status --json')
    .summary('show the status of every node and the current leader')
    .description(
      'Show the status that each node reports. Exits with 0 if all nodes that respond belong to one cluster, its leader has a quorum, no access file or certificate has failed to reload, and all nodes have the same access configuration. Through an endpoint with a path prefix, a node that the gateway did not choose is shown as `behind gateway`, or as `not connected` if only followers responded and none reaches it.',
    )
    .option('--strict', 'also fail during a migration, while only some nodes have --access report', false)
  withCluster(command, showStatus)
}

export async function showStatus(cluster: Cluster, { strict }: { readonly strict: boolean }): Promise<void> {
  const { environment, flags, output } = cluster
  const timeoutMs = Math.min(responseMaxMs, flags.timeout)
  const nodes = await queryNodes(environment, { endpoints: flags.endpoints, timeoutMs })
  const notJoinedReasons = await Promise.all(nodes.map((node) => whyNotJoined(environment, node, timeoutMs)))
  const [configs, pauses, expiries] = await Promise.all([
    readMemberConfigs(environment, nodes, timeoutMs),
    queryPauses(environment, nodes, timeoutMs),
    expiryRemarks(cluster, nodes, timeoutMs),
  ])
  const configErrors = configErrorRemarks(configs)
  const differences = differenceRemarks(configs)
  const leader = leaderOf(nodes)
  output.result({ leader, nodes, pauses }, () => statusLines(nodes))
  for (const remark of nodes.flatMap(shortageRemarks)) output.remark(remark)
  for (const remark of nodes.flatMap(slownessRemarks)) output.remark(remark)
  for (const remark of limitRemarks(nodes, leader)) output.remark(remark)
  for (const remark of quarantineRemarks(nodes, leader)) output.remark(remark)
  for (const remark of pauseRemarks(pauses, leader)) output.remark(remark)
  const upgrade = upgradeRemark(nodes)
  if (upgrade !== null) output.remark(upgrade)
  for (const remark of accessRemarks(nodes)) output.remark(remark)
  for (const remark of [...expiries, ...differences, ...configErrors]) output.remark(remark)
  checkOneCluster(nodes)
  const isClosed = nodes.some((node) => node.kind === 'silent' && node.why === 'no access file')
  if (leader !== null && (isClosed || configErrors.length > 0)) throw new Failure('misconfigured', notInForce)
  const isInconsistent = differences.length > 0 && (strict || !isAccessMigration(configs))
  if (leader !== null && isInconsistent) throw new Failure('misconfigured', notTheSame)
  if (leader !== null) return
  checkAdmitted(nodes)
  for (const remark of notLoadedRemarks(nodes)) output.remark(remark)
  for (const remark of notJoinedReasons.flat()) output.remark(remark)
  throw new Failure('unreachable', whyNoLeader(nodes))
}

function whyNoLeader(nodes: readonly NodeStatus[]): string {
  if (nodes.every((node) => node.kind === 'silent'))
    return 'no node responded. Check --endpoints (or HOLDFAST_ENDPOINTS), or start a local node with `holdfast dev`'
  return describeNoLeader(nodes)
}

/** Asks a node that has not joined a cluster for the reason, which it reports at /readyz. */
async function whyNotJoined(environment: Environment, node: NodeStatus, timeoutMs: number): Promise<readonly string[]> {
  if (node.kind === 'silent' || node.view.clusterId !== null) return []
  const response = await probe(environment, { endpoint: node.url, path: '/readyz', timeoutMs }).catch(() => null)
  const detail = isRecord(response?.body) ? response.body['detail'] : null
  return isString(detail) ? [printable(`${node.view.self}: ${detail}`)] : []
}

function notLoadedRemarks(nodes: readonly NodeStatus[]): readonly string[] {
  const views = nodes.flatMap((node) => (node.kind === 'answered' && node.view.clusterId !== null ? [node.view] : []))
  return views
    .filter(({ isLoaded }) => isLoaded === false)
    .map(({ self }) => printable(`${self} has not loaded its data yet, and does so when it has a leader`))
}

function statusLines(nodes: readonly NodeStatus[]): readonly string[] {
  const rows = nodeRows(nodes).map((row, index) => [...row, memoryText(nodes[index])])
  const header = [...nodeHeader, 'MEMORY']
  if (nodes.some((node) => preferredLeadersText(node) !== null)) {
    header.push('PREFERRED')
    for (const [index, row] of rows.entries()) row.push(preferredLeadersText(nodes[index]))
  }
  return tableLines(header, rows)
}

function memoryText(node: NodeStatus | undefined): string | null {
  if (node?.kind !== 'answered') return null
  if (node.view.memory === undefined) return 'not loaded'
  const { usedBytes, limitBytes } = node.view.memory
  return limitBytes === null ? bytesText(usedBytes) : `${bytesText(usedBytes)} of ${bytesText(limitBytes)}`
}

/** Each node has its own list. It is not a remark, because scripts expect no output on stderr from a healthy cluster. */
function preferredLeadersText(node: NodeStatus | undefined): string | null {
  return node?.kind === 'answered' ? node.view.preferredLeaders.join() || null : null
}

function shortageRemarks(node: NodeStatus): readonly string[] {
  if (node.kind === 'silent') return []
  const { self, leader, members } = node.view
  const shortOf = members.find(({ id }) => id === self)?.shortOf ?? null
  if (shortOf === null) return []
  const where = self === leader ? 'by all nodes' : 'by this node'
  return [printable(`${self} is low on ${shortOf}: acquires and new sessions are rejected ${where}`)]
}

function slownessRemarks(node: NodeStatus): readonly string[] {
  if (node.kind === 'silent') return []
  const { self, members } = node.view
  const cause = members.find(({ id }) => id === self)?.slowness
  return cause === undefined ? [] : [printable(`${self} is slower than the other members (cause: ${cause})`)]
}

/** Every node reports the limits of the cluster, so they are taken from one: the leader, if it has responded. */
function limitRemarks(nodes: readonly NodeStatus[], leader: string | null): readonly string[] {
  const views = nodes.flatMap((node) => (node.kind === 'answered' ? [node.view] : []))
  const reporter = views.find(({ self }) => self === leader) ?? views[0]
  return views.flatMap((view) =>
    view.nearLimits.flatMap(({ scope, detail }) => {
      if (scope !== 'cluster') return [printable(`${view.self}: ${detail}`)]
      return view === reporter ? [printable(detail)] : []
    }),
  )
}

/** Only the leader is sure to know whether a quarantine has ended. Without one, the other nodes report theirs. */
function quarantineRemarks(nodes: readonly NodeStatus[], leader: string | null): readonly string[] {
  const views = nodes.flatMap((node) => (node.kind === 'answered' ? [node.view] : []))
  const quarantine = (views.find(({ self }) => self === leader) ?? views.find((view) => view.quarantine))?.quarantine
  if (!quarantine) return []
  const { remainingMs, allLocksMs } = quarantine
  return [
    allLocksMs > 0
      ? `the cluster is in quarantine after a recovery, and grants no lock for another ${durationText(allLocksMs)}. See \`holdfast quarantine --help\``
      : `some locks are in quarantine after a recovery, for up to ${durationText(remainingMs)}. \`holdfast quarantine\` lists them`,
  ]
}

function pauseRemarks(pauses: readonly Pause[] | undefined, leader: string | null): readonly string[] {
  if (pauses === undefined)
    return leader === null ? [] : ['could not read the pauses; run `holdfast pause` to list them']
  const remarks = pauses.slice(0, pausesShown).map((pause) => printable(`${pause.scope} is ${describePause(pause)}`))
  if (pauses.length > pausesShown)
    remarks.push(`there are ${pauses.length} pauses; run \`holdfast pause\` to list them`)
  return remarks
}

/**
 * Describes the pending version upgrade as the node with the newest release sees it. Returns null if none is pending.
 */
function upgradeRemark(nodes: readonly NodeStatus[]): string | null {
  const views = nodes.flatMap((node) => (node.kind === 'answered' ? [node.view] : []))
  // Use the highest version, because a node may not have applied the upgrade yet.
  const reached = Math.max(...views.flatMap(({ version }) => version ?? []))
  const upgrades = views.flatMap(({ leader, upgrade }) =>
    leader !== null && upgrade && upgrade.to > reached ? [upgrade] : [],
  )
  const [newest] = upgrades.sort((a, b) => b.to - a.to)
  if (newest === undefined) return null
  const { to, waitingFor, finalizedInMs } = newest
  if (waitingFor !== null) return `the upgrade to cluster version ${to} is incomplete: ${waitingFor}`
  const left = finalizedInMs === null ? 'soon' : `in ${durationText(finalizedInMs)}`
  return `all nodes support cluster version ${to}. The upgrade will be finalized ${left}; until then, nodes can be rolled back`
}

function accessRemarks(nodes: readonly NodeStatus[]): readonly string[] {
  return groupByMessage(
    nodes.flatMap((node) => (node.kind === 'silent' && node.detail ? [[node.url, node.detail]] : [])),
  ).map(printable)
}
