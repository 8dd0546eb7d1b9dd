// Reads entries from the `log/` database and verifies their checksums and hash chain. Uses iterators rather than `get`,
// which trusts LevelDB's Bloom filters: a damaged filter silently hides a record.
import { asIndex, type ClusterTime, type Index, type Term } from '../base/ids.ts'
import type { Entry } from '../raft/entry.ts'
import { damaged, classifyDatabaseError } from './damage.ts'
import { chainOf, decodeEntry, entryIndex, entryKey } from './log-record.ts'
import type { Database } from './level-directory.ts'
import type { ChainHash } from '../base/ids.ts'

/** The position and chain hash of a log's last entry, which the next entry must continue. */
export interface Tip {
  readonly index: Index
  readonly term: Term
  readonly time: ClusterTime
  readonly chain: ChainHash
}

export interface VerifiedEntry {
  readonly entry: Entry
  /** The log's tip after this entry. */
  readonly tip: Tip
}

/** Bytes read per turn of the event loop, a few milliseconds of hashing. A larger entry is read alone. */
export const chunkBytes = 256 * 1024
export const chunkEntries = 400

/** Decodes the entry at `index`. Throws DamagedError unless it follows `before`; null skips that check. */
export function verifyNextEntry(directory: string, before: Tip | null, index: Index, value: Buffer): VerifiedEntry {
  const { entry, chainBefore } = decodeEntry(directory, index, value)
  if (before !== null) {
    if (index !== before.index + 1) throw damaged(directory, `entry ${before.index} is followed by entry ${index}`)
    if (chainBefore !== before.chain)
      throw damaged(directory, `entry ${index} does not continue the hash chain of the entry before it`)
    if (entry.term < before.term) throw damaged(directory, `entry ${index} has term ${entry.term} after ${before.term}`)
    if (entry.time < before.time) throw damaged(directory, `entry ${index} has time ${entry.time} after ${before.time}`)
  }
  return { entry, tip: { index, term: entry.term, time: entry.time, chain: chainOf(value) } }
}

export interface EntryRange {
  readonly from: Index
  readonly to: Index
  readonly bytesMax: number
}

/**
 * Reads the entries `from..to`: always the first, then as long as the payloads stay within `bytesMax`. The result does
 * not depend on writes that begin after the call. Throws DamagedError if an entry is missing.
 */
export async function readEntries(directory: string, database: Database, range: EntryRange): Promise<VerifiedEntry[]> {
  const { from, to, bytesMax } = range
  const found: VerifiedEntry[] = []
  let payloadBytes = 0
  const iterator = database.iterator({
    gte: entryKey(from),
    lte: entryKey(to),
    fillCache: false,
    highWaterMarkBytes: Math.min(bytesMax, chunkBytes),
  })
  try {
    for (;;) {
      const chunk = await iterator.nextv(chunkEntries)
      if (chunk.length === 0) throw damaged(directory, `entry ${from + found.length} is missing`)
      for (const [key, value] of chunk) {
        const expected = asIndex(from + found.length)
        if (entryIndex(key) !== expected) throw damaged(directory, `entry ${expected} is missing`)
        const next = verifyNextEntry(directory, found.at(-1)?.tip ?? null, expected, value)
        payloadBytes += next.entry.payload.length
        if (found.length > 0 && payloadBytes > bytesMax) return found
        found.push(next)
        if (expected === to) return found
      }
    }
  } catch (error) {
    throw classifyDatabaseError(directory, error)
  } finally {
    await iterator.close()
  }
}
