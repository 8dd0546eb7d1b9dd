// Queries each node for its own view of the cluster, and checks that the nodes accept the caller and form one cluster.
import { setTimeout as sleep } from 'node:timers/promises'
import {
  adviceIn,
  ExchangeError,
  isClusterView,
  isPause,
  isTlsFailure,
  listOf,
  parseRejection,
  shapeOf,
} from '../../client/internal.ts'
import type { ClusterStatus, Environment, Pause } from '../../client/internal.ts'
import { isBehindGateway } from '../../client/settings/endpoint-list.ts'
import type { Cluster } from './connection.ts'
import { Failure } from './failures.ts'
import { probe } from './probe.ts'
import type { ProbeEnvironment } from './probe.ts'
import { behindGateway, describeNoLeader } from '../output/node-status.ts'
import type { NodeStatus } from '../output/node-status.ts'
import { printable } from '../output/table.ts'

/** How long an unresponsive endpoint may delay a command that other nodes can serve. */
const probeTimeoutMs = 1000
const pollMs = 200
/** Two rounds over five nodes, because the requests of other clients also advance a gateway's rotation. */
const gatewayQueriesMax = 10
/** A gateway may choose a node that hangs, and a cluster of five works with two such nodes. */
const hungNodesMax = 2

/**
 * Queries the endpoints, then the other members that they report. Returns the results in that order, failures included.
 */
export async function queryNodes(
  environment: ProbeEnvironment,
  options: { readonly endpoints: readonly string[]; readonly timeoutMs: number },
): Promise<readonly NodeStatus[]> {
  const query = (url: string): Promise<NodeStatus> => queryNode(environment, url, options.timeoutMs)
  if (isBehindGateway(options.endpoints)) return queryThroughGateway(options.endpoints, query)
  const first = await Promise.all(options.endpoints.map(query))
  const answered = new Set(first.flatMap((node) => (node.kind === 'answered' ? [node.view.self] : [])))
  const urls = new Set<string>(options.endpoints)
  const others = first.flatMap((node) => {
    if (node.kind === 'silent') return []
    return node.view.members.flatMap(({ id, httpUrl }) => {
      if (httpUrl === null || answered.has(id) || urls.has(httpUrl)) return []
      urls.add(httpUrl)
      return [httpUrl]
    })
  })
  const second = await Promise.all(others.map(query))
  // A down node may appear twice, as an endpoint and under its advertised URL, and cannot confirm that both are the
  // same node. If at least as many members are down as unidentified endpoints, list only the members.
  const known = first.flatMap((node) =>
    node.kind === 'answered' ? node.view.members.map(({ httpUrl }) => httpUrl) : [],
  )
  const unidentified = first.filter((node) => isDown(node) && !known.includes(node.url))
  const areMembers = unidentified.length <= second.filter(isDown).length
  const views = viewsOf(first)
  return [
    ...first.filter((node) => !areMembers || !unidentified.includes(node)),
    ...second.map((node) => asUnreachable(node, views) ?? node),
  ]
}

/** Like `queryNodes` for the command's endpoints, on new connections. `--timeout` can shorten `timeoutMaxMs`. */
export async function surveyNodes(cluster: Cluster, timeoutMaxMs: number): Promise<readonly NodeStatus[]> {
  await using separate = cluster.openSeparately()
  const { endpoints, timeout } = cluster.flags
  return await queryNodes(separate.environment, { endpoints, timeoutMs: Math.min(timeoutMaxMs, timeout) })
}

/**
 * Inside a container or behind a port forward, the advertised URL of a running member may be unreachable or belong to
 * another cluster. Reports that case if a responding node is connected to the member; otherwise returns null.
 */
function asUnreachable(node: NodeStatus, views: readonly ClusterStatus[]): NodeStatus | null {
  const { url } = node
  for (const { self, clusterId, members } of views) {
    const member = members.find(({ httpUrl, reachable }) => httpUrl === url && reachable)
    const leadsElsewhere = node.kind === 'answered' ? (node.view.clusterId ?? clusterId) !== clusterId : isDown(node)
    if (member === undefined || clusterId === null || !leadsElsewhere) continue
    const detail = `${member.id} is connected to ${self}, but cannot be reached at this URL. Add a reachable URL for it to --endpoints`
    return { kind: 'silent', url, why: 'unreachable', detail }
  }
  return null
}

/**
 * A gateway chooses the node, so it is asked repeatedly for the views of the other members. Until the leader has
 * responded, all views may be those of nodes that are isolated or have not joined yet.
 */
