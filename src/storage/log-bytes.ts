// Estimates the size of the log without storing a size per entry. The log is divided into segments of about 64 KiB, and
// a partly removed segment loses bytes in proportion to its entries. This is accurate enough to decide how much log to
// keep for slow followers.
import type { Index } from '../base/ids.ts'

interface Segment {
  readonly firstIndex: number
  entries: number
  bytes: number
}

const segmentBytes = 64 * 1024
/** Storage overhead per entry: key, checksum, chain hash, index, term and time. */
const overheadBytes = 64

export class LogBytes {
  #segments: Segment[] = []
  #total = 0

  get total(): number {
    return Math.round(this.#total)
  }

  /** Accounts for an appended entry. */
  add(index: Index, payloadBytes: number): void {
    const bytes = payloadBytes + overheadBytes
    const last = this.#segments.at(-1)
    if (last === undefined || last.bytes >= segmentBytes) {
      this.#segments.push({ firstIndex: index, entries: 1, bytes })
    } else {
      last.entries++
      last.bytes += bytes
    }
    this.#total += bytes
  }

  /** The entries from `index` on were dropped. */
  truncateFrom(index: Index): void {
    this.#keep(({ firstIndex, entries }) => Math.min(entries, index - firstIndex), 0)
  }

  /** The entries up to `index` were dropped. */
  trimTo(index: Index): void {
    this.#keep(({ firstIndex, entries }) => Math.min(entries, firstIndex + entries - 1 - index), index + 1)
  }

  #keep(keptOf: (segment: Segment) => number, firstKept: number): void {
    const segments: Segment[] = []
    for (const segment of this.#segments) {
      const entries = keptOf(segment)
      if (entries <= 0) continue
      const bytes = (segment.bytes * entries) / segment.entries
      segments.push({ firstIndex: Math.max(segment.firstIndex, firstKept), entries, bytes })
    }
    this.#segments = segments
    this.#total = segments.reduce((sum, { bytes }) => sum + bytes, 0)
  }
}
