// Publishes this node's memory budget for the lock table, and any disk or memory shortage, through the Raft log
// whenever they differ from the replicated values (DESIGN 10). Every member thus knows the capacity of the others, and
// a leader with a shortage can transfer leadership to a member without one. Only if there is no such member does the
// leader reject new work for the whole cluster.
import type { NodeId } from '../../base/ids.ts'
import { unknownCapacity } from '../../lockfsm/state/command.ts'
import type { LockState } from '../../lockfsm/state/state.ts'
import { oldestServedVersion } from '../../lockfsm/state/version.ts'
import type { Shortage } from '../../base/enums.ts'
import type { RaftDriver } from '../core/raft-driver.ts'
import type { FreeSpace } from '../host/free-space.ts'
import type { Host } from '../host/host.ts'
import type { Submitter } from './submission.ts'

/** Minimum time between leadership transfers, because a failed transfer blocks renewals for an election timeout. */
const transferEveryMs = 5000
/** How long a leader with a shortage still accepts forwarded work, to allow time for a leadership transfer. */
const graceMs = 1000

export interface CapacityReporterDeps {
  readonly self: NodeId
  readonly host: Host
  readonly core: RaftDriver
  readonly table: LockState
  readonly space: Pick<FreeSpace, 'shortage' | 'tableBytes'>
  readonly commands: Submitter
  readonly fitness: { successorWithSpace(): NodeId | null }
}

export class CapacityReporter {
  readonly #deps: CapacityReporterDeps
  #isAnnouncing = false
  #rejectingFrom = Infinity
  #nextTransferAt = -Infinity

  constructor(deps: CapacityReporterDeps) {
    this.#deps = deps
  }

  turn(now: number): void {
    const { core, table, space, host, fitness } = this.#deps
    if (table.version >= oldestServedVersion) this.#announce()
    const { role, appliedIndex } = core.raft
    if (space.shortage === null || role.kind !== 'leader') {
      this.#rejectingFrom = Infinity
      this.#nextTransferAt = -Infinity
      return
    }
    this.#rejectingFrom = Math.min(this.#rejectingFrom, now + graceMs)
    const isKnown = table.version >= oldestServedVersion && appliedIndex >= role.termStart
    const to = isKnown && role.transfer === null && now >= this.#nextTransferAt ? fitness.successorWithSpace() : null
    if (to === null) return
    this.#nextTransferAt = now + transferEveryMs
    host.report({
      level: 'warn',
      message: `transferring leadership to ${to}, because this node is low on ${space.shortage}`,
    })
    core.step({ kind: 'transferLeadership', to, now })
  }

  /** The shortage for which this leader currently rejects new work from all nodes, or null. */
  get blockingShortage(): Shortage | null {
    const { core, space } = this.#deps
    return core.raft.now >= this.#rejectingFrom ? space.shortage : null
  }

  /** Submits a changed capacity. Only one such command is in flight at a time, so the last in the log is the newest. */
  #announce(): void {
    if (this.#isAnnouncing) return
    const { self, table, space, commands } = this.#deps
    const known = table.epochs.get(self) ?? unknownCapacity
    const { shortage } = space
    const memoryBytes = space.tableBytes()
    if (known.memoryBytes === memoryBytes && known.shortage === shortage) return
    this.#isAnnouncing = true
    commands.submit({
      command: { kind: 'nodeCapacity', memoryBytes, shortage },
      settled: () => {
        this.#isAnnouncing = false
      },
    })
  }
}
