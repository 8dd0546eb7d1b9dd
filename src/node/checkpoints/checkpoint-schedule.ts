// Decides when the leader requests a checkpoint. The request is a log entry, so all members checkpoint at the same
// indices and can compare digests. The limits trade replay time after a restart against the cost of checkpoints.
import type { Index } from '../../base/ids.ts'
import type { Entry } from '../../raft/entry.ts'
import { entryBytes } from '../../raft/log.ts'

/** A checkpoint is due as soon as one of these limits is reached since the last one. */
export interface CheckpointLimits {
  readonly logBytes: number
  readonly entries: number
  /** The number of changed records. */
  readonly records: number
}

export const defaultCheckpointLimits: CheckpointLimits = { logBytes: 8 * 1024 * 1024, entries: 10_000, records: 20_000 }

export interface CheckpointScheduleDeps {
  /** How many records a checkpoint would write now. */
  changed(): number
  /**
   * Whether a checkpoint is in progress. A request applied meanwhile is skipped, and does not reset the changed
   * records.
   */
  isBusy(): boolean
}

export class CheckpointSchedule {
  readonly #options: CheckpointLimits
  readonly #deps: CheckpointScheduleDeps
  #entries = 0
  #bytes = 0
  /** The index of the last checkpoint request that this node proposed, or 0. */
  #proposedAt = 0
  #appliedIndex = 0
  #isWanted = false
  /** Whether any entry was applied after the newest checkpoint. */
  #hasChanges = false

  constructor(options: CheckpointLimits, deps: CheckpointScheduleDeps) {
    this.#options = options
    this.#deps = deps
  }

  /** Whether the next entry should request a checkpoint. */
  get isDue(): boolean {
    // The previous checkpoint request has not been applied yet.
    if (this.#proposedAt > this.#appliedIndex) return false
    const { logBytes, entries, records } = this.#options
    if (this.#isWanted && this.#hasChanges && !this.#deps.isBusy()) return true
    if (this.#bytes >= logBytes || this.#entries >= entries) return true
    return !this.#deps.isBusy() && this.#deps.changed() >= records
  }

  /**
   * Requests a checkpoint because a member needs a snapshot. The last checkpoint may be too old for that member's log,
   * and an idle cluster would not make another.
   */
  snapshotWanted(): void {
    this.#isWanted = true
  }

  proposed(index: Index): void {
    this.#proposedAt = index
  }

  applied(entry: Entry): void {
    this.#appliedIndex = entry.index
    const isCheckpoint = entry.note?.kind === 'checkpoint'
    this.#hasChanges = !isCheckpoint || this.#deps.isBusy()
    if (!this.#hasChanges) this.#isWanted = false
    this.#entries = isCheckpoint ? 0 : this.#entries + 1
    this.#bytes = isCheckpoint ? 0 : this.#bytes + entryBytes(entry)
  }
}
