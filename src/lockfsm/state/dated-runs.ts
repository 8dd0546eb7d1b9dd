// Indexes the dated runs that may be evicted. From cluster version 10 on, only the *old* ones are eligible: the quarter
// of their bytes that was recorded first. The job with the most bytes in that quarter loses its oldest run, so frequent
// jobs do not erase the history of rare ones.
//
// The newer three quarters are exempt. If the jobs shared the whole history equally, a thousand daily jobs would leave a
// frequent job, or a backfill, only a few dozen runs.
//
// The index is maintained in every cluster version, so an upgrade has nothing to build.
import { assert } from '../../base/assert.ts'
import { addOrdered, deleteOrdered, firstItem, firstOrdered, lastOrdered } from '../collections/ordered-set.ts'
import type { RunRecord } from './run-record.ts'
import { createOldRuns } from './state.ts'
import type { DatedRuns } from './state.ts'
import { runBytes } from './usage.ts'

/** Changing this requires a new cluster version. */
const oldShare = 1 / 4

/** The run must not be listed yet. */
export function addDated(dated: DatedRuns, run: RunRecord): void {
  addOrdered(dated.runs, run)
  countDated(dated, run, 1)
}

/** Returns whether the run was listed. */
export function deleteDated(dated: DatedRuns, run: RunRecord): boolean {
  if (!deleteOrdered(dated.runs, run)) return false
  countDated(dated, run, -1)
  return true
}

/** Returns the oldest run of the job that has the most bytes of old runs, or null if no run is listed. */
export function oldestOfLargestJob({ largestFirst }: DatedRuns): RunRecord | null {
  const largest = firstItem(largestFirst)
  return largest && firstItem(largest.runs)
}

function countDated(dated: DatedRuns, run: RunRecord, sign: 1 | -1): void {
  dated.bytes += sign * runBytes(run)
  if (run.sequence <= dated.oldThrough) countOld(dated, run, sign)
  moveBoundary(dated)
}

/**
 * Makes the old runs the shortest prefix that has their share of the bytes. That prefix depends only on the records, and
 * not on the order in which they were added and deleted.
 */
function moveBoundary(dated: DatedRuns): void {
  const shareBytes = dated.bytes * oldShare
  const isOld = ({ sequence }: RunRecord): boolean => sequence <= dated.oldThrough
  while (dated.oldBytes < shareBytes) {
    const next = firstOrdered(dated.runs, isOld)
    assert(next !== null, 'the bytes of the dated runs are counted')
    countOld(dated, next, 1)
    dated.oldThrough = next.sequence
  }
  for (;;) {
    const [last] = lastOrdered(dated.runs, 1, isOld)
    if (last === undefined || dated.oldBytes - runBytes(last) < shareBytes) return
    countOld(dated, last, -1)
    dated.oldThrough = last.sequence - 1
  }
}

function countOld(dated: DatedRuns, run: RunRecord, sign: 1 | -1): void {
  const { oldByJob, largestFirst } = dated
  const old = oldByJob.get(run.lock) ?? createOldRuns()
  deleteOrdered(largestFirst, old)
  if (sign === 1) addOrdered(old.runs, run)
  else deleteOrdered(old.runs, run)
  const bytes = sign * runBytes(run)
  old.bytes += bytes
  dated.oldBytes += bytes
  const oldest = firstItem(old.runs)
  if (oldest === null) oldByJob.delete(run.lock)
  else {
    old.oldestSequence = oldest.sequence
    oldByJob.set(run.lock, old)
    addOrdered(largestFirst, old)
  }
}
