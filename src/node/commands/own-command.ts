import type { Submission, Submitted } from './submission.ts'

const noBytes = new Uint8Array(0)
const noBatches: readonly number[] = []

/** The state of one command in the outbox, from its submission to its result. */
export class OwnCommand implements Submitted {
  readonly submission: Submission
  number: number | null = null
  /** Empty until the command is numbered. */
  bytes: Uint8Array = noBytes
  /** The batches containing this command that have not been rejected. The array is replaced, never mutated. */
  batches = noBatches
  /** The batch in which this command was sent over the current route, or null. */
  onRoute: number | null = null
  abandoned = false
  isTakenBack = false
  readonly #takenBack: () => void

  /** `onCancel` is called at most once. */
  constructor(submission: Submission, takenBack: () => void) {
    this.submission = submission
    this.#takenBack = takenBack
  }

  takeBack(): boolean {
    if (this.number !== null) return false
    if (this.isTakenBack) return true
    this.isTakenBack = true
    this.#takenBack()
    return true
  }

  abandon(): void {
    this.abandoned = true
  }
}
