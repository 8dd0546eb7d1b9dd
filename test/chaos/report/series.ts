// Splits a round into equal time buckets, with the response rate and release latencies of each.
import type { Played } from '../round.ts'
import { isAnswer } from './figures.ts'

export interface Part {
  readonly answersPerSecond: number
  /** Sorted latencies of the releases that completed in this bucket, including retries, in milliseconds. */
  readonly releasesMs: readonly number[]
}

export function partsOf({ records, lastedMs }: Played, count: number): readonly Part[] {
  const partMs = lastedMs / count
  const parts = Array.from({ length: count }, () => ({ answers: 0, releasesMs: [] as number[] }))
  const asked = new Map<number, number>()
  for (const record of records.toSorted((a, b) => a.at - b.at)) {
    const part = parts[Math.min(count - 1, Math.floor(record.at / partMs))]
    if (part === undefined) continue
    if (isAnswer(record)) part.answers++
    if (record.kind === 'releases' && !asked.has(record.token)) asked.set(record.token, record.at)
    if (record.kind === 'released') part.releasesMs.push(record.at - (asked.get(record.token) ?? record.at))
  }
  return parts.map(({ answers, releasesMs }) => ({
    answersPerSecond: (answers * 1000) / partMs,
    releasesMs: releasesMs.toSorted((a, b) => a - b),
  }))
}
