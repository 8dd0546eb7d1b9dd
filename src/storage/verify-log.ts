// Verifies the whole `log/` database when it is opened: checksums, contiguous indexes, non-decreasing terms and times,
// the hash chain, and a hard state that matches the last entry and the other singleton records. It reads one chunk per
// turn of the event loop, and keeps only term spans and notes. Trimmed entries that await deletion are ignored.
import { asClusterTime, asIndex, asTerm, firstClusterVersion, type Index } from '../base/ids.ts'
import type { TermSpan } from '../raft/log.ts'
import { damaged, classifyDatabaseError } from './damage.ts'
import {
  chainStart,
  crcOf,
  decodeHardState,
  entryIndex,
  entryKey,
  hardStateKey,
  metaKey,
  peersKey,
  type StoredHardState,
} from './log-record.ts'
import type { Database } from './level-directory.ts'
import { LogBytes } from './log-bytes.ts'
import type { NotedEntry, StoredLog } from './log-store.ts'
import { decodeMeta, decodePeers } from './singleton-records.ts'
import { chunkBytes, chunkEntries, verifyNextEntry, type Tip } from './read-log.ts'
import type { EncodedRecords, SingletonRecords } from './singleton-records.ts'

export interface VerifiedLog {
  readonly records: SingletonRecords
  readonly tip: Tip
  readonly spans: readonly TermSpan[]
  readonly notes: readonly NotedEntry[]
  readonly bytes: LogBytes
}

/** Throws DamagedError. `firstOfNew` is the log's first index if there is no meta record yet. */
export async function verifyLog(directory: string, database: Database, firstOfNew: Index): Promise<VerifiedLog> {
  const encoded = await readSingletonRecords(directory, database)
  const stored = encoded.meta === null ? null : decodeMeta(directory, encoded.meta)
  const peers = encoded.peers === null ? [] : decodePeers(directory, encoded.peers)
  const start = stored === null ? startOfNew(firstOfNew) : stored.start
  const hardState = encoded.hardState === null ? emptyHardState(start) : decodeHardState(directory, encoded.hardState)
  const contents = await readEntries(directory, database, start)
  if (stored === null && (encoded.hardState !== null || contents.tip.index > start.index)) {
    throw damaged(directory, 'there are entries or a hard state, but no meta record')
  }
  checkAgreement(directory, encoded, hardState, contents.tip)
  const { currentTerm, votedFor, batches } = hardState
  const { meta, installing, version } = stored ?? { meta: null, installing: null, version: firstClusterVersion }
  const records = { meta, start, installing, version, peers, hardState: { currentTerm, votedFor }, batches, encoded }
  return { records, ...contents }
}

/** Checks the hard state, which every batch rewrites, against the last entry and the other records' checksums. */
function checkAgreement(directory: string, values: EncodedRecords, hardState: StoredHardState, tip: Tip): void {
  if (values.meta !== null && values.hardState === null)
    throw damaged(directory, 'there is a meta record, but no hard state')
  if (hardState.metaCrc !== crcOf(values.meta)) {
    throw damaged(directory, 'the meta record is not the one that was written last')
  }
  if (hardState.peersCrc !== crcOf(values.peers)) {
    throw damaged(directory, 'the record of the peers is not the one that was written last')
  }
  if (hardState.lastIndex !== tip.index || hardState.chain !== tip.chain) {
    throw damaged(
      directory,
      `the log ends at entry ${tip.index}, which is not the end that the hard state names (entry ${hardState.lastIndex})`,
    )
  }
  if (hardState.currentTerm < tip.term) {
    throw damaged(directory, `the current term ${hardState.currentTerm} is below that of the last entry, ${tip.term}`)
  }
}

export function toStoredLog({ records, tip, spans, notes }: VerifiedLog): StoredLog {
  const { meta, hardState, start, installing, peers } = records
  return {
    meta,
    hardState,
    start: { index: start.index, term: start.term, time: start.time },
    firstIndex: asIndex(start.index + 1),
    lastIndex: tip.index,
    lastTime: tip.time,
    spans,
    notes,
    installing,
    peers,
  }
}

function emptyHardState({ index, chain }: Tip): StoredHardState {
  return { currentTerm: asTerm(0), votedFor: null, lastIndex: index, chain, batches: 0, metaCrc: 0, peersCrc: 0 }
}

function startOfNew(firstIndex: Index): Tip {
  return { index: asIndex(firstIndex - 1), term: asTerm(0), time: asClusterTime(0), chain: chainStart }
}

/** Uses iterators rather than `get`, which trusts the Bloom filters: a damaged filter silently hides records. */
export async function readSingletonRecords(directory: string, database: Database): Promise<EncodedRecords> {
  const found: Record<keyof EncodedRecords, Buffer | null> = { hardState: null, meta: null, peers: null }
  const iterator = database.iterator({ gt: entryKey(asIndex(Number.MAX_SAFE_INTEGER)), fillCache: false })
  try {
    for await (const [key, value] of iterator) {
      if (key.equals(hardStateKey)) found.hardState = value
      else if (key.equals(metaKey)) found.meta = value
      else if (key.equals(peersKey)) found.peers = value
      else throw unknownKey(directory, key)
    }
    const [stray] = await database.keys({ lt: entryKey(asIndex(0)), limit: 1, fillCache: false }).all()
    if (stray !== undefined) throw unknownKey(directory, stray)
    return found
  } catch (error) {
    throw classifyDatabaseError(directory, error)
  }
}

type LogContents = Pick<VerifiedLog, 'tip' | 'spans' | 'notes' | 'bytes'>

async function readEntries(directory: string, database: Database, start: Tip): Promise<LogContents> {
  const spans: TermSpan[] = []
  const notes: NotedEntry[] = []
  const bytes = new LogBytes()
  let tip = start
  const iterator = database.iterator({
    gt: entryKey(start.index),
    lte: entryKey(asIndex(Number.MAX_SAFE_INTEGER)),
    fillCache: false,
    highWaterMarkBytes: chunkBytes,
  })
  try {
    for (let reading = iterator.nextv(chunkEntries); ;) {
      const chunk = await reading
      if (chunk.length === 0) return { tip, spans, notes, bytes }
      // LevelDB reads the next chunk while this one is hashed. If this one is damaged, that read is never awaited.
      reading = iterator.nextv(chunkEntries)
      reading.catch(() => {})
      for (const [key, value] of chunk) {
        const index = entryIndex(key)
        if (index === null) throw unknownKey(directory, key)
        const next = verifyNextEntry(directory, tip, index, value)
        if (spans.length === 0 || next.tip.term !== tip.term) spans.push({ term: next.tip.term, firstIndex: index })
        if (next.entry.note !== undefined) notes.push({ index, note: next.entry.note })
        bytes.add(index, next.entry.payload.length)
        tip = next.tip
      }
    }
  } catch (error) {
    throw classifyDatabaseError(directory, error)
  } finally {
    await iterator.close()
  }
}

function unknownKey(directory: string, key: Buffer): Error {
  return damaged(directory, `it holds an unknown record, under the key ${key.toString('hex')}`)
}
