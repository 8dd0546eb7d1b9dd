// Runs the calls for schedulers and partition workers against a real node.
import t from 'tap'
import { once } from 'node:events'
import { readdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { LockClient } from '../../../src/client/index.ts'
import { commandsBelow } from '../../support/docs/pages.ts'
import { holdfast, RunningProcess } from '../../support/processes/command-line.ts'
import { spawnForTest } from '../../support/processes/end-with-test.ts'
import { callCluster } from '../../support/processes/http-client.ts'
import { ProcessCluster, until } from '../../support/processes/process-cluster.ts'

t.setTimeout(120_000)

const cluster = await ProcessCluster.start(t, 1)
const { url, pid } = cluster.node('n1')

t.test('the curl worker of the guide shares a group with a Node.js worker, and is shown like it', async (t) => {
  const client = new LockClient({ endpoints: [url], owner: 'node' })
  t.teardown(() => client.close())
  const worker = client.partitions('shards', 4, ({ signal }) => once(signal, 'abort'))
  await until('the first worker has all partitions', async () => worker.partitions.length === 4)

  const stopFile = join(cluster.directory, 'stop')
  const script = commandsBelow('docs/reference/client-protocol.md', 'Partition workers')
    .replace('http://127.0.0.1:7101', url)
    .replace(/^for .*; do/m, `until [ -e '${stopFile}' ]; do`)
  const child = spawnForTest('bash', ['-c', script], { stdio: ['ignore', 'pipe', 'pipe'] })
  const curl = new RunningProcess(child)
  await curl.waitForOutput(/processing \d with token \d+\nprocessing \d with token \d+\n/)
  const group = async () => (await callCluster(`${url}/v1/partitions/shards`, { method: 'GET' })).body
  await until('all partitions run', async () => (await group())['running'] === 4)
  t.match(await group(), { workers: Array(2).fill({ state: 'active', held: 2, listed: 4 }) })
  const { out } = await holdfast(t, ['partitions', 'shards', '--endpoints', url])
  t.match(out, /^shards: 4 of 4 partitions are running/)
  t.equal(out.match(/ active /g)?.length, 2)
  await until('the metrics count both workers', async () =>
    /^holdfast_group_workers\{group="shards"\} 2$/m.test(await (await fetch(`${url}/metrics`)).text()),
  )

  writeFileSync(stopFile, '')
  t.match(await curl.ended, { code: 0 })
  await until('the first worker has all partitions again', async () => worker.partitions.length === 4)
})

t.test('a node starts a thread for cron expressions with the first call that has one', async (t) => {
  const threads = (): number => readdirSync(`/proc/${pid}/task`).length
  const before = threads()
  const next = (cron: string) => callCluster(`${url}/v1/jobs/report/next`, { body: { cron } })
  t.match(await next('@daily'), { status: 200, body: { run: null } })
  t.match(await next('0 0 30 2 *'), { status: 400, body: { field: 'cron', detail: /never fires/ } })
  t.ok(threads() > before)
  t.equal(await cluster.node('n1').stop(), 0)
})
