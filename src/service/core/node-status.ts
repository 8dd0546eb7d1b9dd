// Facts about the node that responses report: its progress, its leader, and why it is not ready or rejects new work.
import type { ProblemDetails } from '../../api/problem.ts'
import type { Shortage } from '../../base/enums.ts'
import { firstClusterVersion } from '../../base/ids.ts'
import type { ClusterVersion, NodeId } from '../../base/ids.ts'
import type { LockState } from '../../lockfsm/state/state.ts'
import { shortageCodes } from '../../node/calls/calls.ts'
import type { UpgradeBlocker } from '../../node/membership/peer-versions.ts'
import type { ServedNode } from '../../node/node-interface.ts'

/** The last entry that this node's lock table has applied. A read reflects exactly the entries up to it. */
export function appliedIndex(node: ServedNode): number {
  return node.replica?.appliedIndex ?? 0
}

/** The cluster version that this node has applied. Commands must not use features of a later version. */
export function clusterVersion(node: ServedNode): ClusterVersion {
  return node.replica?.table.version ?? firstClusterVersion
}

/**
 * The lock table, for a report that passes no read barrier. Null until the node has caught up: it starts with its last
 * checkpoint or an empty table, and only a leader can tell it which entries of its log to apply again (§5.4.2).
 */
export function loadedTable({ replica }: ServedNode): LockState | null {
  return replica?.hasState === true && replica.fitness.hasCaughtUp ? replica.table : null
}

/** The rejection of a report that needs `loadedTable`. Clients retry it at another node. */
export function notLoaded(node: ServedNode): ProblemDetails {
  if (node.replica === null) return noLeader(node)
  const reason = node.replica.fitness.whyNoRequests() ?? 'this node is catching up'
  return { code: 'no_leader', detail: `${node.setup.self} has not loaded its data yet: ${reason}` }
}

/** The leader's address for clients; null if there is no leader, or this node has had no handshake with it yet. */
export function leaderUrl(node: ServedNode): string | null {
  const leader = node.replica?.leader ?? null
  return leader === null ? null : urlOf(node, leader)
}

/** The voters' addresses for clients, separated by commas. Null without a leader, because the list may be outdated. */
export function memberUrls(node: ServedNode): string | null {
  if (node.replica === null || node.replica.leader === null) return null
  let urls: string | null = null
  for (const voter of node.replica.core.raft.voters) {
    const url = urlOf(node, voter)
    if (url !== null) urls = urls === null ? url : `${urls},${url}`
  }
  return urls
}

/** A member's address for clients; null if this node has had no handshake with it yet. */
export function urlOf({ setup, peers }: ServedNode, member: NodeId): string | null {
  return member === setup.self ? setup.httpUrl : peers.httpUrlOf(member)
}

export function whyNotReady(node: ServedNode): string {
  if (node.bootstrapRecord === null) return whyNotBootstrapped(node)
  if (node.replica === null) return 'this node is still starting'
  return node.replica.fitness.whyNoRequests() ?? 'no leader responded in time'
}

export function noLeader(node: ServedNode): ProblemDetails {
  return { code: 'no_leader', detail: whyNotReady(node) }
}

/** For a cluster that is below the oldest served version. */
export function whyNotServed(node: ServedNode): string {
  return node.peerVersions.whyNotServed(clusterVersion(node), node.replica?.leader ?? null)
}

function whyNotBootstrapped({ setup: { self, members, join, noBootstrap }, peers }: ServedNode): string {
  if (join.length > 0) return 'this node is not a member yet: its log says what to do'
  if (noBootstrap === true)
    return (
      'the data directory is empty, and --no-bootstrap forbids creating a new cluster: check that the disk is ' +
      'mounted'
    )
  const missing = members.filter((member) => member !== self && !peers.isConnected(member))
  if (missing.length === 0) return 'the cluster is not bootstrapped yet'
  return (
    `the cluster is not bootstrapped yet: ${self} cannot reach ${missing.join(', ')}. Start them; if they are ` +
    'running, see their logs'
  )
}

const lacking: Readonly<Record<Shortage, string>> = { disk: 'disk space', memory: 'memory' }

/** For another member, this is the shortage that it announced last. */
export function shortageOf(node: ServedNode, member: NodeId): Shortage | null {
  return member === node.setup.self ? node.space.shortage : (loadedTable(node)?.epochs.get(member)?.shortage ?? null)
}

/** The error that a shortage at `member` causes for clients of this node, or null if there is no shortage. */
export function shortageProblem(node: ServedNode, member: NodeId | null): ProblemDetails | null {
  const shortage = member === null ? null : shortageOf(node, member)
  if (shortage === null) return null
  const who = member === node.replica?.leader ? `the leader, ${member},` : `node ${member}`
  return { code: shortageCodes[shortage], detail: `${who} is low on ${lacking[shortage]}` }
}

/** Why this node or the leader has rejected a call with this code. */
export function whyRejected(node: ServedNode, code: 'disk_low' | 'overloaded'): string {
  const { self } = node.setup
  const leader = node.replica?.leader ?? null
  const known = shortageProblem(node, self) ?? shortageProblem(node, leader)
  if (known?.code === code) return known.detail
  // The leader's rejection can arrive before its announcement of the shortage.
  if (code === 'disk_low') return `the leader${leader === null ? '' : `, ${leader},`} is low on disk space`
  return `too many calls are in progress at ${self}${leader === null || leader === self ? '' : ` or at the leader, ${leader}`}`
}

export function whyMissing(
  { member, releaseInfo, isConnected }: UpgradeBlocker,
  without: readonly NodeId[] = [],
): string {
  if (!isConnected) {
    return (
      `${member} cannot be reached. Start it with the new release or, if it is permanently lost, list it in ` +
      '`without`'
    )
  }
  const release = releaseInfo === null ? 'a release that it has not reported yet' : `Holdfast ${releaseInfo.release}`
  if (without.includes(member))
    return `${member} runs ${release}: only permanently lost members can be listed in \`without\``
  return `${member} runs ${release}. Upgrade it first`
}
