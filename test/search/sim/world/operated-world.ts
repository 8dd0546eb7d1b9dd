// The part of the world (world.ts) that the simulated operator observes and acts on.
import type { NodeId } from '../../../../src/base/ids.ts'
import type { Failure } from '../../../../src/node/host/host.ts'
import type { RaftChecks } from '../checks/raft-checks.ts'
import type { RareEventCounter } from '../coverage/rare-events.ts'
import type { Random } from '../../../support/random.ts'
import type { Timeline } from '../engine/timeline.ts'
import type { Machine } from '../machines/machine.ts'
import type { Scenario } from '../scenario/parameters.ts'
import type { DataLosses } from './data-loss.ts'

export interface OperatedWorld {
  readonly scenario: Scenario
  readonly timeline: Timeline
  readonly random: Random
  readonly machines: readonly Machine[]
  readonly leader: Machine | null
  readonly dataLosses: DataLosses
  readonly rareEvents: RareEventCounter
  readonly failures: Map<NodeId, Failure>
  readonly wiped: Set<NodeId>
  readonly raftChecks: RaftChecks
  machine(id: NodeId): Machine
  run(until: number, done?: () => boolean): boolean
  note(text: string): void
}
