// The metrics of individual jobs. They are built for each scrape, because a caller sees only the jobs that it may read.
import { Counter, Gauge, Registry } from '@prometheus-io/client'
import type { LockState } from '../lockfsm/state/state.ts'
import { isOverdue, jobHealth } from '../lockfsm/views/jobs.ts'
import type { JobHealth } from '../lockfsm/views/jobs.ts'

/** Bounds the number of series. The limit applies to each identity, so that one cannot displace the jobs of another. */
const jobsExportedMax = 200

/** `now` is Unix time in milliseconds. */
export function jobMetricsText(state: LockState, now: number, isReadable: (job: string) => boolean): Promise<string> {
  const registry = new Registry()
  const { failing, failures, succeeded, overdue, paused, due, failingUnlisted, overdueUnlisted } =
    createMetrics(registry)
  // Jobs that need attention come first, so that an alert can name them, and then those that are scheduled or paused.
  const rank = (job: JobHealth): number =>
    job.isFailing || isOverdue(job, now) ? 0 : job.schedule === null && !job.isPaused ? 2 : 1
  const exportedByOwner = new Map<string | null, number>()
  for (const job of jobHealth(state).toSorted((a, b) => rank(a) - rank(b))) {
    const exported = exportedByOwner.get(job.owner) ?? 0
    const isLate = isOverdue(job, now)
    if (exported === jobsExportedMax || !isReadable(job.job)) {
      if (job.isFailing) failingUnlisted.inc()
      if (isLate) overdueUnlisted.inc()
      continue
    }
    exportedByOwner.set(job.owner, exported + 1)
    const labels = { lock: job.job }
    failing.set(labels, Number(job.isFailing))
    paused.set(labels, Number(job.isPaused))
    failures.inc(labels, job.failures)
    if (job.succeededAt > 0) succeeded.set(labels, job.succeededAt / 1000)
    if (job.schedule === null) continue
    overdue.set(labels, Number(isLate))
    due.set(labels, job.schedule.dueAt / 1000)
  }
  return registry.metrics()
}

function createMetrics(registry: Registry) {
  // Prometheus reserves the label `job`.
  const metric = (name: string, help: string, labelNames = ['lock']) => ({
    name: `holdfast_${name}`,
    help,
    labelNames,
    registers: [registry],
  })
  return {
    failing: new Gauge(
      metric(
        'job_failing',
        `1 if the job's latest run was given up, or failed and has no standby. Jobs are exported only if the caller may read them, and at most ${jobsExportedMax} per identity: failing and overdue ones first, then scheduled and paused ones.`,
      ),
    ),
    paused: new Gauge(metric('job_paused', '1 if the job is paused. It is then neither failing nor overdue.')),
    failures: new Counter(metric('job_failures_total', 'Failed or lost attempts at the runs of a job.')),
    succeeded: new Gauge(
      metric('job_last_success_timestamp_seconds', 'When a run of the job was last completed, as a Unix timestamp.'),
    ),
    overdue: new Gauge(
      metric(
        'job_overdue',
        '1 if a run of the scheduled job was due more than a minute ago, and none has begun since.',
      ),
    ),
    due: new Gauge(
      metric('job_due_timestamp_seconds', 'When a run of the scheduled job should next begin, as a Unix timestamp.'),
    ),
    failingUnlisted: new Gauge(metric('jobs_failing_unlisted', 'Failing jobs that have no series of their own.', [])),
    overdueUnlisted: new Gauge(metric('jobs_overdue_unlisted', 'Overdue jobs that have no series of their own.', [])),
  }
}
