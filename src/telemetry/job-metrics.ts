// The metrics of individual jobs. They are built for each scrape, because a caller sees only the jobs that it may read.
import { Counter, Gauge, Registry } from 'prom-client'
import type { LockState } from '../lockfsm/state/state.ts'
import { jobHealth } from '../lockfsm/views/jobs.ts'

/** Bounds the number of series. Failing jobs come first, so that an alert can name them. */
const jobsExportedMax = 200

export function jobMetricsText(state: LockState | null, isReadable: (job: string) => boolean): Promise<string> {
  const registry = new Registry()
  // Prometheus reserves the label `job`.
  const metric = (name: string, help: string, labelNames = ['lock']) => ({
    name: `holdfast_${name}`,
    help,
    labelNames,
    registers: [registry],
  })
  const failing = new Gauge(
    metric(
      'job_failing',
      `1 if the job's latest run was given up, or failed and has no standby. Jobs are exported only if the caller may read them, and at most ${jobsExportedMax}, failing ones first.`,
    ),
  )
  const failures = new Counter(metric('job_failures_total', 'Failed or lost attempts at the runs of a job.'))
  const succeeded = new Gauge(
    metric('job_last_success_timestamp_seconds', 'When a run of the job was last completed, as a Unix timestamp.'),
  )
  const unlisted = new Gauge(metric('jobs_failing_unlisted', 'Failing jobs that have no series of their own.', []))
  let exported = 0
  const jobs = state === null ? [] : jobHealth(state)
  for (const job of jobs.toSorted((a, b) => Number(b.isFailing) - Number(a.isFailing))) {
    if (exported === jobsExportedMax || !isReadable(job.job)) {
      if (job.isFailing) unlisted.inc()
      continue
    }
    exported += 1
    const labels = { lock: job.job }
    failing.set(labels, Number(job.isFailing))
    failures.inc(labels, job.failures)
    if (job.succeededAt > 0) succeeded.set(labels, job.succeededAt / 1000)
  }
  return registry.metrics()
}