async function queryThroughGateway(
  endpoints: readonly string[],
  queryOnce: (url: string) => Promise<NodeStatus>,
): Promise<readonly NodeStatus[]> {
  let retriesLeft = hungNodesMax
  const query = async (url: string): Promise<NodeStatus> => {
    const node = await queryOnce(url)
    if (node.kind === 'answered' || node.why !== reasons.silent || retriesLeft === 0) return node
    retriesLeft--
    return query(url)
  }
  const first = await Promise.all(endpoints.map(query))
  const gateway = first.find((node) => node.kind === 'answered')
  if (gateway === undefined) return first
  const nodes = [...first]
  const isComplete = (): boolean => includesLeader(nodes) && !missingMembers(nodes).some(({ reachable }) => reachable)
  for (let sent = 0; sent < gatewayQueriesMax && !isComplete(); sent++) {
    const node = await query(gateway.url)
    if (node.kind === 'silent') {
      if (node.detail !== undefined) nodes.push(node)
      break
    }
    if (viewsOf(nodes).every(({ self }) => self !== node.view.self)) nodes.push(node)
  }
  return [...nodes, ...describeMissingMembers(nodes)]
}

/** Describes the members that a gateway has not chosen by whether a responding node is connected to them. */
function describeMissingMembers(nodes: readonly NodeStatus[]): readonly NodeStatus[] {
  const whyDisconnected = includesLeader(nodes) ? reasons.refused : 'not connected'
  const statuses = new Map<string, NodeStatus>()
  for (const { id, httpUrl: url, reachable } of missingMembers(nodes))
    if (url !== null && (reachable || !statuses.has(id)))
      statuses.set(id, { kind: 'silent', url, why: reachable ? behindGateway : whyDisconnected })
  return [...statuses.values()]
}

/** The members that have not responded, once for each view that lists them. */
function missingMembers(nodes: readonly NodeStatus[]): ClusterStatus['members'] {
  const views = viewsOf(nodes)
  return views.flatMap(({ members }) => members).filter(({ id }) => views.every(({ self }) => self !== id))
}

function includesLeader(nodes: readonly NodeStatus[]): boolean {
  return viewsOf(nodes).some(({ self, leader }) => self === leader)
}

function viewsOf(nodes: readonly NodeStatus[]): readonly ClusterStatus[] {
  return nodes.flatMap((node) => (node.kind === 'answered' ? [node.view] : []))
}

/** Includes the message only if it says what to change at a gateway. */
function asForeign(url: string, message = ''): NodeStatus {
  return { kind: 'silent', url, why: reasons.bad_answer, ...(adviceIn(message) !== '' && { detail: message }) }
}

function isDown(node: NodeStatus): boolean {
  return node.kind === 'silent' && (node.why === reasons.refused || node.why === reasons.silent)
}

async function queryNode(environment: ProbeEnvironment, url: string, timeoutMs: number): Promise<NodeStatus> {
  try {
    const response = await probe(environment, { endpoint: url, path: '/v1/cluster', timeoutMs })
    const { status, body } = response
    const { code, message: detail } = parseRejection(response, {})?.error ?? {}
    if (detail !== undefined && (status === 401 || status === 403))
      return { kind: 'silent', url, why: 'refused', denied: true, detail }
    if (detail !== undefined && code === 'overloaded') return { kind: 'silent', url, why: code, detail }
    // This request needs no leader, so the code comes only from a node that serves no clients.
    if (detail !== undefined && code === 'no_leader') return { kind: 'silent', url, why: 'no access file', detail }
    return isClusterView(body) ? { kind: 'answered', url, view: body } : asForeign(url, detail)
  } catch (error) {
    if (!(error instanceof ExchangeError)) throw error
    // Include the details of a TLS error: the node is running, and a bare "down" would suggest that it has crashed.
    if (isTlsFailure(error)) return { kind: 'silent', url, why: 'no TLS link', detail: error.message }
    if (error.kind === 'bad_answer') return asForeign(url, error.message)
    return { kind: 'silent', url, why: reasons[error.kind] }
  }
}

const reasons: Readonly<Record<ExchangeError['kind'], string>> = {
  refused: 'down',
  lost: 'disconnected',
  silent: 'no answer',
  bad_answer: 'not Holdfast',
  aborted: 'not asked',
}

/** The leader, or else another node that has loaded its data, preferably one that knows a leader. */
export function bestInformed(nodes: readonly NodeStatus[]): Extract<NodeStatus, { kind: 'answered' }> | undefined {
  const loaded = nodes.filter((node) => node.kind === 'answered').filter(({ view }) => view.isLoaded !== false)
  return loaded.find(({ view }) => view.self === view.leader) ?? loaded.find(knowsLeader) ?? loaded[0]
}

