// Draws the faults of a liveness run. A majority of the nodes, the core, is healed after a short time, while the faults
// of the other nodes stay. In some runs the core stays slow too, within the limits that the guarantees state.
import type { NodeId } from '../../../../src/base/ids.ts'
import { majority } from '../../../../src/raft/quorum.ts'
import type { Random } from '../../../support/random.ts'
import { hungMs } from './cluster.ts'
import type { Fault } from './cluster.ts'

type NodeFault = readonly [NodeId, Fault]

export interface Scenario {
  /** `healthy`: the core has no lasting fault. `slow`: the only majority is slow. `uniform`: all are equally slow. */
  readonly majority: 'healthy' | 'slow' | 'uniform'
  readonly core: readonly NodeId[]
  readonly passing: readonly NodeFault[]
  readonly passingMs: number
  readonly lasting: readonly NodeFault[]
}

interface Placement {
  readonly ids: readonly NodeId[]
  readonly leader: NodeId | null
  readonly hasRegions: boolean
}

export function drawScenario(random: Random, { ids, leader, hasRegions }: Placement): Scenario {
  // Faults of the leader matter most, so it is outside the core more often than chance would have it.
  const shuffled = ids
    .map((id) => ({ id, rank: id === leader && random.chance(0.4) ? 1 : random.next() }))
    .sort((a, b) => a.rank - b.rank)
    .map(({ id }) => id)
  const core = shuffled.slice(0, majority(ids.length))
  const others = shuffled.slice(majority(ids.length))
  const kind = random.pick(['healthy', 'healthy', 'healthy', 'healthy', 'slow', 'slow', 'uniform'] as const)
  const calm = { majority: kind, core, passing: [], passingMs: 0 }
  // Writes of 2 s within the quorum leave a call no time for round trips between regions.
  const slowness = drawSlowness(random, hasRegions ? 1500 : 2000)
  if (kind === 'uniform') return { ...calm, core: ids, lasting: ids.map((id) => [id, slowness]) }
  if (kind === 'slow') {
    const slow = core.slice(0, random.whole(1, core.length)).map((id): NodeFault => [id, slowness])
    return { ...calm, lasting: [...slow, ...others.map((id): NodeFault => [id, drawLoss(random)])] }
  }
  const lasting = others.flatMap((id) => drawLasting(random, core).map((fault): NodeFault => [id, fault]))
  if (random.chance(0.6)) return { ...calm, lasting }
  const passing: NodeFault = [random.pick(core), random.pick([slowness, drawLoss(random)])]
  return { ...calm, lasting, passing: [passing], passingMs: random.whole(200, 3000) }
}

export function drawSlowness(random: Random, writeMaxMs = 2000): Fault {
  return random.pick<Fault>([
    { kind: 'disk', writeMs: random.pick([200, 700, 1000, 1500, writeMaxMs]) },
    { kind: 'pauses', stoppedMs: random.whole(200, 320), runningMs: random.whole(60, 150) },
    { kind: 'latency', roundTripMs: random.pick([150, 300, 450, 600]) },
  ])
}

export function drawLoss(random: Random): Fault {
  return random.pick<Fault>([{ kind: 'crash' }, { kind: 'cut', direction: 'both' }])
}

/** One fault, or two of different kinds. */
function drawLasting(random: Random, core: readonly NodeId[]): readonly Fault[] {
  const draw = (): Fault => {
    const links = random.chance(0.3) ? { peers: [random.pick(core)] } : {}
    return random.pick<Fault>([
      drawSlowness(random),
      drawSlowness(random),
      drawLoss(random),
      { kind: 'disk', writeMs: random.pick([4000, hungMs, hungMs]) },
      { kind: 'pauses', stoppedMs: random.whole(200, 900), runningMs: random.whole(20, 300) },
      { kind: 'latency', roundTripMs: random.whole(150, 2500), ...links },
      { kind: 'bandwidth', bytesPerSecond: random.pick([500, 1000]), ...links },
      { kind: random.pick(['cut', 'firewall', 'firewall']), direction: random.pick(['in', 'out']), ...links },
    ])
  }
  const first = draw()
  const second = draw()
  return first.kind !== second.kind && random.chance(0.25) ? [first, second] : [first]
}
