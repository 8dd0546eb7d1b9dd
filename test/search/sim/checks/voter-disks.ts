// Tracks the voters and their disks independently of the core, from the bootstrap record, the committed membership
// changes, and the later changes in a leader's log (H28, C16).
import { assert } from '../../../../src/base/assert.ts'
import { asIndex } from '../../../../src/base/ids.ts'
import type { DiskId, Index, NodeId } from '../../../../src/base/ids.ts'
import type { Configuration, Entry } from '../../../../src/raft/entry.ts'
import { termAt } from '../../../../src/raft/log.ts'
import type { RaftState } from '../../../../src/raft/state.ts'
import { isConfirmedVoter } from '../../../support/raft/invariants.ts'
import { membersAfter, namingIn, votersAfter } from '../../../support/raft/log-image.ts'
import type { Machine } from '../machines/machine.ts'

export class VoterDisks {
  /** The committed entries that change members or disks. */
  readonly #changes: Entry[] = []
  #lastIndex = 0

  /** Records the next committed entry. */
  committed(entry: Entry): void {
    this.#lastIndex = entry.index
    if (isChange(entry)) this.#changes.push(entry)
  }

  /**
   * Whether the committed configuration names the machine's disk, and the disk has recorded that. A former disk that is
   * accepted again still has the record from its first time as a voter, which does not count.
   */
  isCommitted(machine: Machine): boolean {
    const named = membersAfter(this.#changes, initialMembersAt(machine)).find(({ id }) => id === machine.id)
    const naming = namingIn({ entries: this.#changes }, machine.id)
    const { meta, start } = machine.disk.durable()
    if (meta === null || meta.diskId !== named?.diskId) return false
    return naming === 0 || isConfirmedVoter({ voterSince: meta.voterSince, start: start.index }, naming)
  }

  /** Returns each voter's disk according to the leader's log up to index `end`. */
  for(machine: Machine, raft: RaftState, end: number): ReadonlyMap<NodeId, DiskId> {
    const voters = votersAfter(this.#changesUpTo(machine, raft, end), initialMembersAt(machine))
    return new Map(voters.map(({ id, diskId }) => [id, diskId]))
  }

  /**
   * 16: a leader changes one voter at a time, and only after committing the previous change and an entry of its term.
   */
  checkAppended(machine: Machine, raft: RaftState, after: Index): void {
    for (let index = asIndex(after + 1); index <= raft.log.lastIndex; index = asIndex(index + 1)) {
      const entry = entryOf(machine, raft, index)
      if (entry === null || !isChange(entry)) continue
      const what = `16: ${machine.id} changes members by entry ${index}`
      assert(termAt(raft.log, raft.commitIndex) === entry.term, `${what} before a commit in its term`)
      const previous = this.#changesUpTo(machine, raft, index - 1).at(-1)?.index ?? 0
      assert(previous <= raft.commitIndex, `${what} before entry ${previous} is committed`)
      const from = this.for(machine, raft, index - 1)
      const to = this.for(machine, raft, index)
      const differing = new Set([...from.keys(), ...to.keys()].filter((id) => from.get(id) !== to.get(id)))
      assert(differing.size <= 1 && to.size > 0, `${what}, ${differing.size} voters at once`)
    }
  }

  #changesUpTo(machine: Machine, raft: RaftState, end: number): readonly Entry[] {
    // A deposed leader's uncommitted entries may differ from those that were committed since.
    const shared = Math.min(this.#lastIndex, raft.commitIndex, end)
    const changes = this.#changes.filter(({ index }) => index <= shared)
    for (let index = shared + 1; index <= end; index++) {
      const entry = entryOf(machine, raft, asIndex(index))
      if (entry !== null && isChange(entry)) changes.push(entry)
    }
    return changes
  }
}

function isChange({ note }: Entry): boolean {
  return note?.kind === 'memberReplaced' || note?.kind === 'membersChanged'
}

function initialMembersAt({ node }: Machine): Configuration {
  return (node?.bootstrapRecord?.members ?? []).map((initialMember) => ({
    address: null,
    isLearner: false,
    ...initialMember,
  }))
}

/** An entry of a member's log, from memory or disk; null if the log no longer has it. */
export function entryOf(machine: Machine, { log: { window } }: RaftState, index: Index): Entry | null {
  const first = window[0]
  const inMemory = first === undefined ? undefined : window[index - first.index]
  return inMemory ?? machine.disk.durable().entryAt(index)
}
