// Indexes the job runs that may be evicted, in the order of their eviction (rules/run-history.ts). The order depends
// only on the records, so a member that loaded a checkpoint evicts the same runs as one that replayed the log.
import type { ClusterVersion } from '../../base/ids.ts'
import { addOrdered, deleteOrdered, firstOrdered } from '../collections/ordered-set.ts'
import { addDated, deleteDated, oldestOfLargestJob } from './dated-runs.ts'
import type { RunRecord } from './run-record.ts'
import { createHistoryShare } from './state.ts'
import type { EvictableRuns, EvictionClass, HistoryShare } from './state.ts'
import { runBytes } from './usage.ts'
import { since } from './version.ts'

/** The run must not be listed yet. */
export function addEvictable(evictable: EvictableRuns, run: RunRecord, evictionClass: EvictionClass): void {
  if (evictionClass === 'dated') return addDated(evictable.dated, run)
  const share = evictable.shares.get(run.identity) ?? createHistoryShare(run.identity)
  addOrdered(share[evictionClass], run)
  resizeShare(evictable, share, runBytes(run))
}

/** Does nothing if the run is not listed. */
export function deleteEvictable(evictable: EvictableRuns, run: RunRecord): void {
  if (deleteDated(evictable.dated, run)) return
  const share = evictable.shares.get(run.identity)
  if (share === undefined) return
  if (deleteOrdered(share.undated, run) || deleteOrdered(share.newest, run))
    resizeShare(evictable, share, -runBytes(run))
}

export function firstEvictable({ dated, largestFirst }: EvictableRuns, version: ClusterVersion): RunRecord | null {
  if (dated.runs.size > 0) return version < since.fairEviction ? firstOrdered(dated.runs) : oldestOfLargestJob(dated)
  const largest = firstOrdered(largestFirst)
  if (largest === null) return null
  return firstOrdered(largest.undated) ?? (version < since.lastingLatestRuns ? firstOrdered(largest.newest) : null)
}

function resizeShare({ shares, largestFirst }: EvictableRuns, share: HistoryShare, bytes: number): void {
  deleteOrdered(largestFirst, share)
  share.bytes += bytes
  if (share.bytes === 0) shares.delete(share.identity)
  else {
    shares.set(share.identity, share)
    addOrdered(largestFirst, share)
  }
}
