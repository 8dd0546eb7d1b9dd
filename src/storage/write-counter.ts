// Detects lost writes with a file that records the database's batch count at its last open or close. LevelDB can
// silently lose the end of its log (a length past the end of the file looks like an interrupted write), fall back to an
// older MANIFEST, or open empty. Every batch rewrites one record that counts the batches. A lower count than in this
// file means that synced batches were lost; with an equal count, that record must be identical.
//
// If a crash loses writes made since the last open, only the other members can detect it (DESIGN 6).
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { formatChecksummed, isCount, parseChecksummed } from './checksummed-json.ts'
import { damaged, FormatVersionError, classifyFileError } from './damage.ts'
import { writeDurably } from './durable-file.ts'

export interface WriteCounter {
  /** Batches written since the database was created. */
  readonly batches: number
  /**
   * The encoded record that every batch rewrites; null before the first batch. It identifies the rest of the database:
   * the last entry and checksums for the log, the checkpoint for the state.
   */
  readonly record: Buffer | null
  /** Whether batches may be only in the log's journal. Releases without a journal then reject this file as too new. */
  readonly needsJournal?: boolean
}

export const noWrites: WriteCounter = { batches: 0, record: null }

const plainVersion = 2
const journalVersion = 3
const fileName = 'witness'

export async function storeWriteCounter(directory: string, counter: WriteCounter): Promise<void> {
  const { batches, record, needsJournal = false } = counter
  const version = needsJournal ? journalVersion : plainVersion
  await writeDurably(join(directory, fileName), formatChecksummed({ version, batches, record: toHex(record) }))
}

/** The file is created with the database, so this throws DamagedError if it is missing. */
export async function readWriteCounter(directory: string): Promise<WriteCounter> {
  let text: string
  try {
    text = await readFile(join(directory, fileName), 'utf8')
  } catch (error) {
    throw classifyFileError(join(directory, fileName), error)
  }
  const fields = parseChecksummed(text)
  if (fields === null) throw damaged(directory, `its file ${fileName} has a wrong checksum`)
  const found = fields['version']
  if (found !== plainVersion && found !== journalVersion)
    throw new FormatVersionError(directory, `its file ${fileName}`, { found, known: journalVersion })
  const { batches, record } = fields
  if (!isCount(batches) || typeof record !== 'string') {
    throw damaged(directory, `its file ${fileName} lacks a field or has one of a wrong type`)
  }
  return { batches, record: record === '' ? null : Buffer.from(record, 'hex'), needsJournal: found === journalVersion }
}

/** Throws DamagedError if the database (`found`) is behind the counter file (`seen`) or conflicts with it. */
export function checkWriteCounter(directory: string, found: WriteCounter, seen: WriteCounter): void {
  if (found.batches < seen.batches) {
    throw damaged(directory, `it holds ${found.batches} batches of writes, but ${seen.batches} had been synced`)
  }
  if (found.batches === seen.batches && toHex(found.record) !== toHex(seen.record)) {
    throw damaged(directory, 'its newest record is not the one that was synced last')
  }
}

function toHex(record: Buffer | null): string {
  return record === null ? '' : record.toString('hex')
}
