// Loads all records of a checkpoint at startup, one chunk per turn of the event loop. It checks the record count, so
// that a database that lost records is not mistaken for a smaller state.
import { damagedState } from './damage.ts'
import type { StateView } from './state-store.ts'
import type { RecordBytes } from '../codec/record.ts'

const chunkBytes = 256 * 1024

/** Reads `view` to its end and closes it. `where` is used only in the error message. */
export function loadRecords(
  where: string,
  view: StateView,
  take: (records: readonly RecordBytes[]) => void,
  done: (error: Error | null) => void,
): void {
  const { records: expected } = view.checkpoint
  let count = 0
  const next = (): void =>
    view.read(chunkBytes, (error, records, isLast) => {
      count += records.length
      if (records.length > 0) take(records)
      if (error === null && !isLast) {
        next()
        return
      }
      view.close()
      done(error ?? (count === expected ? null : damagedState(where, `it has ${count} records instead of ${expected}`)))
    })
  next()
}
