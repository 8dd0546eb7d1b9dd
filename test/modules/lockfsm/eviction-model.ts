// The reference model of the run history: the rule in docs/reference/jobs.md ("Run history"), over a plain list of records.
// It has no indexes, and computes every eviction from scratch. The simulator checks each entry against it (H54).
import { isDateOrTime } from '../../../src/base/run-names.ts'
import type { RunRecord } from '../../../src/lockfsm/state/run-record.ts'
import { runBytes } from '../../../src/lockfsm/state/usage.ts'

export interface HistorySettings {
  readonly version: number
  readonly bytesMax: number
  /** Whether the run has a holder or a standby. */
  readonly isRequested: (run: RunRecord) => boolean
}

/** A job counts toward the history while it has a run (docs/reference/limits.md). */
export const jobBytes = 480

/** Returns the runs that must be evicted from these records, in order. */
export function expectedEvictions(records: readonly RunRecord[], settings: HistorySettings): readonly RunRecord[] {
  const evicted: RunRecord[] = []
  let left = records.toSorted((a, b) => a.sequence - b.sequence)
  while (historyBytes(left, settings) > settings.bytesMax) {
    const next = nextEviction(left, settings)
    if (next === undefined) break
    evicted.push(next)
    left = left.filter((run) => run !== next)
  }
  return evicted
}

/** The runs of the first group, whose eviction raises no alert. */
export function routineRuns(records: readonly RunRecord[], settings: HistorySettings): readonly RunRecord[] {
  const newest = groupBy(records, ({ lock }) => lock).flatMap((runs) => newestDatedRuns(runs, settings))
  return evictableRuns(records, settings).filter((run) => isDateOrTime(run.name) && !newest.includes(run))
}

function historyBytes(records: readonly RunRecord[], { isRequested }: HistorySettings): number {
  const jobs = new Set(records.map(({ lock }) => lock))
  return jobs.size * jobBytes + bytesOf(records.filter((run) => run.keep || !isRequested(run)))
}

/** `records` are in the order in which they ended. */
function nextEviction(records: readonly RunRecord[], settings: HistorySettings): RunRecord | undefined {
  const routine = routineRuns(records, settings)
  if (routine.length > 0) {
    if (settings.version < 10) return routine[0]
    return largest(groupBy(oldestQuarter(routine), ({ lock }) => lock))[0]
  }
  // Among identities of equal size, the first by name loses a run. Runs without an identity come first.
  const byIdentity = groupBy(evictableRuns(records, settings), ({ identity }) => identity)
  const share = largest(byIdentity.sort(([a], [b]) => ((a?.identity ?? '') < (b?.identity ?? '') ? -1 : 1)))
  if (settings.version < 11) return share.find(({ name }) => !isDateOrTime(name)) ?? share[0]
  const latest = groupBy(records, ({ lock }) => lock).flatMap((runs) => latestRuns(runs, settings))
  return share.find((run) => !latest.includes(run))
}

function evictableRuns(records: readonly RunRecord[], { isRequested }: HistorySettings): readonly RunRecord[] {
  return records.filter((run) => !run.keep && !isRequested(run))
}

function latestRuns(runsOfJob: readonly RunRecord[], settings: HistorySettings): readonly RunRecord[] {
  return [...newestDatedRuns(runsOfJob, settings), ...lastBegun(runsOfJob.filter(({ name }) => !isDateOrTime(name)))]
}

function lastBegun(runs: readonly RunRecord[]): readonly RunRecord[] {
  return runs.toSorted((a, b) => (a.firstToken ?? a.token) - (b.firstToken ?? b.token)).slice(-1)
}

/** A forgotten run has attempt 0. An extra run is named after a second, with the offset +00:00. */
function newestDatedRuns(runsOfJob: readonly RunRecord[], { version }: HistorySettings): readonly RunRecord[] {
  const dated = runsOfJob.filter(({ name, attempt }) => isDateOrTime(name) && attempt > 0)
  if (version < 10) return lastBegun(dated)
  const regular = dated.filter(({ name }) => !/^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(\.\d{3})?\+00:00$/.test(name))
  return [...lastBegun(dated), ...regular.sort((a, b) => (a.name < b.name ? -1 : 1)).slice(-1)]
}

/** The runs that start within the first quarter of the bytes. */
function oldestQuarter(runs: readonly RunRecord[]): readonly RunRecord[] {
  const quarter = bytesOf(runs) / 4
  const oldest: RunRecord[] = []
  let bytes = 0
  for (const run of runs) {
    if (bytes >= quarter) break
    oldest.push(run)
    bytes += runBytes(run)
  }
  return oldest
}

/** The first of the groups that have the most bytes. */
function largest(groups: readonly (readonly RunRecord[])[]): readonly RunRecord[] {
  return groups.reduce((best, group) => (bytesOf(group) > bytesOf(best) ? group : best), [])
}

/** The groups are in the order of their first runs. */
function groupBy(runs: readonly RunRecord[], keyOf: (run: RunRecord) => string | null): (readonly RunRecord[])[] {
  return [...new Set(runs.map(keyOf))].map((key) => runs.filter((run) => keyOf(run) === key))
}

function bytesOf(runs: readonly RunRecord[]): number {
  return runs.reduce((sum, run) => sum + runBytes(run), 0)
}
