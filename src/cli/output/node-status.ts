// The result of querying one node, and the functions that derive the leader and the node table from such results.
import type { ClusterStatus } from '../../client/internal.ts'
import { bytesText, printable } from './table.ts'
import type { Cell } from './table.ts'

/** `status --json` prints these objects, so scripts depend on the fields and on the values of `why`. */
export type NodeStatus =
  | { readonly kind: 'answered'; readonly url: string; readonly view: ClusterStatus }
  | {
      readonly kind: 'silent'
      readonly url: string
      readonly why: string
      readonly denied?: true
      readonly detail?: string
    }

/** The `why` of a running member that a gateway has not chosen for any request. */
export const behindGateway = 'behind gateway'

/** Returns the leader that a quorum of its cluster's voters follows, or null if the responses show no such leader. */
export function leaderOf(nodes: readonly NodeStatus[]): string | null {
  for (const node of nodes) {
    if (node.kind === 'silent' || node.view.leader === null) continue
    const { leader, members, clusterId } = node.view
    const followers = new Set(
      nodes.flatMap((other) =>
        other.kind === 'answered' && other.view.clusterId === clusterId && other.view.leader === leader
          ? [other.view.self]
          : [],
      ),
    )
    // Members count as followers if the leader is connected to them. If the leader did not respond, use the view of a
    // follower connected to it: a leader without a quorum steps down within an election timeout.
    const leaderNode = nodes.find((other) => other.kind === 'answered' && other.view.self === leader)
    const connected = (leaderNode?.kind === 'answered' ? leaderNode : node).view.members.filter(
      ({ reachable }) => reachable,
    )
    if (connected.some(({ id }) => id === leader)) for (const { id } of connected) followers.add(id)
    const voters = members.filter(({ learner }) => learner !== true)
    if (voters.filter(({ id }) => followers.has(id)).length * 2 > voters.length) return leader
  }
  return null
}

/**
 * Says that no leader was found, and what to do. It speaks for the cluster only if every member has responded, because
 * the others may be on the far side of a network partition, and have a quorum there.
 */
export function describeNoLeader(nodes: readonly NodeStatus[]): string {
  const views = nodes.flatMap((node) => (node.kind === 'answered' ? [node.view] : []))
  const responding = new Set(views.map(({ self }) => self))
  const missing = new Set(views.flatMap(({ members }) => members.map(({ id }) => id))).difference(responding)
  const names = (ids: ReadonlySet<string>): string => printable([...ids].join(', '))
  // A node that waits to join lists only itself.
  if (missing.size === 0 && views.every(({ clusterId }) => clusterId === null))
    return (
      `no node that responded (${names(responding)}) is a member of a cluster yet. ` +
      'Check their logs, or add the URL of a member to --endpoints'
    )
  if (missing.size === 0) return 'the cluster has no leader with a quorum. All members are running; check their logs'
  return (
    `no leader with a quorum is known to ${names(responding)}. The members that did not respond (${names(missing)}) ` +
    'may still be granting locks. Check them from their own hosts, and start those that are down'
  )
}

export const nodeHeader = ['NODE', 'ROLE', 'TERM', 'LEADER', 'COMMIT', 'APPLIED', 'LOG', 'ADDRESS', 'VERSION']

/**
 * Returns one table row per node. An unresponsive node is labeled with the member id that other nodes report for it.
 */
export function nodeRows(nodes: readonly NodeStatus[]): readonly (readonly Cell[])[] {
  const members = nodes.flatMap((node) => (node.kind === 'answered' ? node.view.members : []))
  return nodes.map((node) => {
    if (node.kind === 'answered') return viewRow(node)
    const id = members.find(({ httpUrl }) => httpUrl === node.url)?.id ?? null
    return [id, node.denied ? 'denied' : node.why, null, null, null, null, null, node.url, null]
  })
}

function viewRow({ url, view }: Extract<NodeStatus, { kind: 'answered' }>): readonly Cell[] {
  const { self, members, term, leader, commitIndex, appliedIndex, log, clusterId } = view
  const own = members.find(({ id }) => id === self)
  const role = clusterId === null ? 'no cluster' : own?.learner === true ? 'learner' : (own?.role ?? 'unknown')
  const program = own?.program
  return [self, role, term, leader, commitIndex, appliedIndex, bytesText(log.bytes), url, program ?? null]
}

/** Groups the nodes by message and returns one text per message: `n1, n2: message`. */
export function groupByMessage(messages: readonly (readonly [who: string, what: string])[]): readonly string[] {
  const groups = new Map<string, Set<string>>()
  for (const [who, what] of messages) groups.set(what, (groups.get(what) ?? new Set<string>()).add(who))
  return [...groups].map(([what, who]) => `${[...who].join(', ')}: ${what}`)
}
