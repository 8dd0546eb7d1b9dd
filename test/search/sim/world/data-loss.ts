// Tracks which disks have lost synced data. At any time they must be a minority of the members, which is all that
// Holdfast guarantees to survive (S3). A loss ends when the machine is a full member again: it has restarted, its disk
// may vote, and it has a valid state.
import type { NodeId } from '../../../../src/base/ids.ts'
import { isVoter } from '../../../../src/raft/voter-disks.ts'
import type { MemoryDisk } from '../../../../src/testing/memory-disk.ts'
import type { Machine } from '../machines/machine.ts'

export type DataLoss = 'lost' | 'rottenLog' | 'rottenState' | 'lostTail'

interface LossRecord {
  readonly machine: Machine
  readonly loss: DataLoss
  readonly disk: MemoryDisk
  /** The machine's start count at the time of the loss. Only a later process has noticed the damage. */
  readonly starts: number
}

export class DataLosses {
  readonly #voters: () => readonly NodeId[]
  /** Machines whose disk is permanently lost. */
  readonly #wiped: ReadonlySet<NodeId>
  readonly #hasVoterDisk: (machine: Machine) => boolean
  readonly #losses = new Map<NodeId, LossRecord>()

  /**
   * `voters` returns the voters that are not being removed. `hasVoterDisk` returns whether a machine has the disk that
   * the committed configuration names.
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

  /** Whether the disk of `machine` may lose data while the affected disks remain a minority. */
  mayLoseData(machine: Machine): boolean {
    this.#forgetHealed()
    const { size } = new Set([...this.#wiped, ...this.#losses.keys(), machine.id])
    return (machine.node?.replica ?? null) !== null && !this.#losses.has(machine.id) && size * 2 < this.#voters().length
  }

  add(machine: Machine, loss: DataLoss): void {
    this.#losses.set(machine.id, { machine, loss, disk: machine.disk, starts: machine.starts })
  }

  /** Clears the loss of a machine that was removed from the cluster and whose disk was discarded. */
  forget(machine: Machine): void {
    this.#losses.delete(machine.id)
  }

  of(machine: Machine): DataLoss | null {
    return this.#losses.get(machine.id)?.loss ?? null
  }

  /** The machines that have not yet recovered from a data loss. */
  get unrecovered(): readonly NodeId[] {
    this.#forgetHealed()
    return [...this.#losses.keys()]
  }

  #forgetHealed(): void {
    for (const [id, record] of this.#losses)
      if (hasRecovered(record) && this.#hasVoterDisk(record.machine)) this.#losses.delete(id)
  }
}

function hasRecovered({ machine, loss, disk, starts }: LossRecord): boolean {
  // A disk that lost its log tail looks healthy until it meets a peer that knows better. Only replacing it ends the
  // loss.
  if (loss === 'lostTail' && machine.disk === disk) return false
  const replica = machine.isUp ? (machine.node?.replica ?? null) : null
  if (replica === null || machine.starts <= starts) return false
  const { meta, firstIndex, state, isInstalling } = machine.disk.durable()
  const hasState = firstIndex === 1 || (state.checkpoint !== null && state.checkpoint.index >= firstIndex - 1)
  const { raft } = replica.core
  return meta !== null && isVoter(raft) && raft.hasState && hasState && !isInstalling
}
