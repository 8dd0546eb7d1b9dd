// A Bloom-style filter that says which tombstone buckets may contain a request id. Nearly every id is new, and looking
// it up in seven large maps costs more than the rest of an acquire (2 of 3.6 microseconds at full rate, in cache
// misses). Reading one byte rules out most ids. There are false positives, but no false negatives.
import type { RequestId } from '../../base/ids.ts'
import { hashText } from '../collections/sharded-map.ts'

/** One byte per hash slot. A bucket uses the bit of its number modulo 8, which suffices for the seven live buckets. */
export type RequestIdFilter = Uint8Array

const slots = 1 << 20
export const allBuckets = 0xff

export function createFilter(): RequestIdFilter {
  return new Uint8Array(slots)
}

export function addToFilter(filter: RequestIdFilter, requestId: RequestId, bucket: number): void {
  const slot = slotOf(requestId)
  filter[slot] = bitsAt(filter, slot) | bitOf(bucket)
}

/** Returns a bit mask of the buckets that may contain the id. */
export function candidateBuckets(filter: RequestIdFilter, requestId: RequestId): number {
  return bitsAt(filter, slotOf(requestId))
}

export function isCandidate(bits: number, bucket: number): boolean {
  return (bits & bitOf(bucket)) !== 0
}

/** Clears the bit of a dropped bucket in every slot, so that a later bucket can reuse it. */
export function clearBucket(filter: RequestIdFilter, bucket: number): void {
  const others = allBuckets ^ bitOf(bucket)
  for (let slot = 0; slot < slots; slot += 1) filter[slot] = bitsAt(filter, slot) & others
}

function bitOf(bucket: number): number {
  return 1 << (bucket & 7)
}

function bitsAt(filter: RequestIdFilter, slot: number): number {
  return filter[slot] ?? 0
}

function slotOf(requestId: RequestId): number {
  return hashText(requestId) & (slots - 1)
}
