// Draws what a cluster is like before the faults of a liveness run: where its nodes are, how much work they have, and
// a fault that has come and gone.
import type { NodeId } from '../../../../src/base/ids.ts'
import type { Random } from '../../../support/random.ts'
import type { Fault } from './cluster.ts'
import { drawLoss, drawSlowness } from './scenario.ts'

export interface Setting {
  readonly regions: readonly (readonly NodeId[])[]
  /** The round trip from each region to the next, in a circle. */
  readonly roundTripsMs: readonly number[]
  /** Ordinary work for every node, or null. */
  readonly load: Fault | null
  readonly earlier: { readonly node: NodeId; readonly fault: Fault; readonly forMs: number } | null
}

/** `ids` has the leader first. */
export function drawSetting(random: Random, ids: readonly NodeId[]): Setting {
  const sizes = random.pick(ids.length === 3 ? [[3], [3], [1, 1, 1], [2, 1], [2, 1]] : [[5], [2, 2, 1], [1, 2, 2]])
  const unplaced = [...ids]
  const regions = sizes.map((size) => unplaced.splice(0, size))
  const roundTripsMs = sizes.slice(sizes.length < 3 ? 1 : 0).map(() => random.pick([70, 100, 140, 140]))
  const load = random.chance(0.25) ? ({ kind: 'work', workingMs: 8, idleMs: 82 } as const) : null
  const freeze = { kind: 'pauses', stoppedMs: 5000, runningMs: 100 } as const
  const fault = random.pick<Fault>([drawSlowness(random), drawLoss(random), drawLoss(random), freeze, busy])
  const earlier = { node: random.pick(ids), fault, forMs: random.whole(6000, 9000) }
  return { regions, roundTripsMs, load, earlier: random.chance(0.5) ? earlier : null }
}

const busy: Fault = { kind: 'work', workingMs: 150, idleMs: 20 }

/** Whether the node is alone in its region, and a quorum is in another. Such a leader has slow links without any fault. */
export function isRemote({ regions }: Setting, node: NodeId): boolean {
  return regions.length === 2 && regions[1]?.includes(node) === true
}
