// Draws the `--preferred-leaders` of a liveness run, and tells the transfers that they cause from other leader changes.
import { assert } from '../../../../src/base/assert.ts'
import { asNodeId } from '../../../../src/base/ids.ts'
import type { NodeId } from '../../../../src/base/ids.ts'
import { defaultRaftOptions } from '../../../../src/raft/options.ts'
import type { Random } from '../../../support/random.ts'
import type { LogLine, SlowCluster } from './cluster.ts'

/** A run is too short for the wait before a fourth attempt. */
const transfersPerMemberMax = 3

export interface Preferences {
  /** The list of each node. */
  readonly lists: readonly (readonly NodeId[])[]
  /** How long the cluster runs before its first fault, which may thus come before, during or after a transfer. */
  readonly calmMs: number
}

export function drawPreferences(random: Random, nodes: number): Preferences {
  const ids = Array.from({ length: nodes }, (_, position) => asNodeId(`n${position + 1}`))
  const kind = random.pick(['none', 'same', 'same', 'different'] as const)
  if (kind === 'none') return { lists: ids.map(() => []), calmMs: 0 }
  const common = [...new Set(Array.from({ length: random.whole(1, 2) }, () => random.pick(ids)))]
  const lists = ids.map(() => (kind === 'same' ? common : ids.filter(() => random.chance(0.5))))
  return { lists, calmMs: random.whole(0, 12_000) }
}

interface Transfer extends LogLine {
  readonly to: NodeId
}

/** The transfers to preferred leaders that were started, whether or not they succeeded. */
export function transfersOf(cluster: SlowCluster): readonly Transfer[] {
  return cluster.log.flatMap((line) => {
    const to = /^transferring leadership to (\w+), because it is a preferred leader/.exec(line.message)?.[1]
    return to === undefined ? [] : [{ to: asNodeId(to), ...line }]
  })
}

/** Waits until the deadline of the latest transfer has passed. */
export async function awaitTransfer(cluster: SlowCluster): Promise<void> {
  const startedAt = transfersOf(cluster).at(-1)?.at ?? -Infinity
  const leftMs = startedAt + defaultRaftOptions.electionTimeoutMaxMs - cluster.time.now()
  if (leftMs > 0) await cluster.sleep(leftMs)
}

/**
 * Whether the leader of `term` still leads, or has handed over to a preferred leader that still does. A successor with a
 * fault may have lost leadership again.
 */
export function isStableSince(
  cluster: SlowCluster,
  term: number,
  isHealthy: (node: NodeId) => boolean = () => true,
): boolean {
  if (cluster.term === term) return true
  const transfer = transfersOf(cluster).findLast((each) => each.term === term)
  if (transfer === undefined) return false
  return !isHealthy(transfer.to) || (cluster.term === term + 1 && cluster.leader === transfer.to)
}

export function checkTransfers(cluster: SlowCluster, { lists }: Preferences): void {
  const listOf = (node: NodeId): readonly NodeId[] => lists[cluster.ids.indexOf(node)] ?? []
  const transfers = transfersOf(cluster)
  for (const { node, to } of transfers) {
    const isAgreed = listOf(node).includes(to) && listOf(to).includes(to) && !listOf(node).includes(node)
    assert(isAgreed, () => `${node} transferred leadership to ${to} against their lists`)
    const count = transfers.filter((each) => each.to === to).length
    assert(count <= transfersPerMemberMax, () => `L3: leadership was transferred to ${to} ${count} times`)
  }
}
