// One command of this node, from its submission to its result. command-outbox.ts numbers and sends it.
import type { Submission, Submitted } from './submission.ts'

const noBytes = new Uint8Array(0)
const noBatches: readonly number[] = []

export class OwnCommand implements Submitted {
  readonly submission: Submission
  number: number | null = null
  /** Empty until the command is numbered. */
  bytes: Uint8Array = noBytes
  /** The batches with this command that were not refused. Replaced, never mutated. */
  batches = noBatches
  /** The batch that went over the current route; null if none did. */
  onRoute: number | null = null
  abandoned = false
  isTakenBack = false
  readonly #takenBack: () => void

  /** `takenBack` is called at most once. */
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
