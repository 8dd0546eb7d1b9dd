// A fixed-bucket latency histogram for calls, commits and writes. Recording a sample only increments an array element,
// so every operation can be measured. The buckets are converted to a metric only when metrics are requested.

/** Upper bounds of the buckets, in seconds. */
export const latencyBounds: readonly number[] = [
  0.0005, 0.001, 0.002, 0.004, 0.008, 0.016, 0.032, 0.064, 0.125, 0.25, 0.5, 1, 2, 4, 8, 30, 120, 600,
]

export class LatencyBuckets {
  /** Samples per bucket, not cumulative. The last bucket counts those above the highest bound. */
  readonly counts = new Float64Array(latencyBounds.length + 1)
  sumS = 0

  get isEmpty(): boolean {
    return this.counts.every((count) => count === 0)
  }

  observe(ms: number): void {
    const seconds = ms / 1000
    let bucket = 0
    while (bucket < latencyBounds.length && seconds > (latencyBounds[bucket] ?? 0)) bucket++
    this.counts[bucket] = (this.counts[bucket] ?? 0) + 1
    this.sumS += seconds
  }
}
