// What this node has to work with, and what follows from it (DESIGN 10). It announces in the log how much memory it has
// for the lock table, and what it is short of, whenever the table says something else. So every member knows it of every
// other, and a leader that is short can hand over to one that is not. Only if there is none does it refuse new work for
// everybody.
import type { NodeId } from '../../base/ids.ts'
import { unknownCapacity } from '../../lockfsm/state/command.ts'
import type { LockState } from '../../lockfsm/state/state.ts'
import { since } from '../../lockfsm/state/version.ts'
import type { Leader } from '../../raft/state.ts'
import type { Shortage } from '../../base/enums.ts'
import type { RaftDriver } from '../core/raft-driver.ts'
import type { FreeSpace } from '../host/free-space.ts'
import type { Host } from '../host/host.ts'
import type { Submitter } from './submission.ts'

/** A transfer that is not taken holds up renewals for an election timeout, so it is not tried again at once. */
const handOverEveryMs = 5000
/** For so long a leader that is short takes the work of others out of its reserve, so that they notice no hand-over. */
const graceMs = 1000

export interface CapacitiesParts {
  readonly self: NodeId
  readonly host: Host
  readonly core: RaftDriver
  readonly lock: LockState
  readonly space: Pick<FreeSpace, 'shortage' | 'tableBytes'>
  readonly commands: Submitter
}

export class Capacities {
  readonly #parts: CapacitiesParts
  #isAnnouncing = false
  #refusingFrom = Infinity
  #handOverAt = -Infinity

  constructor(parts: CapacitiesParts) {
    this.#parts = parts
  }

  turn(now: number): void {
    const { core, lock, space, host } = this.#parts
    if (lock.version >= since.capacity) this.#announce()
    const { role } = core.raft
    if (space.shortage === null || role.kind !== 'leader') {
      this.#refusingFrom = Infinity
      this.#handOverAt = -Infinity
      return
    }
    this.#refusingFrom = Math.min(this.#refusingFrom, now + graceMs)
    const to = this.#successor(role)
    if (to === null) return
    this.#handOverAt = now + handOverEveryMs
    host.report({ level: 'warn', message: `handing over to ${to}, because this node is short of ${space.shortage}` })
    core.step({ kind: 'transferLeadership', to, now })
  }

  /** For lack of what this leader refuses the new work of all nodes. */
  get refusingFor(): Shortage | null {
    const { core, space } = this.#parts
    return core.raft.now >= this.#refusingFrom ? space.shortage : null
  }

  /** One at a time, so that the last one in the log is the newest. */
  #announce(): void {
    if (this.#isAnnouncing) return
    const { self, lock, space, commands } = this.#parts
    const known = lock.epochs.get(self) ?? unknownCapacity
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

  /** To whom we can hand over now: a voter that answers, whose disk keeps up, and that is short of nothing. */
  #successor({ progress, transfer, termStart }: Leader): NodeId | null {
    const { core, lock } = this.#parts
    const { now, commitIndex, appliedIndex, options, voters } = core.raft
    const isKnown = lock.version >= since.capacity && appliedIndex >= termStart
    if (!isKnown || transfer !== null || now < this.#handOverAt) return null
    for (const [member, { contactAt, voterMatchIndex }] of progress) {
      const keepsUp = now - contactAt < options.electionTimeoutMinMs && voterMatchIndex >= commitIndex
      if (keepsUp && voters.includes(member) && lock.epochs.get(member)?.shortage === null) return member
    }
    return null
  }
}
