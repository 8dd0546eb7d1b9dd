// The interface of an injectable fault, and the parts of the test cluster that it can act on.
import type { Random } from '../../support/random.ts'
import type { ClientProcesses } from './client-processes.ts'
import type { FarSide } from './far-side.ts'
import type { Member } from './member.ts'
import type { LinkFault } from './peer-network.ts'
import type { ClusterNode } from '../../support/processes/process-cluster.ts'

export interface PeerNetwork extends AsyncDisposable {
  /** Completes the phrase `3 members ...` in reports. */
  readonly name: string
  readonly nodes: readonly ClusterNode[]
  /** Faults that only this kind of network can produce. */
  readonly faults: readonly Fault[]
  /** Applies the link faults, and resolves to a function that heals them. */
  addLinkFaults(troubles: readonly LinkFault[]): Promise<() => Promise<void>>
}

export interface Testbed {
  readonly members: readonly Member[]
  readonly network: PeerNetwork
  readonly farSide: FarSide
  readonly clientProcesses: ClientProcesses
  /** Returns the last known leader, or a random member if there is none. */
  leader(): Member
}

export interface Fault {
  /** A short description. The report counts faults by name. */
  readonly name: string
  /** Injects the fault, and resolves once it has been healed. */
  inject(context: FaultContext): Promise<void>
}

export interface FaultContext extends Testbed {
  readonly random: Random
  /** Adds details to the timeline: which member was affected, and how. */
  describe(text: string): void
}

/** Picks the member to fault: the leader half of the time, because that is most disruptive, otherwise a random one. */
export function target({ random, leader, members }: FaultContext): Member {
  return random.chance(0.5) ? leader() : random.pick(members)
}
