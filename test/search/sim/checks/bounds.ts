// Checks that memory and disk use are bounded (C32): entry payloads that a node no longer needs, appends in flight from
// a leader to one member, and the log before a checkpoint. The checks measure the actual data and do not trust the
// core's counters. recovery.ts checks for commands without an outcome once the cluster is idle.
import { assert } from '../../../../src/base/assert.ts'
import type { NodeId } from '../../../../src/base/ids.ts'
import type { CompactionOptions } from '../../../../src/node/checkpoints/compaction.ts'
import type { RaftState } from '../../../../src/raft/state.ts'
import type { Machine } from '../machines/machine.ts'

/** A member's state after its last event loop turn. */
interface MemberState {
  readonly raft: RaftState
  readonly appliedIndex: number
  readonly doneIndex: number
}

export class BoundChecks {
  readonly #seen = new Map<NodeId, MemberState>()

  /** Called after each event loop turn of a member. */
  afterTurn({ id }: Pick<Machine, 'id'>, raft: RaftState): void {
    const { appliedIndex, durability } = raft
    const before = this.#seen.get(id)
    // The in-memory log window shrinks when entries are handed out for applying. It can then drop the entries that were
    // already applied and durable.
    if (before?.raft === raft && appliedIndex > before.appliedIndex) checkWindow(id, raft, before.doneIndex)
    this.#seen.set(id, { raft, appliedIndex, doneIndex: Math.min(appliedIndex, durability.durableIndex) })
    if (raft.role.kind !== 'leader') return
    const { inflightMessagesMax, inflightBytesMax } = raft.options
    for (const [member, { inflight }] of raft.role.progress) {
      const { length } = inflight
      assert(length <= inflightMessagesMax, () => `32: ${id} has ${length} appends under way to ${member}`)
      if (length < 2) continue
      // The last append may exceed the limit.
      const bytes = inflight.slice(0, -1).reduce((sum, append) => sum + append.bytes, 0)
      assert(bytes < inflightBytesMax, () => `32: ${id} has ${bytes} bytes under way to ${member}`)
    }
  }
}

function checkWindow(id: NodeId, { log, options }: RaftState, doneIndex: number): void {
  let bytes = 0
  for (const entry of log.window) if (entry.index <= doneIndex) bytes += entry.payload.length
  // The window shrinks only when it is a quarter over its limit.
  assert(bytes <= options.windowBytesMax * 1.25, () => `32: ${id} keeps ${bytes} bytes of entries that it is done with`)
}

/** A lower bound of an entry's size on disk. */
const entryBytesMin = 48

/**
 * In an idle cluster, a log contains the entries since the second-to-last checkpoint, plus a retained tail. The log is
 * trimmed only at checkpoints, and many entries can accumulate between two of them while the state store hangs (seed
 * 1941).
 */
export function checkLogLength({ id, disk, checkpoints }: Machine, { entries, tailBytes }: CompactionOptions): void {
  const { firstIndex, lastIndex } = disk.durable()
  const next = checkpoints.find((index) => index >= firstIndex)
  const length = lastIndex - (next ?? firstIndex - 1)
  // A checkpoint marker is skipped if a checkpoint is in progress, and so may be the next one. A member that is
  // catching up can apply a tail's worth of entries meanwhile (seed 103168), which only a later checkpoint trims.
  const lengthMax = 4 * entries + (2 * tailBytes) / entryBytesMin + 50
  assert(length <= lengthMax, () => `32: the log of ${id} has ${length} entries, ${lengthMax} are enough`)
}
