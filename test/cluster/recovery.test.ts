// Tests the offline backup and the quarantine of a restore with real processes. chaos/members/quorum-loss.ts follows the
// whole runbook of `holdfast recover`.
import { join } from 'node:path'
import t from 'tap'
import { holdfast } from '../cli/command-line.ts'
import { call, lockUrl, tokenIn } from '../support/processes/http-client.ts'
import { ProcessCluster, until } from '../support/processes/process-cluster.ts'

const old = await ProcessCluster.start(t, 1)
const survivor = old.node('n1')
const restore = join(old.directory, 'rescue.backup')
const young = await ProcessCluster.prepare(t, 2)
const [n1, n2] = [young.node('n1'), young.node('n2')]
const here = { HOLDFAST_ENDPOINTS: `${n1.url},${n2.url}` }
const acquire = (url: string, lock: string, body: object = {}) => call(lockUrl(url, lock, 'acquire'), { body })
let oldToken = 0

t.test('a data directory is backed up only while its node is stopped', async (t) => {
  const run = await until('the run is granted', async () => tokenIn(await acquire(survivor.url, 'job', { once: 'a' })))
  await call(lockUrl(survivor.url, 'job', 'release'), { body: { token: run } })
  oldToken = tokenIn(await acquire(survivor.url, 'payments', { ttlMs: 3_600_000, lockDelayMs: 600_000 }))
  const backUp = () => holdfast(t, ['backup', '--data', survivor.directory, restore])
  t.match(await backUp(), { code: 118, err: /is in use/ })
  await survivor.kill()
  t.match(await backUp(), { code: 0 })
})

t.test('the quarantine and the runs of a restore survive a restart without the backup', async (t) => {
  for (const node of young.nodes) node.start({ restore, 'restore-quarantine-ms': 'auto' })
  await Promise.all(young.nodes.map((node) => node.ready()))
  await Promise.all(young.nodes.map((node) => node.kill()))
  for (const node of young.nodes) node.start()
  await Promise.all(young.nodes.map((node) => node.ready()))
  const { status, body } = await acquire(n2.url, 'payments')
  t.match({ status, body }, { status: 423, body: { code: 'lock_held', detail: /quarantine/ } })
  t.ok(Number(body['quarantineMs']) > 3_600_000 && Number(body['quarantineMs']) <= 4_200_000)
  t.match(await acquire(n1.url, 'job', { once: 'a' }), { status: 409, body: { code: 'already_done' } })
})

t.test('an operator sees the quarantine and ends it, and the waiters get their locks', async (t) => {
  t.match(await holdfast(t, ['status'], here), { code: 0, err: /in quarantine .* another 1h0\dm/ })
  t.match(await holdfast(t, ['acquire', 'payments', '--wait', '0'], here), { code: 113, err: /holdfast quarantine/ })
  t.match(await (await fetch(`${n1.url}/metrics`)).text(), /^holdfast_quarantine_remaining_seconds\S* [34]\d{3}\b/m)
  const waiting = acquire(n2.url, 'payments', { waitMs: 120_000 })
  t.match(await holdfast(t, ['quarantine', '--shorten-to', '0'], here), { code: 0, out: /not in quarantine/ })
  t.ok(tokenIn(await waiting) > oldToken)
  t.has((await call(`${n2.url}/v1/cluster`, { method: 'GET' })).body, { quarantine: null })
})
