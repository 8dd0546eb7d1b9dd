// Splits a round into equal time buckets, with the response rate and release latencies of each.
import type { RoundResult } from '../round.ts'
import { isResponse } from './stats.ts'

export interface Bucket {
  readonly answersPerSecond: number
  /** Sorted latencies of the releases that completed in this bucket, including retries, in milliseconds. */
  readonly releasesMs: readonly number[]
}

export function bucketsOf({ records, lastedMs }: RoundResult, count: number): readonly Bucket[] {
  const partMs = lastedMs / count
  const parts = Array.from({ length: count }, () => ({ answers: 0, releasesMs: [] as number[] }))
  const asked = new Map<number, number>()
  for (const record of records.toSorted((a, b) => a.at - b.at)) {
    const part = parts[Math.min(count - 1, Math.floor(record.at / partMs))]
    if (part === undefined) continue
    if (isResponse(record)) part.answers++
    if (record.kind === 'releases' && !asked.has(record.token)) asked.set(record.token, record.at)
    if (record.kind === 'released') part.releasesMs.push(record.at - (asked.get(record.token) ?? record.at))
  }
  return parts.map(({ answers, releasesMs }) => ({
    answersPerSecond: (answers * 1000) / partMs,
    releasesMs: releasesMs.toSorted((a, b) => a - b),
  }))
}
