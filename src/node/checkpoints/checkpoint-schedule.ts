// Decides when the leader asks all members for a checkpoint. A checkpoint request is a log entry, so all members make
// their checkpoints at the same indices and can compare digests. Requests are frequent enough that a restart replays
// little, and rare enough to be cheap.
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

export interface CheckpointScheduleParts {
  /** How many records a checkpoint would write now. */
  changed(): number
  /**
   * Whether a checkpoint is being made. A request applied meanwhile is skipped, and leaves the changed records as they
   * are.
   */
  isBusy(): boolean
}

export class CheckpointSchedule {
  readonly #options: CheckpointLimits
  readonly #parts: CheckpointScheduleParts
  #entries = 0
  #bytes = 0
  /** The index of the newest request that we proposed; 0 if there is none. */
  #proposedAt = 0
  #appliedIndex = 0
  #isWanted = false
  /** Whether something was applied that the newest checkpoint lacks. */
  #hasChanges = false

  constructor(options: CheckpointLimits, parts: CheckpointScheduleParts) {
    this.#options = options
    this.#parts = parts
  }

  /** Whether the next entry should ask for a checkpoint. */
  get isDue(): boolean {
    // The last request has not even been applied, so its checkpoint is still to come.
    if (this.#proposedAt > this.#appliedIndex) return false
    const { logBytes, entries, records } = this.#options
    if (this.#isWanted && this.#hasChanges && !this.#parts.isBusy()) return true
    if (this.#bytes >= logBytes || this.#entries >= entries) return true
    return !this.#parts.isBusy() && this.#parts.changed() >= records
  }

  /**
   * To be called when a member asks for a snapshot. The last checkpoint may be older than what its log needs, and an
   * idle cluster would not make another.
   */
  wanted(): void {
    this.#isWanted = true
  }

  proposed(index: Index): void {
    this.#proposedAt = index
  }

  applied(entry: Entry): void {
    this.#appliedIndex = entry.index
    const isCheckpoint = entry.note?.kind === 'checkpoint'
    this.#hasChanges = !isCheckpoint || this.#parts.isBusy()
    if (!this.#hasChanges) this.#isWanted = false
    this.#entries = isCheckpoint ? 0 : this.#entries + 1
    this.#bytes = isCheckpoint ? 0 : this.#bytes + entryBytes(entry)
  }
}
