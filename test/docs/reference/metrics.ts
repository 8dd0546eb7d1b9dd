// Generates metrics.md from what nodes export at /metrics.
import type { Test } from 'tap'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { callCluster } from '../../support/processes/http-client.ts'
import { freePort, ProcessCluster } from '../../support/processes/process-cluster.ts'
import { authority, certificate } from '../../support/tls/test-certificates.ts'
import { code, page, sentence, table } from './markdown.ts'

/** Scrapes a real process with TLS and a Redis port, which has metrics that an in-process node lacks. */
export async function scrapeProcess(t: Test): Promise<string> {
  const cluster = await ProcessCluster.prepare(t, 1)
  const own = await certificate(await authority(), ['127.0.0.1'])
  const files = { 'http-cert': join(cluster.directory, 'http.crt'), 'http-key': join(cluster.directory, 'http.key') }
  writeFileSync(files['http-cert'], own.certificate)
  writeFileSync(files['http-key'], own.key, { mode: 0o600 })
  const node = cluster.node('n1')
  node.start({ ...files, 'http-tls': 'accept', redis: `127.0.0.1:${await freePort()}` })
  await node.ready()
  // The metrics of jobs have samples only once a run has ended.
  const { text: grant } = await callCluster(`${node.url}/v1/locks/report/acquire`, { body: { once: 'monday' } })
  await callCluster(`${node.url}/v1/locks/report/release`, {
    body: { token: JSON.parse(grant).token, outcome: 'done' },
  })
  // Likewise, those of partitions need a group with a worker.
  const { session } = JSON.parse((await callCluster(`${node.url}/v1/sessions`, { body: {} })).text)
  await callCluster(`${node.url}/v1/locks/orders%2Fworkers%2F${session}/acquire`, { body: { session } })
  const { text } = await callCluster(`${node.url}/metrics`, { method: 'GET' })
  await node.kill()
  return text
}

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
