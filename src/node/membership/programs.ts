// Which program each member runs, and when the cluster can use what all of them know (DESIGN 9). A raise closes the way
// back, because the program before cannot store it. So the leader waits until every member has run a newer program for
// some time, or until an operator says so.
//
// A member that is out of reach may come back with the program before. The leader does not raise without it; only an
// operator knows that it is gone for good.
import type { Introduction, Program } from '../../codec/introduction.ts'
import type { ClusterVersion, DiskId, NodeId } from '../../base/ids.ts'
import { asClusterVersion } from '../../base/ids.ts'

export interface ProgramsSetup {
  readonly self: NodeId
  readonly program: Program
  /** How long after the last member came with a newer program the leader raises the version. */
  readonly finalizeAfterMs: number
}

export interface ProgramsParts {
  now(): number
  /** All present members, learners included. */
  members(): readonly NodeId[]
  isConnected(member: NodeId): boolean
}

/** Why the version cannot be raised now: the first member that lacks it, and its program, if that is known. */
export interface MissingProgram {
  readonly member: NodeId
  readonly program: Program | null
  readonly isConnected: boolean
}

export class Programs {
  readonly #setup: ProgramsSetup
  readonly #parts: ProgramsParts
  readonly #known = new Map<NodeId, Program>()
  /** The disk with which each other member has told its program. */
  readonly #disks = new Map<NodeId, DiskId>()
  /** When a member was last found to run another program than before, or for the first time. */
  #changedAt: number
  /** Whether this process took part in the bootstrap, and so has seen every release that the cluster has run. */
  #isNewCluster = false
  /** The newest version that every release seen so far supports. */
  #lowestSeen: ClusterVersion

  constructor(setup: ProgramsSetup, parts: ProgramsParts) {
    this.#setup = setup
    this.#parts = parts
    this.#changedAt = parts.now()
    this.#lowestSeen = setup.program.knows
    this.#known.set(setup.self, setup.program)
  }

  /** To be called when this process has taken part in the founding of the cluster. */
  founded(): void {
    this.#isNewCluster = true
  }

  /**
   * To be called when a member has introduced itself. Before it belongs to the cluster it says nothing of its program. What
   * it ran with a disk that is lost says nothing either: the new one may be started with the program before.
   */
  met({ node, diskId, founding, program }: Introduction): void {
    if (!founding.founded) {
      if (this.#disks.get(node) !== diskId) this.#known.delete(node)
      return
    }
    this.#disks.set(node, diskId)
    const before = this.#known.get(node)
    if (before?.release === program.release && before.knows === program.knows) return
    this.#known.set(node, program)
    this.#changedAt = this.#parts.now()
    if (program.knows < this.#lowestSeen) this.#lowestSeen = program.knows
  }

  /** The program of a member; null if it has not introduced itself since this process began. */
  of(member: NodeId): Program | null {
    return this.#known.get(member) ?? null
  }

  /** The newest version that all members know, except for those in `without`; the cluster can have it. */
  common(without: readonly NodeId[] = []): ClusterVersion {
    const members = this.#parts.members().filter((member) => !without.includes(member))
    return asClusterVersion(Math.min(...members.map((member) => this.of(member)?.knows ?? 1)))
  }

  /**
   * The first member that stands against a version above `current`; null if there is none. A member in `without` is
   * gone, so it must not be connected.
   */
  missing(current: ClusterVersion, without: readonly NodeId[]): MissingProgram | null {
    for (const member of this.#parts.members()) {
      const [program, isConnected] = [this.of(member), this.#isConnected(member)]
      const isReady = without.includes(member) ? !isConnected : isConnected && (program?.knows ?? 1) > current
      if (!isReady) return { member, program, isConnected }
    }
    return null
  }

  /** The version to which the leader raises the cluster now; null if it has to wait, or there is nothing newer. */
  due(current: ClusterVersion): ClusterVersion | null {
    const version = this.common()
    if (version <= current || this.missing(current, []) !== null) return null
    if (this.#parts.now() - this.#changedAt >= this.#setup.finalizeAfterMs) return version
    // A new cluster need not wait for a version that prevents no rollback.
    return this.isFirstRaiseAhead(current) ? this.#lowestSeen : null
  }

  /** A new cluster serves for a moment with the first version, until its members have told each other their programs. */
  isFirstRaiseAhead(current: ClusterVersion): boolean {
    return this.#isNewCluster && this.#lowestSeen > current
  }

  /** How long the way back stays open; null if nothing newer is known to all, or a member is missing. */
  dueInMs(current: ClusterVersion): number | null {
    if (this.common() <= current || this.missing(current, []) !== null) return null
    return Math.max(0, Math.ceil(this.#changedAt + this.#setup.finalizeAfterMs - this.#parts.now()))
  }

  #isConnected(member: NodeId): boolean {
    return member === this.#setup.self || this.#parts.isConnected(member)
  }
}
