// Entries that a follower knows to be committed, and has not applied yet. The leader waits for the disk of a follower, and
// mostly nobody for its lock table. So it applies them when it has acknowledged what it was writing, and many at a time,
// which takes less of a processor than one by one.
import type { Entry } from '../../raft/entry.ts'

/** So old a backlog is applied after the next write. */
const ripeMs = 20
/** It waits no longer than this for a moment without a write. */
const ageMaxMs = 100
const bytesMax = 64 * 1024

export class Backlog {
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

  isRipe(now: number): boolean {
    return now - this.#since >= ripeMs
  }

  /** A note changes what the node itself does: its members, its version, its checkpoints. */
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
