// Tracks which disks of a world have lost data that they had confirmed. At any time that may be only a minority of the
// members, which is all that Holdfast promises to survive (S3). A loss ends when the machine is a full member
// again: restarted since, on a disk that may vote, with a state of its own.
import type { NodeId } from '../../../src/base/ids.ts'
import { isVoter } from '../../../src/raft/members.ts'
import type { MemoryDisk } from '../../../src/testing/memory-disk.ts'
import type { Machine } from '../machines/machine.ts'

export type DataLoss = 'lost' | 'rottenLog' | 'rottenState' | 'lostTail'

interface Hurt {
  readonly machine: Machine
  readonly loss: DataLoss
  readonly disk: MemoryDisk
  /** How often its process had started by then: only a later process has noticed the damage. */
  readonly starts: number
}

export class DataLosses {
  readonly #voters: () => readonly NodeId[]
  /** Machines whose disk is lost for good. */
  readonly #wiped: ReadonlySet<NodeId>
  readonly #hasVoterDisk: (machine: Machine) => boolean
  readonly #hurt = new Map<NodeId, Hurt>()

  /**
   * `voters`: those on which the cluster can count. `hasVoterDisk`: whether a machine has the disk that counts, according
   * to the committed entries.
   */
  constructor(
    voters: () => readonly NodeId[],
    wiped: ReadonlySet<NodeId>,
    hasVoterDisk: (machine: Machine) => boolean = () => true,
  ) {
    this.#voters = voters
    this.#wiped = wiped
    this.#hasVoterDisk = hasVoterDisk
  }

  /** Whether the disk of `machine` may be hurt, so that still only a minority is. */
  mayLoseData(machine: Machine): boolean {
    this.#forgetHealed()
    const { size } = new Set([...this.#wiped, ...this.#hurt.keys(), machine.id])
    return (machine.node?.replica ?? null) !== null && !this.#hurt.has(machine.id) && size * 2 < this.#voters().length
  }

  add(machine: Machine, loss: DataLoss): void {
    this.#hurt.set(machine.id, { machine, loss, disk: machine.disk, starts: machine.starts })
  }

  /** The machine is no member any more, and its disk was thrown away. */
  forget(machine: Machine): void {
    this.#hurt.delete(machine.id)
  }

  of(machine: Machine): DataLoss | null {
    return this.#hurt.get(machine.id)?.loss ?? null
  }

  /** The machines that are still hurt. */
  get left(): readonly NodeId[] {
    this.#forgetHealed()
    return [...this.#hurt.keys()]
  }

  #forgetHealed(): void {
    for (const [id, hurt] of this.#hurt) if (isWhole(hurt) && this.#hasVoterDisk(hurt.machine)) this.#hurt.delete(id)
  }
}

function isWhole({ machine, loss, disk, starts }: Hurt): boolean {
  // It looks sound until it meets a node that remembers more; then it is replaced.
  if (loss === 'lostTail' && machine.disk === disk) return false
  const replica = machine.isUp ? (machine.node?.replica ?? null) : null
  if (replica === null || machine.starts <= starts) return false
  const { meta, firstIndex, state, isInstalling } = machine.disk.durable()
  const hasState = firstIndex === 1 || (state.checkpoint !== null && state.checkpoint.index >= firstIndex - 1)
  const { raft } = replica.core
  return meta !== null && isVoter(raft) && raft.hasState && hasState && !isInstalling
}
