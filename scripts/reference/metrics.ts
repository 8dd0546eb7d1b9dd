// Generates metrics.md from what nodes export at /metrics.
import { code, page, sentence, table } from './markdown.ts'

/** Labels appear only in samples, so the scrapes together must have a sample of every labeled metric. */
export function metricsPage(scrapes: readonly string[]): string {
  const text = scrapes.join('\n')
  const metrics = new Map(
    [...text.matchAll(/^# HELP (holdfast_\w+) (.*)\n# TYPE \1 (\w+)/gm)].map(([, name = '', help, type = '']) => [
      name,
      { help, type },
    ]),
  )
  const rows = [...metrics]
    .toSorted(([a], [b]) => (a < b ? -1 : 1))
    .map(([name, { help, type }]) => [code(name), type, labelsOf(text, name).map(code).join(', '), sentence(help)])
  const calls = [...new Set(text.match(/(?<=^holdfast_call_seconds_count\{call=")\w+/gm))].toSorted()
  return page(
    'Metrics reference',
    'the /metrics output of running nodes',
    `Every node exports these metrics at \`GET /metrics\`, in the Prometheus text format. See
[Monitoring](../operations/monitoring.md) for alerts and a dashboard. After a start, a node omits the metrics of locks, sessions
and jobs until it has loaded its data, which needs a leader.`,
    table(['Metric', 'Type', 'Labels', 'Description'], rows),
    `A histogram has the series \`_bucket\`, \`_sum\` and \`_count\`. Metrics with the label \`port\` exist only on a node with TLS, and
\`holdfast_redis_*\` only on one with \`--redis\`. A node also exports the standard \`process_*\` and \`nodejs_*\` metrics of
the Prometheus client for Node.js, such as CPU time, heap size and event loop lag. The lag is sampled every 100 ms, so a shorter pause can be missed.
As in that library, its baseline is 10 ms.`,
    `The label \`call\` has these values: ${calls.map(code).join(', ')}.`,
  )
}

function labelsOf(text: string, metric: string): readonly string[] {
  const samples = [...text.matchAll(new RegExp(`^${metric}(?:_count)?(\\{.*\\})? `, 'gm'))]
  if (samples.length === 0) throw new Error(`no node exported a sample of ${metric}, so its labels are unknown`)
  return [...new Set(samples.flatMap(([, labels = '']) => labels.match(/\w+(?==")/g) ?? []))]
}
