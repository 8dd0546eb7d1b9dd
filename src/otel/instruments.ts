// The metrics of `holdfast/otel`, and the limit on their cardinality.
import type { Meter } from '@opentelemetry/api'

/** The default buckets of OpenTelemetry are meant for milliseconds. These reach from 1 ms to one hour. */
const explicitBucketBoundaries = [
  0.001, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10, 30, 60, 300, 900, 3600,
]

export function createInstruments(meter: Meter) {
  const duration = (name: string, description: string) =>
    meter.createHistogram(name, { description, unit: 's', advice: { explicitBucketBoundaries } })
  return {
    wait: duration('holdfast.lock.wait.duration', 'Time until an acquire was granted or failed'),
    hold: duration('holdfast.lock.hold.duration', 'Time from a grant until its release or loss'),
    losses: meter.createCounter('holdfast.lock.losses', { description: 'Locks that were lost', unit: '{lock}' }),
    attempt: duration('holdfast.job.attempt.duration', 'Duration of an attempt of a job run'),
    moves: meter.createCounter('holdfast.partition.moves', {
      description: 'Partitions that moved to or from this process',
      unit: '{partition}',
    }),
  }
}

export type Instruments = ReturnType<typeof createInstruments>

const valuesMax = 100

/** Returns a function that passes the first 100 distinct values through, and replaces further ones with `_OTHER`. */
export function limitCardinality(): (value: string) => string {
  const seen = new Set<string>()
  return (value) => {
    if (seen.size < valuesMax) seen.add(value)
    return seen.has(value) ? value : '_OTHER'
  }
}
