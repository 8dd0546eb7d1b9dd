// The metrics that are a single number in the lock table. They are built for each scrape, because a node must omit them
// until it has loaded its table, and a registered metric without labels always has a value.
import { Counter, Gauge, Registry } from '@prometheus-io/client'
import type { LockState } from '../lockfsm/state/state.ts'
import { countOwnerless } from '../lockfsm/state/usage.ts'
import { historyBytesMax } from '../lockfsm/views/jobs.ts'
import { counts, viewQuarantine } from '../lockfsm/views/queries.ts'

interface TableMetric {
  readonly name: string
  readonly help: string
  readonly read: (table: LockState) => number
  readonly isCounter?: true
}

export function tableMetricsText(table: LockState): Promise<string> {
  const registry = new Registry()
  for (const { name, help, read, isCounter } of tableMetrics) {
    const options = { name: `holdfast_${name}`, help, registers: [registry] }
    if (isCounter) new Counter(options).inc(read(table))
    else new Gauge(options).set(read(table))
  }
  return registry.metrics()
}

const tableMetrics: readonly TableMetric[] = [
  {
    name: 'cluster_version',
    help: 'Cluster version, which determines the available features.',
    read: (table) => table.version,
  },
  {
    name: 'quarantine_remaining_seconds',
    help: 'Time until a recovered cluster grants all locks; 0 if it is not in quarantine.',
    read: (table) => (viewQuarantine(table)?.remainingMs ?? 0) / 1000,
  },
  { name: 'pauses', help: 'Locks and prefixes that are paused.', read: (table) => table.pauses.length },
  {
    name: 'pause_oldest_age_seconds',
    help: 'Age of the oldest pause that lasts until it is resumed; 0 if there is none.',
    read: (table) =>
      Math.max(0, ...table.pauses.map(({ until, pausedAt }) => (until === null ? Date.now() - pausedAt : 0))) / 1000,
  },
  {
    name: 'cluster_time_seconds',
    help: 'Cluster time of the last entry applied.',
    read: (table) => table.time / 1000,
  },
  {
    name: 'without_identity',
    help: 'Sessions, locks and waiting requests that belong to no identity.',
    read: (table) => countOwnerless(table),
  },
  {
    name: 'memory_used_bytes',
    help: 'Memory accounted to locks and sessions, which counts toward the memory limit.',
    read: (table) => counts(table).bytes,
  },
  {
    name: 'memory_limit_bytes',
    help: 'Memory limit for locks and sessions: the smallest capacity of any member.',
    read: (table) => table.memoryLimit ?? Infinity,
  },
  {
    name: 'run_history_bytes',
    help: 'Memory used by the history of job runs.',
    read: (table) => table.jobs.historyBytes,
  },
  {
    name: 'run_history_kept_bytes',
    help: 'Memory used by job runs with `keep`, or reserved by requests for such runs.',
    read: (table) => table.jobs.keptBytes,
  },
  {
    name: 'run_history_limit_bytes',
    help: 'Size of the history of job runs above which runs are evicted.',
    read: (table) => historyBytesMax(table),
  },
  {
    name: 'runs_evicted_total',
    help: 'Job runs that were evicted from the history.',
    read: (table) => table.jobs.evicted.routine + table.jobs.evicted.premature,
    isCounter: true,
  },
  {
    name: 'runs_evicted_prematurely_total',
    help: 'Evicted job runs that may be requested again, because they are not named after a date or time.',
    read: (table) => table.jobs.evicted.premature,
    isCounter: true,
  },
  { name: 'sessions', help: 'Sessions.', read: (table) => counts(table).sessions },
  { name: 'held', help: 'Requests that hold a lock.', read: (table) => counts(table).held },
  { name: 'waiting', help: 'Requests that wait for a lock.', read: (table) => counts(table).waiting },
  {
    name: 'remembered',
    help: 'Deduplication records (tombstones) of ended requests.',
    read: (table) => counts(table).tombstones,
  },
  {
    name: 'ended_tokens',
    help: 'Ended tokens whose end reason is still recorded.',
    read: (table) => counts(table).endedTokens,
  },
]
