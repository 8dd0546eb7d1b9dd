import type { Submission, CommandHandle } from './submission.ts'

const noBytes = new Uint8Array(0)
const noBatches: readonly number[] = []

/** The state of one command in the outbox, from its submission to its result. */
export class OutboxCommand implements CommandHandle {
  readonly submission: Submission
  number: number | null = null
  /** Empty until the command is numbered. */
  bytes: Uint8Array = noBytes
  /** The batches containing this command that have not been rejected. The array is replaced, never mutated. */
  batches = noBatches
  /** The batch in which this command was sent over the current route, or null. */
  onRoute: number | null = null
  abandoned = false
  isCanceled = false
  readonly #onCancel: () => void

  /** `onCancel` is called at most once. */
  constructor(submission: Submission, onCancel: () => void) {
    this.submission = submission
    this.#onCancel = onCancel
  }

  tryCancel(): boolean {
    if (this.number !== null) return false
    if (this.isCanceled) return true
    this.isCanceled = true
    this.#onCancel()
    return true
  }

  abandon(): void {
    this.abandoned = true
  }
}
