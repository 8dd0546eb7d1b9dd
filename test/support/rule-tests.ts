// Runs the cases of alerts.test.yml with promtool, as they would be in a Prometheus that also scrapes healthy clusters.
import { spawnSync } from 'node:child_process'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { root } from '../support/checkout.ts'

/** The labels that identify a cluster. */
type Cluster = { readonly job: string; readonly namespace?: string }

export interface Clusters {
  readonly failing: Cluster
  readonly healthy: readonly Cluster[]
}

const series = (name: string, start: number, { labels = '', step = 0 } = {}) => ({ name, labels, start, step })
const inTenYears = 10 * 365 * 86_400

/**
 * The metrics of a healthy node. It has the same names of instances, jobs and groups as the cases, and much more traffic,
 * so that a rule which mixes two clusters gives a different result.
 */
export const healthySeries = [
  ...['up', 'holdfast_has_leader', 'holdfast_ready'].map((name) => series(name, 1)),
  ...[
    'leader_changes_total',
    'disk_low',
    'memory_low',
    'log_write_under_way_seconds',
    'jobs_failing_unlisted',
    'jobs_overdue_unlisted',
    'groups_unlisted',
    'groups_without_workers_unlisted',
    'pause_oldest_age_seconds',
    'quarantine_remaining_seconds',
    'runs_evicted_prematurely_total',
    'digest_differences_total',
  ].map((name) => series(`holdfast_${name}`, 0)),
  series('holdfast_voters', 7),
  series('holdfast_slow', 0, { labels: 'cause="cpu"' }),
  series('holdfast_peer_connected', 1, { labels: 'peer="n1"' }),
  series('holdfast_peer_behind_entries', 0, { labels: 'peer="n3"' }),
  series('holdfast_identity_usage', 1, { labels: 'identity="ann", resource="jobs"' }),
  series('holdfast_identity_quota', 9000, { labels: 'identity="ann", resource="jobs"' }),
  series('holdfast_limit_usage', 1, { labels: 'limit="jobs"' }),
  series('holdfast_limit_max', 10_000, { labels: 'limit="jobs"' }),
  series('holdfast_memory_used_bytes', 1),
  series('holdfast_memory_limit_bytes', 100),
  series('holdfast_connections', 1),
  series('holdfast_connections_max', 704),
  series('holdfast_certificate_expires_timestamp_seconds', inTenYears, { labels: 'port="peer"' }),
  series('holdfast_key_expires_timestamp_seconds', inTenYears),
  series('holdfast_config_in_force', 1, { labels: 'source="access_file"' }),
  series('holdfast_config_info', 1, { labels: 'setting="access_mode", value="another"' }),
  series('holdfast_job_failing', 0, { labels: 'lock="backup"' }),
  series('holdfast_job_overdue', 0, { labels: 'lock="backup"' }),
  series('holdfast_group_workers', 3, { labels: 'group="idle"' }),
  series('holdfast_group_partitions', 9, { labels: 'group="idle"' }),
  series('holdfast_group_partitions_paused', 0, { labels: 'group="idle"' }),
  series('holdfast_group_partitions_not_running', 0, { labels: 'group="idle"' }),
  ...['log_write', 'commit'].flatMap((name) =>
    ['0.004', '0.25', '0.5', '+Inf'].map((le) =>
      series(`holdfast_${name}_seconds_bucket`, 0, { labels: `le="${le}"`, step: 10_000 }),
    ),
  ),
]

export function promtool(...words: readonly string[]): { status: number | null; output: string } {
  const { status, stdout, stderr } = spawnSync('promtool', words, { cwd: root, encoding: 'utf8' })
  return { status, output: stdout + stderr }
}

/** The cases expect exact lists of alerts, so they also fail if a healthy cluster raises one. */
export function testRules({ rules, directory, failing, healthy }: Clusters & { rules: string; directory: string }) {
  const added = healthy.flatMap(inputSeriesOf).map((input) => `      - ${JSON.stringify(input)}\n`)
  const cases = readFileSync(join(root, 'test/system/monitoring/alerts.test.yml'), 'utf8')
    .replace(/^rule_files: .*$/m, () => `rule_files: [${JSON.stringify(rules)}]`)
    .replaceAll('job="holdfast"', selectorOf(failing))
    .replaceAll('job: holdfast', JSON.stringify(failing).slice(1, -1))
    .replaceAll('input_series:\n', `input_series:\n${added.join('')}`)
  const file = join(directory, 'alerts.test.yml')
  writeFileSync(file, cases)
  return promtool('test', 'rules', file)
}

function inputSeriesOf(cluster: Cluster): readonly { series: string; values: string }[] {
  // Only `up` needs all seven nodes. The cases use the first two for the other metrics.
  const instancesOf = (name: string) => (name === 'up' ? [1, 2, 3, 4, 5, 6, 7] : [1, 2])
  return healthySeries.flatMap(({ name, labels, start, step }) =>
    instancesOf(name).map((n) => ({
      series: `${name}{${selectorOf(cluster)}, instance="n${n}", ${labels}}`,
      values: `${start}+${step}x130`,
    })),
  )
}

function selectorOf(cluster: Cluster): string {
  return Object.entries(cluster)
    .map(([label, value]) => `${label}="${value}"`)
    .join(', ')
}
