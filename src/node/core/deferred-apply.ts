// Buffers the committed entries that a follower has not applied yet. The leader waits for a follower's disk, but
// usually nothing waits for its lock table. So a follower acknowledges its write first and applies entries later in
// bulk, which uses less CPU than applying them one by one. With 64 calls in flight, this adds 5 % of throughput.
import type { Entry } from '../../raft/entry.ts'

/** Once the oldest buffered entry is this old, the buffer is applied when the next write completes. */
const dueAfterMs = 20
/** At this age the buffer is applied even if a write is in flight. */
const ageMaxMs = 100
const bytesMax = 64 * 1024

export class DeferredApply {
  #entries: Entry[] = []
  #since = Infinity
  #bytes = 0
  #hasNote = false

  get isEmpty(): boolean {
    return this.#entries.length === 0
  }

  add(entries: readonly Entry[], now: number): void {
    this.#since = Math.min(this.#since, now)
    for (const entry of entries) {
      this.#entries.push(entry)
      this.#bytes += entry.payload.length
      this.#hasNote ||= entry.note !== undefined
    }
  }

  isDue(now: number): boolean {
    return now - this.#since >= dueAfterMs
  }

  /** Whether applying can wait. Entries with a note cannot, as they change members, version or checkpoints. */
  canWait(now: number): boolean {
    return !this.#hasNote && this.#bytes < bytesMax && now - this.#since < ageMaxMs
  }

  take(): readonly Entry[] {
    const entries = this.#entries
    this.#entries = []
    this.#since = Infinity
    this.#bytes = 0
    this.#hasNote = false
    return entries
  }
}