const hasPauses = shapeOf({ pauses: listOf(isPause) })

/**
 * Asks one of the nodes that responded for its pauses, preferably the leader. This needs no quorum. Resolves to undefined
 * if the node does not report them.
 */
export async function queryPauses(
  environment: Environment,
  nodes: readonly NodeStatus[],
  timeoutMs: number,
): Promise<readonly Pause[] | undefined> {
  const asked = bestInformed(nodes)
  if (asked === undefined) return undefined
  const request = { endpoint: asked.url, path: '/v1/pauses?consistency=stale', timeoutMs }
  const body = (await probe(environment, request).catch(() => null))?.body
  return hasPauses(body) ? body.pauses : undefined
}

/** Throws a `Failure` if no node returned its view and at least one denied access or rejected the request. */
export function checkAdmitted(nodes: readonly NodeStatus[]): void {
  const silent = nodes.filter((node) => node.kind === 'silent')
  if (silent.length < nodes.length) return
  if (silent.some(({ denied }) => denied))
    throw new Failure(
      'refused',
      'the nodes require an access key with read permission. Set HOLDFAST_KEY or HOLDFAST_KEY_FILE',
    )
  const full = silent.find(({ why }) => why === 'overloaded' || why === 'no access file')
  if (full !== undefined) throw new Failure('unreachable', printable(`${full.url}: ${full.detail ?? full.why}`))
}

/** Throws a `Failure` if the nodes belong to more than one cluster. */
export function checkOneCluster(nodes: readonly NodeStatus[]): void {
  const views = nodes.flatMap((node) => (node.kind === 'answered' && node.view.clusterId !== null ? [node.view] : []))
  const clusters = [...new Set(views.map(({ clusterId }) => clusterId))]
  if (clusters.length > 1) {
    const parts = clusters.map(
      (id) => `${views.flatMap(({ clusterId, self }) => (clusterId === id ? [self] : [])).join(', ')} in ${id}`,
    )
    throw new Failure(
      'refused',
      `these nodes belong to ${clusters.length} clusters, which grant the same locks independently: ${parts.join('; ')}. Keep the cluster with the higher fencing tokens, and add the other nodes to it with empty data directories and --join`,
    )
  }
}

/** Rejects with a `Failure` if the endpoints belong to more than one cluster, since a command could act on either. */
export async function requireOneCluster(cluster: Cluster): Promise<void> {
  checkOneCluster(await compareEndpoints(cluster))
}

/** Queries each endpoint briefly. Returns nothing for a single endpoint, which cannot be compared with another. */
export async function compareEndpoints(cluster: Cluster): Promise<readonly NodeStatus[]> {
  const { endpoints, timeout } = cluster.flags
  if (endpoints.length === 1) return []
  await using separate = cluster.openSeparately()
  return await Promise.all(
    endpoints.map((url) => queryNode(separate.environment, url, Math.min(probeTimeoutMs, timeout))),
  )
}

/**
 * Waits until the cluster has a leader. Otherwise a request would be retried until its timeout, and the last,
 * interrupted attempt would leave the outcome unknown. Resolves to the survey that ended the wait.
 */
export async function requireLeader(cluster: Cluster): Promise<readonly NodeStatus[]> {
  const query = () => surveyNodes(cluster, probeTimeoutMs)
  const until = performance.now() + cluster.flags.timeout
  const first = await query()
  // If no member responds, the request itself reports why. Later silence does not mean that there is a leader.
  if (!isLeaderless(first)) return first
  for (; performance.now() < until; await sleep(pollMs)) {
    const nodes = await query()
    if (nodes.some(knowsLeader)) return nodes
  }
  throw new Failure(
    'unreachable',
    `${describeNoLeader(first)}. Nothing was done. Only if half or more of the voters are permanently lost, see \`holdfast recover --help\``,
  )
}

/**
 * The endpoints whose nodes know a leader, or all of them if none does. A member that has to be moved or needs a new disk
 * has no leader until that change is made, so it cannot make the change itself.
 */
export function endpointsWithLeader(endpoints: readonly string[], nodes: readonly NodeStatus[]): readonly string[] {
  const withLeader = endpoints.filter((url) => nodes.some((node) => node.url === url && knowsLeader(node)))
  return withLeader.length > 0 ? withLeader : endpoints
}

function knowsLeader(node: NodeStatus): boolean {
  return node.kind === 'answered' && node.view.leader !== null
}

/** Whether at least one member responded and none of the responding members knows a leader. */
function isLeaderless(nodes: readonly NodeStatus[]): boolean {
  return nodes.some((node) => node.kind === 'answered' && node.view.clusterId !== null) && !nodes.some(knowsLeader)
}
